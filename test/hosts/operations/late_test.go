package operations

import (
	"errors"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

// holdAfterDataDir makes a host drop the requests of its present SSH connections, from the moment at which it creates the
// data directory. Acknowledgements still pass, so the operator gets that answer and sends the next change.
const holdAfterDataDir = `cat >/usr/local/bin/mkdir <<'END' && chmod 755 /usr/local/bin/mkdir
#!/bin/sh
case "$*" in */zkdata)
  rm "$0"
  ports=$(ss -Htn state established sport = :22 | sed 's/ *$//; s/.*://' | paste -sd,)
  nft "table inet late { chain in { type filter hook input priority 0; tcp sport { $ports } meta length gt 70 drop; }; }"
esac
exec /bin/mkdir "$@"
END`

// TestLateChange kills a run while one of its changes waits in the network. The kernel goes on sending that change.
// The host must drop it if another run has had the lock since.
func TestLateChange(t *testing.T) {
	testutil.Long(t, "boots hosts")
	t.Parallel()
	for name, c := range map[string]struct {
		client  string
		nextRun bool
	}{
		"no other run": {"builtin", false}, // it shows that the change does arrive
		"builtin":      {"builtin", true},
		"openssh":      {"openssh", true},
	} {
		t.Run(name, func(t *testing.T) {
			sample.Case(t, name == "builtin")
			t.Parallel()
			f := fixture.Boot(t, hostsFor(1, testbed.Plain)).WithOperator(t).Case(t)
			h := f.Servers[0]
			f.Write(t, inventory, members{voters: []int{1}}.text(f))
			harness.Exec(t, h, holdAfterDataDir)
			run := f.Command(t, "echo $$ >/root/pid; ZKCTL_SSH_CLIENT="+c.client+" exec "+line("install --yes --verbose")).Start(t)
			run.Until(t, "the data directory", func() bool { return hasFile(h, "/var/lib/zkctl/zkdata") })
			awaitOutput(t, f.Operator, "a change that waits", `ss -Htn state established dst "$1" dport = :22 | awk '$2 > 300'`, h.Addr.String())
			harness.Exec(t, f.Operator, `kill -9 "$(cat /root/pid)"`)
			run.Wait(t)
			if c.nextRun {
				f.Expect(t, 0, line("stop --yes"), "took over the lock")
			}
			harness.Exec(t, h, "nft delete table inet late")
			awaitOutput(t, h, "the end of the first run's shell", `pgrep -fx '/bin/sh -s' >/dev/null || echo ended`)
			if made := hasFile(h, "/var/lib/zkctl/zkdatalog"); made == c.nextRun {
				t.Errorf("the late change was made: %v, want %v", made, !c.nextRun)
			}
		})
	}
}

// awaitOutput waits until a script prints something on a host.
func awaitOutput(t *testing.T, h *testbed.Host, what, script string, args ...string) {
	t.Helper()
	fixture.Eventually(t, what, func() error {
		if harness.Exec(t, h, script, args...) == "" {
			return errors.New("not yet")
		}
		return nil
	})
}
