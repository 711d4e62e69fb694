package install

import (
	"maps"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// clientLines are lines of audit logs and of servers' logs. Those of the sessions from 0xa on only look like such.
const clientLines = `2026-01-01 00:00:00,000 INFO audit.Slf4jAuditLogger: session=0x1	user=10.0.0.7,app	ip=10.0.0.7	operation=setData	znode=/a ip=1.1.1.1	result=success
2026-01-01 00:00:00,000 INFO audit.Slf4jAuditLogger: session=0x2	user=CN=a b ip=1.1.1.1	ip=::1	operation=delete
time=2026-01-01T00:00:00.000Z level=INFO msg=audit session=0x3 user=10.0.0.3 ip=10.0.0.3 operation=create
time=2026-01-01T00:00:00.000Z level=INFO msg=audit session=0x4 user="a ip=1.1.1.1" ip=10.0.0.4 operation=create
{"time":"2026-01-01T00:00:00Z","level":"INFO","msg":"audit","session":"0xff00000000000005","user":"app","ip":"10.0.0.5","operation":"create"}
2026-01-01 00:00:00,000 [myid:1] - INFO  [CommitProcessor:1:ZooKeeperServer@694] - Established session 0x6 with negotiated timeout 6000 for client /10.0.0.6:4711
time=2026-01-01T00:00:00.000Z level=WARN msg="quota exceeded" path="/msg=audit session=0xa ip=1.1.1.1"
2026-01-01 00:00:00,000 INFO audit.Slf4jAuditLogger: user=zookeeper	operation=x	znode=/: session=0xb	ip=1.1.1.1
`

func TestClientsInLogs(t *testing.T) {
	file := testutil.WriteFile(t, filepath.Join(t.TempDir(), "audit.log"), strings.Repeat(clientLines, 3), 0o600)
	out, err := exec.CommandContext(t.Context(), "/bin/sh", "-c", sessionLines, "sh", "", file+".missing", file).Output()
	if err != nil || string(out) != clientLines {
		t.Fatalf("%v: want one line for each session:\n%s", err, out)
	}
	want := map[int64]SessionClient{
		1: {"10.0.0.7", "app"}, 2: {"::1", "CN=a b ip=1.1.1.1"}, 3: {"10.0.0.3", ""}, 4: {"10.0.0.4", "a ip=1.1.1.1"},
		-1<<56 | 5: {"10.0.0.5", "app"}, 6: {"10.0.0.6:4711", ""},
	}
	if got := parseClients(string(out)); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func FuzzClientsInLogs(f *testing.F) {
	f.Add(clientLines)
	f.Fuzz(func(t *testing.T, text string) {
		for id, c := range parseClients(text) {
			if c.Address == "" || !strings.Contains(text, c.Address) {
				t.Errorf("session %#x has the address %q", id, c.Address)
			}
		}
	})
}
