package faults

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/testbed"
)

// checkPrediction does what a healthy ensemble must survive. The jobs come first, because a reboot starts a stopped timer or
// cron. The host of the fault has the first turn, because a failure ends the test.
func (s *scene) checkPrediction(t *testing.T) {
	t.Helper()
	hosts := s.Servers
	if s.h != nil {
		hosts = append([]*testbed.Host{s.h}, s.Others(s.h)...)
	}
	s.runJobs(t)
	for _, h := range hosts {
		s.predicted(t, "the server of "+h.Name+" stops", s.run(t, h, "service stop"))
		s.serve(t, "while the server of "+h.Name+" is stopped", s.Others(h))
		s.predicted(t, "the server of "+h.Name+" starts again", s.run(t, h, "service start"))
		s.serve(t, "after the restart of "+h.Name, hosts)
	}
	for _, h := range hosts {
		s.predicted(t, h.Name+" reboots", h.Reboot(t.Context()))
		s.serve(t, "after the reboot of "+h.Name, hosts)
		s.predicted(t, "the jobs of "+h.Name+" are scheduled after a reboot", s.run(t, h, jobs+"scheduled"))
	}
}

func (s *scene) predicted(t *testing.T, what string, err error) {
	t.Helper()
	if err != nil {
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

// runJobs gives the purge something to delete, and lets the scheduler of each host start the jobs.
func (s *scene) runJobs(t *testing.T) {
	t.Helper()
	soon(t, "status and doctor were content, so the servers must write snapshots", func() error {
		s.Fill(t, 100, 10, s.Servers...)
		var errs []error
		for _, h := range s.Servers {
			errs = append(errs, s.run(t, h, jobs+`not purged || fail "it has $(snapshots) snapshots"`))
		}
		return errors.Join(errs...)
	})
	harness.Each(t, s.Servers, func(h *testbed.Host) error {
		const script = `scheduled; fire; within purged "the purge has not deleted snapshots"; within backed_up "there is no backup"`
		if err := s.run(t, h, jobs+script); err != nil {
			return fmt.Errorf("status and doctor were content, but it is not true that the jobs run: %w", err)
		}
		return nil
	})
}
