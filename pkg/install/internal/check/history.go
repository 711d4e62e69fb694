package check

import (
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// GivenUp refuses to add servers again that still have the history from before a recovery. Together they could outvote the
// servers with the newer one. hasDropped reports whether a server has taken an id out of its member list.
func GivenUp(facts []safety.Server, hasDropped func(server string, id int) bool) safety.Answer {
	known := slices.DeleteFunc(slices.Clone(facts), func(f safety.Server) bool { return f.Data != safety.Held || f.History == 0 })
	for _, kept := range known {
		var old []string
		for _, f := range known {
			if f.History != kept.History && f.Zxid < kept.Zxid && hasDropped(kept.Name, f.ID) {
				old = append(old, f.Name)
			}
		}
		if len(old) > 0 {
			return safety.Answer{
				Why: fmt.Sprintf("the data of %s were given up, and %s has a newer history, which they could displace", humanize.List(old), kept.Name),
				Do: "set the old data aside: zkctl stop --revert --only " + strings.Join(old, " --only ") +
					", then zkctl server rejoin --force --yes on each of these hosts, and this command again (docs/disasters.md, If the lost hosts return)",
			}
		}
	}
	return safety.Answer{}
}
