package install

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/backupjob"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/ops"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/service"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/test/sample"
)

// A server reads its job only every few seconds. The status after the removal of a job must not call that job overdue.
func TestOverdueBackupRemoved(t *testing.T) {
	testutil.Repeating(t)
	sample.Omit(t)
	inv, dir, _ := installLocal(t, 1)
	v := serverOf(t, inv, "zk1")
	job := backupjob.Job{Ensemble: v.Ensemble, Server: v.Name, ID: v.ID, Config: spec.ConfigOf(v), Cron: "0 * * * *", Keep: 1,
		Dir: filepath.Join(dir, "backups"), Record: filepath.Join(dir, "record.json")}
	must(t, job.WriteRecord(backupjob.Record{Cron: job.Cron, Good: time.Now().Add(-48 * time.Hour)}))
	testutil.WriteFile(t, spec.BackupJobFile(v), string(job.Text()), 0o644)
	s := session(t, inv, nil)
	plan := mustPlan(t, s)
	testutil.Waiter{Limit: time.Minute, Pause: 50 * time.Millisecond}.Until(t, "an overdue backup", func() bool {
		b := s.Status(t.Context()).Members[0].Backup
		return b != nil && b.Error == "" && b.Deadline.Before(time.Now())
	})

	mustApply(t, s, plan)
	e, err := s.Verify(t.Context())
	must(t, err)
	if b := e.Members[0].Backup; b != nil {
		t.Errorf("the status has the removed job: %+v", b)
	}
}

// TestBackupSchedule follows the scheduled backup through a change, a rename and its removal, with each scheduler.
func TestBackupSchedule(t *testing.T) {
	for _, scheduler := range []string{"systemd", "cron.d", "crontab"} {
		h := newFakeHost(t, "zk1", scheduler == "systemd")
		if scheduler == "crontab" {
			h.facts.CronDir, h.facts.Tools = false, map[string]string{"crontab": "/usr/bin/crontab", "runuser": "/sbin/runuser"}
		}
		apply := func(name string, b inventory.Backup) (plan Plan, state string) {
			t.Helper()
			inv := renamed(remoteInventory(t, ""), "zk1", name)
			inv.Backup = b
			s := fakeSession(t, h, inv, revert)
			plan = mustPlan(t, s)
			mustApply(t, s, plan)
			mustBeInstalled(t, fakeSession(t, h, inv, nil), scheduler)
			for file, f := range h.files {
				if strings.HasPrefix(file, "/etc/") {
					state += file + "\n" + string(f.data)
				} else if strings.Contains(string(f.data), "hunter2") {
					t.Errorf("%s has the secret", file)
				}
			}
			return plan, state + h.crontab
		}
		apply("zk1", inventory.Backup{Enabled: new(false)})
		h.write("5")

		plan, state := apply("zk1", inventory.Backup{Dir: "/backup", Copy: "upload hunter2"})
		if plan.of.Restarts("zk1") || strings.Count(state, "server backup --scheduled") != 2 || strings.Count(state, "ZKCTL_BACKUP_MISSED=yes") != 1 || h.files["/backup"].owner != "zookeeper" || h.files["/etc/zkctl/zkctl-backup-copy.sh"].mode.Perm() != 0o600 {
			t.Errorf("%s: after %q there is\n%s", scheduler, lines(plan), state)
		}
		for _, c := range plan.Hosts[0].Changes {
			if strings.Contains(c.What+c.Diff, "hunter2") {
				t.Errorf("%s: the plan has the secret: %+v", scheduler, c)
			}
		}
		h.files["/backup/a.tar.gz"] = &fakeFile{}

		if _, state = apply("a", inventory.Backup{Dir: "/backup"}); strings.Count(state, "server backup --scheduled") != 2 || strings.Count(state, "ZKCTL_BACKUP_MISSED=yes") != 1 || strings.Contains(state, "zk1-backup") || strings.Contains(state, "hunter2") {
			t.Errorf("%s: after a rename there is\n%s", scheduler, state)
		}
		if _, state = apply("a", inventory.Backup{Enabled: new(false)}); strings.Contains(state, "backup") {
			t.Errorf("%s: without backups there is\n%s", scheduler, state)
		}

		apply("a", inventory.Backup{Dir: "/backup", Copy: "upload hunter2"})
		s := fakeSession(t, h, renamed(remoteInventory(t, ""), "zk1", "a"), revert)
		removal, err := s.PlanUninstall(t.Context(), true)
		must(t, err)
		mustApply(t, s, removal)
		if h.files["/backup/a.tar.gz"] == nil || h.files["/etc/zkctl"] != nil || h.crontab != "" || strings.Contains(h.state(), "Written by zkctl") {
			t.Errorf("%s: after %q there is\n%s", scheduler, lines(removal), h.state())
		}
	}
}

// A migration changes the account and the directories of the scheduled jobs, but not their timers.
func TestSchedulesAfterMigration(t *testing.T) {
	h, inv := newFakeHost(t, "zk1", true), remoteInventory(t, "")
	inv.Backup.Dir = "/backup"
	s := fakeSession(t, h, inv, nil)
	applyAll(t, s)
	v := s.Servers()[0]
	v.Paths.LogDir, v.Purge.Keep = "/var/log/other", 9
	for name, do := range map[spec.Step]ops.ServerStep{spec.PurgeStep: service.Purge, spec.BackupStep: service.Backup} {
		v.Backup.CopyTimeout += inventory.Duration(time.Minute) // it is in the unit
		pl, err := s.plan(t.Context(), ops.Job{Steps: []ops.Step{{Name: name, Plan: func(p *ops.Planner) { do(p, v); service.ReloadSchedules(p, v) }}}})
		must(t, err)
		changes := strings.Join(lines(pl), "\n")
		if !strings.HasSuffix(changes, "systemctl daemon-reload for the schedules") || name == spec.BackupStep && !strings.Contains(changes, "move the record of the backups to /var/log/other/") {
			t.Errorf("%s:\n%s", name, changes)
		}
	}
}
