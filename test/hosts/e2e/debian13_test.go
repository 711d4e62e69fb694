package e2e

import (
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

// oneOnDebian13 returns a standalone server with systemd, and hosts.yaml. The operator logs in without root, and uses sudo.
func oneOnDebian13(t *testing.T) (*fixture.Fixture, *testbed.Host) {
	t.Helper()
	sample.Omit(t)
	t.Parallel()
	f := fixture.Boot(t, testbed.Options{Hosts: 1, Flavour: testbed.Systemd, System: testbed.Debian13, NoSync: true}).Case(t)
	f.Expect(t, 0, "zkctl init "+testbed.SudoUser+"@"+f.Host(0).Addr.String()+" >hosts.yaml")
	f.SetUp().OK(t, "install", "-i", "hosts.yaml", "--yes")
	return f, f.Host(0)
}

// After a unit was enabled without a reload, systemd says of all units that they need one.
func TestOtherUnitNeedsReload(t *testing.T) {
	f, h := oneOnDebian13(t)
	const enable = "systemctl --no-reload disable cron; systemctl --no-reload enable cron; systemctl show zkctl-zk1 | grep NeedDaemonReload=yes"
	restart := func(inPlace bool) {
		t.Helper()
		const pid = "systemctl show -P MainPID zkctl-zk1"
		before := harness.Exec(t, h, pid)
		r := f.OK(t, "restart", "-i", "hosts.yaml", "--yes")
		if kept := harness.Exec(t, h, pid) == before; kept != inPlace {
			t.Errorf("the restart has kept the process: %v, want %v\n%s", kept, inPlace, r.All())
		}
	}
	harness.Exec(t, h, enable)
	f.Expect(t, 0, "zkctl plan --exit-code -i hosts.yaml")
	restart(true)

	harness.Exec(t, h, `cd /etc/systemd/system; mkdir -p zkctl-zk1.service.d; printf '[Service]\nNice=1\n' >zkctl-zk1.service.d/nice.conf`)
	f.Expect(t, 0, "zkctl plan -i hosts.yaml", "daemon-reload")
	harness.Exec(t, h, "systemctl daemon-reload; "+enable)
	restart(false)
	restart(true) // this process has started while all units needed a reload

	harness.Must(t, h.Reboot(t.Context())) // systemd has not reloaded since the boot
	harness.Exec(t, h, enable)
	f.Expect(t, 0, "zkctl plan --exit-code -i hosts.yaml")
}

// Only root may log in until the boot has ended. sshd counts the other logins as failed, and then drops all from that address.
func TestSlowBootEarnsNoPenalty(t *testing.T) {
	f, h := oneOnDebian13(t)
	harness.Exec(t, h, `cd /etc/systemd/system; mkdir systemd-user-sessions.service.d
printf '[Service]\nExecStartPre=sleep 12\n' >systemd-user-sessions.service.d/slow.conf`)
	f.OK(t, "restart", "--reboot", "-i", "hosts.yaml", "--yes")
	log := harness.Exec(t, h, "journalctl -b -u ssh")
	testutil.Contains(t, log, "Access denied for user "+testbed.SudoUser)
	if strings.Contains(log, "activating") || strings.Contains(log, "drop connection") {
		t.Errorf("sshd has locked the operator out:\n%s", log)
	}
}
