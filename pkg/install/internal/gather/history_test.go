package gather

import (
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
		"a tls begin":  "zkctl tls",
		"a stop begin": "",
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
