package released

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/test/freeport"
)

// zkctl runs the program under test and returns its output.
func zkctl(t *testing.T, args ...string) []byte {
	t.Helper()
	return []byte(cli.Zkctl{Split: true}.Exits(t, 0, args...).Out)
}

// dump returns the contents of all data directories below dir, one znode or
// session per line.
func dump(t *testing.T, dir string) []byte {
	t.Helper()
	var made struct{ File string }
	out := zkctl(t, "snapshot", "create", "-o", "json", "--to", t.TempDir(), filepath.Join(dir, "zkdata"), filepath.Join(dir, "zkdatalog"))
	must(t, json.Unmarshal(out, &made))
	return zkctl(t, "snapshot", "dump", "--data", "-o", "json", made.File)
}

func checkInventory(t *testing.T, file string) []byte {
	t.Helper()
	return zkctl(t, "inventory", "check", "-i", file, "-o", "json")
}

// settings returns the settings of zoo.cfg in dir, one object per line.
func settings(t *testing.T, dir string) []byte {
	t.Helper()
	type setting struct{ Key, Value, From string }
	var all struct{ Settings []setting }
	out := bytes.ReplaceAll(zkctl(t, "server", "config", "-o", "json", filepath.Join(dir, "zoo.cfg")), []byte(dir), []byte("DIR"))
	must(t, json.Unmarshal(out, &all))
	var b bytes.Buffer
	for _, s := range all.Settings {
		if strings.HasPrefix(s.From, "DIR") {
			must(t, json.NewEncoder(&b).Encode(s))
		}
	}
	return b.Bytes()
}

// local is an ensemble on this machine that is planned but never installed.
// It gets free ports, because the demo may be running on the default ones.
const local = `name: local
connection: local
paths: {baseDir: '%s/{name}', binary: '%[1]s/bin/zkctl'}
ports: {client: %d, quorum: %d, election: %d}
config: {clientPortAddress: 127.0.0.1, admin.serverPort: %d}
hosts:
  - {name: zk1, address: 127.0.0.1}
`

// runLog returns the message and the keys of each line in the log of a zkctl
// plan, as programs use them to find lines. It stops at the checks of the
// hosts, whose results depend on the machine.
func runLog(t *testing.T) []byte {
	t.Helper()
	dir := t.TempDir()
	t.Setenv("XDG_STATE_HOME", dir)
	ports := freeport.Many(t, 4)
	save(t, filepath.Join(dir, "hosts.yaml"), fmt.Appendf(nil, local, dir, ports[0], ports[1], ports[2], ports[3]))
	out, _ := cli.Output(t, "plan", "-i", filepath.Join(dir, "hosts.yaml"))
	logs, err := filepath.Glob(filepath.Join(dir, "zkctl", "log", "*-plan.log"))
	if err != nil || len(logs) != 1 {
		t.Fatalf("%q: %v\n%s", logs, err, out)
	}
	text := testutil.ReadFile(t, logs[0])
	var b bytes.Buffer
	for line := range strings.Lines(string(text)) {
		has := make(map[string]any)
		for _, pair := range regexp.MustCompile(`(\w+)=("[^"]*"|\S+)`).FindAllStringSubmatch(line, -1) {
			has[pair[1]] = true
			if pair[1] == "msg" {
				has["msg"] = pair[2]
			}
		}
		must(t, json.NewEncoder(&b).Encode(has))
		if has["msg"] == `"check the hosts"` {
			break
		}
	}
	return b.Bytes()
}
