package observe

import (
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/install"
)

func TestLineTime(t *testing.T) {
	zone := time.FixedZone("", 2*3600)
	for line, want := range map[string]string{
		`time=2026-01-02T10:00:00.123+01:00 level=INFO msg=x`:                      "2026-01-02T09:00:00.123Z",
		`time=2026-01-02T10:00:00Z level=INFO msg=x`:                               "2026-01-02T10:00:00Z",
		`{"time":"2026-01-02T10:00:00.5Z","level":"INFO","msg":"x"}`:               "2026-01-02T10:00:00.5Z",
		`2026-01-02 10:00:00,123 [myid:1] - INFO  [main:o.a.z.s.q.QuorumPeer] - x`: "2026-01-02T08:00:00.123Z",
		"\tat org.apache.zookeeper.server.quorum.QuorumPeer.run":                   "",
		"x time=2026-01-02T10:00:00Z":                                              "",
		"2026-13-02 10:00:00,123 x":                                                "",
	} {
		got, ok := lineTime(line, zone)
		if text := got.UTC().Format(time.RFC3339Nano); ok != (want != "") || ok && text != want {
			t.Errorf("%s: %s %v, want %s", line, text, ok, want)
		}
	}
	if got, ok := journalTime("1767348000.250000 host systemd[1]: x", nil); !ok || got.UTC().Format(time.RFC3339Nano) != "2026-01-02T10:00:00.25Z" {
		t.Error(got, ok)
	}
}

func TestOwnLog(t *testing.T) {
	for _, argv := range []string{"zkctl server start-foreground --log-file /l/a.log --pid-file x", "zkctl --log-file=/l/a.log"} {
		if got := logFileOf(strings.Fields(argv)); got != "/l/a.log" {
			t.Errorf("%s: %q", argv, got)
		}
	}
	if got := logFileOf([]string{"zkctl", "--log-file"}); got != "" {
		t.Error(got)
	}
	for text, want := range map[string]string{
		"0::/system.slice/zkctl-zk1.service\n":                 "zkctl-zk1.service",
		"12:cpu:/\n1:name=systemd:/system.slice/a b.service\n": "a b.service",
		"0::/user.slice/user-0.slice/session-1.scope\n":        "",
		"0::/\n": "",
	} {
		if got := unitOf(text); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

func TestMergeKeepsOrder(t *testing.T) {
	part := install.LogPart{Text: []byte("torn\n2026-01-02 10:00:00,000 a\n2026-01-02 10:00:00,000 b\n"), Zone: time.UTC}
	other := install.LogPart{Text: []byte("2026-01-02 10:00:00,000 c\n2026-01-02 09:00:00,000 d\n"), Zone: time.UTC}
	var got []string
	for _, e := range mergeLogs(parseLog("x", part, lineTime), parseLog("y", other, lineTime)) {
		got = append(got, e.lines[0][len(e.lines[0])-1:])
	}
	if text := strings.Join(got, ""); text != "ndabc" {
		t.Error(text)
	}
}
