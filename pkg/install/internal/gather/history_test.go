package gather

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestUnfinishedRun(t *testing.T) {
	for log, want := range map[string]string{ // run, command and result of each entry
		"":                               "",
		"a upgrade begin,a upgrade done": "zkctl upgrade",
		"a upgrade begin,a upgrade begin,a upgrade end":       "",
		"a restart begin,a restart interrupted,a restart end": "zkctl restart",
		"a restore begin,b purge begin,b purge end":           "zkctl restore",
		"a restore begin,b restore begin,b restore end":       "",
		"a restart begin,a restart end,a restart begin":       "zkctl restart",
		"a replace begin": "zkctl replace",
		"a tls begin":     "zkctl tls",
		"a stop begin":    "",
	} {
		var entries []HistoryEntry
		for i, line := range strings.Split(log, ",") {
			if w := strings.Fields(line); len(w) == 3 {
				entries = append(entries, HistoryEntry{Time: time.Unix(int64(i), 0), Run: w[0], Command: "zkctl " + w[1], Result: w[2]})
			}
		}
		if got := UnfinishedRun(entries).Command; got != want {
			t.Errorf("%s: %q, want %q", log, got, want)
		}
	}
}

// Releases up to 0.5 have logged only the text of a change.
func TestKindsOfOldLines(t *testing.T) {
	const old = `{"time":"2026-12-23T12:36:01.827Z","run":"A7K2M4QX","ensemble":"e","host":"zk1","user":"ann","from":"laptop","version":"0.5.0","command":"zkctl install","result":"done","change":%q}`
	for change, want := range map[string]string{
		"write /etc/zk ctl/zoo.cfg (+3 -1 lines)":                    "write-file /etc/zk ctl/zoo.cfg",
		"install /usr/local/bin/zkctl 0.5.0":                         "install-program /usr/local/bin/zkctl",
		"replace /usr/local/bin/zkctl 0.5.0 with the previous 0.4.0": "replace-program /usr/local/bin/zkctl",
		"downgrade /usr/local/bin/zkctl 0.5.0 to 0.4.0":              "replace-program /usr/local/bin/zkctl",
		"write /bin/zkctl again, from a server that runs it":         " ",
		"write engine: zkctl into the inventory":                     " ",
		"":                                                           " ",
	} {
		got := parseHistory(fmt.Appendf(nil, old, change))
		if len(got) != 1 || got[0].Change != change || got[0].Kind+" "+got[0].Target != want {
			t.Errorf("%q: %+v, want %q", change, got, want)
		}
	}
}

func TestRollbackOf(t *testing.T) {
	const (
		old     = `{"run":"a","command":"zkctl rollback","result":"done","change":"replace /zkctl 0.5.0 with the previous 0.4.0"}` + "\n"
		back    = `{"run":"b","command":"zkctl rollback","result":"done","change":"any text","kind":"replace-program","target":"/zkctl"}` + "\n"
		upgrade = `{"run":"c","command":"zkctl upgrade","result":"done","change":"any text","kind":"replace-program","target":"/zkctl"}` + "\n"
		other   = `{"run":"d","command":"zkctl upgrade","result":"done","change":"replace /zkctl","kind":"replace-program","target":"/other"}` + "\n"
		rescue  = `{"run":"e","command":"zkctl restart","result":"done","kind":"restore-program","target":"/zkctl"}` + "\n"
	)
	for log, want := range map[string]string{old: "a", old + upgrade: "", upgrade + back: "b", back + other + rescue: "b"} {
		if got := RollbackOf(parseHistory([]byte(log)), "/zkctl").Run; got != want {
			t.Errorf("%s: run %q, want %q", log, got, want)
		}
	}
}
