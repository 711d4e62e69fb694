package interop

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"

	"github.com/zkctl/zkctl/test/ensemble"
)

// Servers with two addresses each can elect and follow each other. The greeting
// of an election connection lists these addresses. Versions before 3.6 do not
// support such lists.
func TestAddressLists(t *testing.T) {
	k := newKinds(t, []kind{apache39, ours, apache})
	for _, line := range []kind{apache39, apache} { // these need more than the key in zoo.cfg
		k.launch[line] = javaFlagged(k.launch[line], "-Dzookeeper.multiAddress.enabled=true")(0)
	}
	o := k.options(0)
	o.Config["multiAddress.enabled"] = "true"
	e := ensemble.Start(t, o)
	removeRelays(t, e)
	member := regexp.MustCompile(`(?m)^(server\.\d=)(127\.\d+\.\d+\.)(\d)(:\d+:\d+)$`)
	for sid := 1; sid <= e.Len(); sid++ {
		rewrite(t, e, sid, func(cfg string) string {
			return member.ReplaceAllStringFunc(cfg, func(line string) string {
				m := member.FindStringSubmatch(line)
				n, _ := strconv.Atoi(m[3])
				return fmt.Sprintf("%s|%s%d%s", line, m[2], 200+n, m[4])
			})
		})
	}
	e.RestartAll()
	leadByEach(t, k, e)
	sameTrees(t, e)
	checkDigests(t, e)
}
