package findings

import (
	"fmt"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

// soon limits the time that a server may take to serve again.
var soon = harness.Within(30 * time.Second)

// checkPrediction does what a healthy ensemble must survive. The jobs come first, because a reboot starts a stopped timer or
// cron. All servers restart, so that the leader changes. Only a full run has the jobs and the reboots of hosts without the fault.
func (s *scene) checkPrediction(t *testing.T) {
	t.Helper()
	hosts := append(s.concerned(), s.Others(s.concerned()...)...)
	tried := s.concerned()
	if sample.Full() {
		tried = hosts
	}
	for _, h := range tried {
		soon(t, "status and doctor were content, so "+h.Name+" must write snapshots", func() error {
			s.Fill(t, 100, 10, s.Servers...)
			_, err := s.try(t, h, jobs+`not purged || fail "it has $(snapshots) snapshots"`)
			return err
		})
		s.predicted(t, h, "the jobs run", jobs+`scheduled; fire; within purged "the purge has not deleted snapshots"; within backed_up "there is no backup"`)
	}
	for _, h := range hosts {
		s.predicted(t, h, "the server stops", "service stop")
		s.serve(t, "while the server of "+h.Name+" is stopped", s.Others(h))
		s.predicted(t, h, "the server starts again", "service start")
		s.serve(t, "after the restart of "+h.Name, hosts)
	}
	for _, h := range tried {
		must(t, h.Reboot(t.Context()))
		s.serve(t, "after the reboot of "+h.Name, hosts)
		s.predicted(t, h, "the jobs are scheduled after a reboot", jobs+"scheduled")
	}
}

func (s *scene) predicted(t *testing.T, h *testbed.Host, what, script string) {
	t.Helper()
	if _, err := s.try(t, h, script); err != nil {
		t.Fatalf("status and doctor were content, but it is not true that %s: %v", what, err)
	}
}

// serve waits until each of some servers accepts a write. Each znode is a child of the one before, so they share one tree.
func (s *scene) serve(t *testing.T, when string, hosts []*testbed.Host) {
	t.Helper()
	path := ""
	for _, h := range hosts {
		soon(t, "status and doctor were content, so "+h.Name+" must serve "+when, func() error {
			conn, _ := s.Connect(t, []*testbed.Host{h})
			defer conn.Close()
			child, err := conn.Create(fmt.Sprintf("%s/n%d", path, time.Now().UnixNano()), nil, 0, zk.WorldACL(zk.PermAll))
			if err == nil {
				path = child
			}
			return err
		})
	}
}

// jobs has the shell functions for the purge and the backup. With systemd, fire starts the units that the timers name. cron
// cannot be told to run a line now, but it runs those with @reboot when it starts. So the daemon itself reads the real tables.
const jobs = `
fail() { echo "$*" >&2; exit 1; }
snapshots() { find $data/version-2 -name 'snapshot.*' | wc -l; }
scheduled() {
	if [ -d /run/systemd/system ]; then
		for job in purge backup; do systemctl -q is-active $unit-$job.timer || fail "$unit-$job.timer is not active"; done
	else
		pidof -q cron || fail "cron does not run"
	fi
}
fire() {
	rm -f /var/backups/zkctl/*.tar.gz
	touch -d '30 days ago' $data/version-2/snapshot.* $txns/version-2/log.* # the purge keeps recent files
	if [ -d /run/systemd/system ]; then
		for job in purge backup; do timeout 30 systemctl start "$(systemctl show --value -p Unit $unit-$job.timer)"; done
		return
	fi
	cp -a /etc/cron.d /run/cron.d
	trap 'cp -a /run/cron.d/. /etc/cron.d; rm -r /run/cron.d' EXIT
	sed -i -E '/^[^@].*zkctl (purge|server backup)/s/^([^ ]+ ){5}/@reboot /' /etc/cron.d/*
	/etc/init.d/cron stop >/dev/null; rm -f /run/crond.reboot; /etc/init.d/cron start >/dev/null
}
purged() { [ "$(snapshots)" -le 3 ]; }
backed_up() { ls /var/backups/zkctl/*.tar.gz >/dev/null 2>&1; }
within() { for _ in $(seq 150); do ! "$1" || return 0; sleep 0.1; done; fail "$2"; }
`
