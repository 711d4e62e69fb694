package released

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/fetch"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	"github.com/zkctl/zkctl/test/ensemble"
)

// aliases are the other names of commands (Commands.java). The AdminServer's
// list of commands does not have them.
const aliases = "busy conf config cons crst env envi gtmk icfg isro lead lsnp mntr obsr orst rest snap srst srvr stat stmk sysp wchc wchp wchs"

// perKey matches the metrics of a server or of a first part of a path. They
// appear with their first value, and the list of metrics has them.
var perKey = regexp.MustCompile(`_per_namespace$|^(\w+_)?\d+_(ack_latency|learner_handler_qp_\w+)$`)

func TestReleasedAdminServer(t *testing.T) {
	var today []string
	if t.Run("servers", func(t *testing.T) { today = adminFields(t) }) {
		Check(t, "testdata", "adminserver", "programs that read the AdminServer", today)
	}
}

// adminFields returns the commands of the AdminServer, and the JSON fields of
// their answers. Some fields need a client, a leader, an observer or a problem.
func adminFields(t *testing.T) []string {
	t.Helper()
	all := make(answers)
	waiting := startAdmin(t, ensemble.Options{Servers: 2}, 1) // after 5 s it reports that the other one is missing

	alone := startAdmin(t, ensemble.Options{}, 1)
	alone.WaitAll()
	use(t, connectTo(t, alone.Addr(1)))
	admin := adminOf(alone, 1)
	commands := admin.commands(t)
	lines := admin.aliases(t)
	for _, name := range commands {
		lines = append(lines, "/commands/"+name)
	}
	admin.askAll(t, all, commands)
	if slices.Contains(commands, "restore") {
		snapshot := admin.ask(t, http.MethodGet, "snapshot?streaming=true", nil)
		admin.add(t, all, http.MethodPost, "restore", snapshot)
	}

	pair := startAdmin(t, ensemble.Options{Servers: 1, Observers: 1}, 1, 2)
	pair.WaitAll()
	ensemble.Eventually(t, "the observer to be in sync", func() bool {
		return bytes.Contains(adminOf(pair, 1).ask(t, http.MethodGet, "observers", nil), []byte(`"synced_observers" : 1`))
	})
	for sid := 1; sid <= pair.Len(); sid++ {
		adminOf(pair, sid).askAll(t, all, commands)
	}

	if slices.Contains(commands, "conditions") {
		ensemble.Eventually(t, "a condition", func() bool { return len(waiting.Status(1).Conditions) > 0 })
		adminOf(waiting, 1).add(t, all, http.MethodGet, "conditions", nil)
	}
	return append(lines, all.fields()...)
}

// startAdmin starts some servers of an ensemble, each with an AdminServer on its
// own address.
func startAdmin(t *testing.T, o ensemble.Options, sids ...int) *ensemble.Ensemble {
	t.Helper()
	o.Idle = true
	o.Config = map[string]string{
		"admin.enableServer": "true", "admin.rateLimiterIntervalInMS": "0", "forceSync": "no",
		"DigestAuthenticationProvider.superDigest": "super:lK75jTNcA+U9vtVEw5vB51mj/w4=",
		"standaloneEnabled":                        fmt.Sprint(o.Observers == 0), // one participant leads observers only without it
	}
	e := ensemble.Start(t, o)
	for _, sid := range sids {
		testutil.AppendFile(t, filepath.Join(e.Dir(sid), "zoo.cfg"), "admin.serverAddress="+hostOf(e, sid)+"\n")
		e.Restart(sid)
	}
	return e
}

func hostOf(e *ensemble.Ensemble, sid int) string {
	host, _, _ := strings.Cut(e.Addr(sid), ":")
	return host
}

// use creates what the commands can show of a client: an ephemeral znode, a
// watch, and enough transactions for a digest.
func use(t *testing.T, c *zk.Conn) {
	t.Helper()
	gozk.Create(t, c, "/a", "", zk.FlagEphemeral)
	for range 130 {
		_, err := c.Set("/a", nil, -1)
		must(t, err)
	}
	_, _, _, err := c.GetW("/a")
	must(t, err)
}

// An adminServer is the URL of an AdminServer's commands.
type adminServer string

func adminOf(e *ensemble.Ensemble, sid int) adminServer {
	return adminServer("http://" + hostOf(e, sid) + ":8080/commands")
}

// ask sends a command as the super user.
func (a adminServer) ask(t *testing.T, method, command string, body []byte) []byte {
	t.Helper()
	_, text := fetch.Do(t, method, string(a)+"/"+command, "digest super:secret", bytes.NewReader(body))
	return text
}

// commands returns the names in the AdminServer's list.
func (a adminServer) commands(t *testing.T) (names []string) {
	t.Helper()
	page := a.ask(t, http.MethodGet, "", nil)
	for _, link := range regexp.MustCompile(`href="/commands/(\w+)"`).FindAllSubmatch(page, -1) {
		names = append(names, string(link[1]))
	}
	if len(names) == 0 {
		t.Fatalf("no commands in %s", page)
	}
	return names
}

// aliases returns a line for each alias that the AdminServer knows.
func (a adminServer) aliases(t *testing.T) (lines []string) {
	t.Helper()
	for alias := range strings.FieldsSeq(aliases) {
		name := a.object(t, http.MethodGet, alias+"?streaming=false", nil)["command"]
		if name != alias { // the answer to an unknown command repeats its name
			lines = append(lines, fmt.Sprintf("/commands/%s = %s", alias, name))
		}
	}
	return lines
}

func (a adminServer) object(t *testing.T, method, command string, body []byte) (answer map[string]any) {
	t.Helper()
	text := a.ask(t, method, command, body)
	if err := json.Unmarshal(text, &answer); err != nil {
		t.Fatalf("%s: %v in %s", command, err, text)
	}
	return answer
}

// askAll adds the answers to all commands except restore.
func (a adminServer) askAll(t *testing.T, all answers, commands []string) {
	t.Helper()
	for _, command := range commands {
		switch command {
		case "restore":
			continue
		case "set_trace_mask":
			command += "?traceMask=0"
		case "snapshot":
			command += "?streaming=false"
		}
		a.add(t, all, http.MethodGet, command, nil)
	}
}

// add adds the answer to a command. Of the properties, which are the settings in
// zoo.cfg, it keeps one.
func (a adminServer) add(t *testing.T, all answers, method, command string, body []byte) {
	t.Helper()
	answer := a.object(t, method, command, body)
	name, _, _ := strings.Cut(command, "?")
	for member := range answer {
		otherProperty := name == "system_properties" && strings.HasPrefix(member, "zookeeper.") && member != "zookeeper.admin.serverAddress"
		if otherProperty || perKey.MatchString(member) {
			delete(answer, member)
		}
	}
	all.add("/commands/"+name+": ", answer)
}
