package main

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/install"
)

// zkctl history merges the records of all hosts and keeps the entries of a run together. A command on one host adds
// its own entry.
func TestHistory(t *testing.T) {
	r := noTerminal{t, t.TempDir()}
	inv := writeLocal(t, r.home, "local.yaml", "")
	out, _ := r.zkctl(cmdutil.ExitOK, "history", "-i", inv)
	match(t, "without records", out, `^no changes are recorded$`)

	base := filepath.Join(r.home, "zkctl")
	const run1, run2 = `"run":"A","ensemble":"shop","user":"ann","from":"laptop","command":"zkctl restart",`, `"run":"B","ensemble":"shop","user":"bob","from":"desk","command":"zkctl install",`
	for name, lines := range map[string][]string{
		"zk1": {
			`{"time":"2026-01-02T10:00:00Z","host":"zk1",` + run1 + `"result":"begin"}`,
			`{"time":"2026-01-02T10:00:02Z","host":"zk1",` + run1 + `"result":"done","change":"restart server zk1"}`,
			`{"time":"2026-01-02T10:00:30Z","host":"zk1",` + run1 + `"result":"end"}`,
		},
		"zk2": {
			`{"time":"2026-01-02T10:00:00Z","host":"zk2",` + run1 + `"result":"begin"}`,
			`{"time":"2026-01-02T10:00:20Z","host":"zk2",` + run1 + `"result":"failed","change":"restart server zk2","error":"no disk\nat all"}`,
			`{"time":"2026-01-02T10:00:30Z","host":"zk2",` + run1 + `"result":"end","error":"start: no disk\nat all"}`,
			`{"time":"2026-01-02T11:00:00Z","host":"zk2",` + run2 + `"result":"begin"}`,
		},
	} {
		dir := filepath.Join(base, name, "log")
		testutil.Must(t, errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, "changes.log"), []byte(strings.Join(lines, "\n")+"\n"), 0o640)))
	}
	const first = `2026-01-02 10:00:00 UTC  ann@laptop  zkctl restart
  10:00:02 UTC  zk1: restart server zk1
  10:00:20 UTC  zk2: restart server zk2: FAILED: no disk; at all
`
	const second = `2026-01-02 11:00:00 UTC  bob@desk  zkctl install
  no end is recorded on zk2: zkctl still runs, was killed or lost the connection
`
	for _, tc := range []struct{ flags, want string }{{"", first + second}, {" -n 1", second}, {" --only zk1", strings.Join(strings.SplitAfter(first, "\n")[:2], "")}} {
		if out, _ := r.zkctl(cmdutil.ExitOK, strings.Fields("history -i "+inv+tc.flags)...); out != tc.want {
			t.Errorf("history%s prints\n%s", tc.flags, out)
		}
	}
	_, errOut := r.zkctl(cmdutil.ExitUsage, "history", "-i", inv, "--only", "zk9")
	match(t, "unknown host", errOut, `--only zk9: the inventory has zk1, zk2, zk3`)

	conf := filepath.Join(r.home, "zoo.cfg")
	record := `{"ensemble":"shop","server":"zk3","changes":"` + base + `/zk3/log/changes.log"}`
	testutil.Must(t, errors.Join(os.MkdirAll(base+"/zk3/log", 0o755), os.WriteFile(filepath.Join(r.home, "zkctl.json"), []byte(record), 0o644),
		os.WriteFile(conf, []byte("dataDir="+r.home+"\nclientPort=1\n"), 0o644)))
	r.zkctl(cmdutil.ExitFailed, "server", "force-new-ensemble", "--config", conf, "--yes")
	r.zkctl(cmdutil.ExitFailed, "server", "replaced", "--config", conf) // only lists, so it is not recorded
	out, _ = r.zkctl(cmdutil.ExitOK, "history", "-i", inv, "-n", "1", "-o", "json")
	var entries []install.HistoryEntry
	if err := json.Unmarshal([]byte(out), &entries); err != nil || len(entries) != 1 || entries[0].Host != "zk3" || entries[0].Result != install.HistoryFailed ||
		!strings.Contains(entries[0].Error, "there is no transaction") || entries[0].Command != "zkctl server force-new-ensemble --config "+conf+" --yes" {
		t.Errorf("after a command on one host: %v\n%s", err, out)
	}
}
