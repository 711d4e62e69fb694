package interop

import (
	"encoding/binary"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/rawconn"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/metrics"
	"github.com/zkctl/zkctl/test/ensemble"
)

// TestWords sends every four-letter word to zkctl and Apache servers in each
// role, after the same requests, and compares the answers without their
// numbers.
func TestWords(t *testing.T) {
	for _, tt := range []struct {
		name   string
		apache kind
		o      ensemble.Options
	}{
		{"3.8 standalone", apache, ensemble.Options{Servers: 1}},
		{"3.9 standalone", reference, ensemble.Options{Servers: 1}},
		{"3.9 ensemble", reference, ensemble.Options{Servers: 2, Observers: 1, Config: settings{"tickTime": "1000", "initLimit": "8"}}},
		{"3.9 local sessions", reference, ensemble.Options{Servers: 2, Observers: 1, Config: settings{"tickTime": "1000", "initLimit": "8", "localSessionsEnabled": "true"}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			ephemerals := tt.o.Config["localSessionsEnabled"] == "" // local sessions cannot have any
			theirs := tt.o
			theirs.Launch = launch(t, tt.apache)
			want := answers(t, ensemble.Start(t, theirs), ephemerals)
			got := answers(t, ensemble.Start(t, tt.o), ephemerals)
			for role, words := range want {
				for word, answer := range words {
					if mine := got[role][word]; mine != answer {
						t.Errorf("%s of a %s:\n%s\nApache's:\n%s", word, role, mine, answer)
					}
				}
			}
		})
	}
}

// answers sends every word to every server and returns the answers by role and
// word. Before that, a client sets a watch on each server and, if ephemerals is
// set, creates an ephemeral znode.
func answers(t *testing.T, e *ensemble.Ensemble, ephemerals bool) map[string]map[string]string {
	t.Helper()
	all := map[string]map[string]string{}
	for sid := 1; sid <= e.Len(); sid++ {
		c := useServer(t, e, sid, ephemerals)
		role, words := "", map[string]string{}
		for _, word := range append(fourletter.Words(), "zzzz") {
			text := rawWord(t, e.Addr(sid), word)
			if word == fourletter.Srvr {
				a, err := fourletter.ParseSrvr([]byte(text))
				testutil.Must(t, err)
				role = a.Mode
			}
			words[word] = maskWord(word, text)
		}
		all[role] = words
		c.Close()
	}
	return all
}

// rawWord sends a word with its arguments and returns the answer.
func rawWord(t *testing.T, addr, word string) string {
	t.Helper()
	send := []byte(word)
	if word == fourletter.Stmk {
		send = binary.BigEndian.AppendUint64(send, 306)
	}
	return rawconn.Word(t, addr, send, patience)
}

// maskWord replaces numbers, and removes the parts that depend on the machine,
// the time or the kind of server. Other tests check which keys mntr and envi
// have.
func maskWord(word, text string) string {
	switch word {
	case fourletter.Mntr:
		return maskMntr(text)
	case fourletter.Envi:
		first, _, _ := strings.Cut(text, "\n")
		return first
	}
	masks := []struct{ of, by string }{
		{`(?m)^0 expire at .*\n`, ""},                                  // buckets that are kept although they are empty
		{`(?m)^(Zookeeper version: ).*`, "${1}V"},                      //
		{`(?m)^(data(Log)?Dir)=.*`, "${1}=D"},                          //
		{`\d+\.\d+\.\d+\.\d+:\d+(:\d+)?`, "A"},                         // addresses
		{`expire at .*:`, "expire at T:"},                              //
		{`0x[0-9a-f]+`, "0"},                                           //
		{`-?\d+(\.\d+)?`, "N"},                                         //
		{`N connections watching N paths\nTotal watches:N`, "watches"}, //
		{`(N expire at T:\n(\tip: /A sessionId: N\n)+)+`, "connections\n"},
	}
	for _, m := range masks {
		text = regexp.MustCompile(m.of).ReplaceAllString(text, m.by)
	}
	if word == fourletter.Cons || word == fourletter.Stat {
		lines := strings.Split(text, "\n") // the order of connections is not defined
		slices.SortStableFunc(lines, func(a, b string) int {
			if strings.HasPrefix(a, " /") && strings.HasPrefix(b, " /") {
				return strings.Compare(a, b)
			}
			return 0
		})
		text = strings.Join(lines, "\n")
	}
	return text
}

// maskMntr keeps the keys that zkctl also has, texts, and the types of numbers.
// Summaries are identified by their prefixes.
func maskMntr(text string) string {
	known := map[string]bool{}
	for _, n := range metrics.Names() {
		known[n.Name] = !n.Key && !strings.HasPrefix(n.Name, "condition_")
	}
	for _, own := range []string{
		"fsync_threshold_exceed_count", "slow_readers_closed", "slow_arrivals_closed", "goroutines",
		"connections_held", "connections_kept", "connections_not_kept", "tolerated_failures", "tolerated_failures_limit",
		"data_dir_free_bytes", "data_dir_total_bytes", "data_log_dir_free_bytes", "data_log_dir_total_bytes", "data_dir_free_inodes", "data_log_dir_free_inodes",
		"backup_last_success_timestamp_seconds", "backup_deadline_timestamp_seconds", "backup_failed",
		"tree_live_bytes", "tree_held_bytes", "tree_compaction_moves", "memory_live_bytes", "memory_held_bytes", "memory_limit_bytes", "memory_refused_writes",
	} {
		delete(known, own)
	}
	for _, late := range []string{ // 3.9 has them, but not 3.8
		"response_bytes", "watch_bytes", "restore_time", "restore_error_count", "snapshot_error_count",
		"snapshot_rate_limited_count", "restore_rate_limited_count",
	} {
		delete(known, late)
	}
	prefix := regexp.MustCompile(`^(avg|min|max|cnt|sum|p50|p95|p99|p999)_`)
	var lines []string
	for line := range strings.Lines(text) {
		key, value, ok := strings.Cut(strings.TrimSpace(line), "\t")
		if !ok {
			lines = append(lines, line)
			continue
		}
		name := strings.TrimPrefix(key, "zk_")
		switch {
		case name == "version":
			value = "V"
		case known[name] || known[prefix.ReplaceAllString(name, "")]:
			value = regexp.MustCompile(`-?\d+`).ReplaceAllString(value, "N")
		case strings.HasSuffix(name, "_state"):
		default:
			continue
		}
		lines = append(lines, key+"\t"+value)
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
