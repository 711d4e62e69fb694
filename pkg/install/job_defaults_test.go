package install

import (
	"io/fs"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/backupjob"
	"github.com/zkctl/zkctl/inventory"
)

// backupDirOn returns the directory of the backup job on a host, or "".
func backupDirOn(h *fakeHost) string {
	f := h.files["/etc/zkctl/"+backupjob.FileName]
	if f == nil {
		return ""
	}
	job, _ := backupjob.Parse([]byte(f.data))
	return job.Dir
}

// installNoting installs an inventory, and returns the plan and its notes on the host.
func installNoting(t *testing.T, h *fakeHost, inv *inventory.Inventory) (plan Plan, notes string) {
	t.Helper()
	s := fakeSession(t, h, inv, revert)
	plan = mustPlan(t, s)
	for _, n := range plan.of.Hosts()[0].Notes {
		notes += n.What + "\n"
	}
	mustApply(t, s, plan)
	mustBeInstalled(t, fakeSession(t, h, inv, nil), "the defaults")
	return plan, notes
}

// An installed server gets the backup and the history without a restart, and one key turns each off.
func TestJobsByDefault(t *testing.T) {
	eachKind(t, func(t *testing.T, _ string, fresh func() *fakeHost) {
		h, off := fresh(), remoteInventory(t, "backup: {enabled: false}\npurge: {keepFor: 0}\n")
		installNoting(t, h, off)
		h.write("5")
		plan, notes := installNoting(t, h, remoteInventory(t, ""))
		if plan.of.Restarts("zk1") || !strings.Contains(notes, "backup.enabled: false") || !strings.Contains(notes, "purge.keepFor: 0") {
			t.Errorf("%q, with the notes %s", lines(plan), notes)
		}
		if backupDirOn(h) != "/var/backups/zkctl" || !strings.Contains(h.state(), "ZKCTL_PURGE_KEEP_FOR=2d") {
			t.Errorf("the host has\n%s", h.state())
		}
		installNoting(t, h, off)
		if backupDirOn(h) != "" || h.files["/var/backups/zkctl"] != nil || strings.Contains(h.state(), "ZKCTL_PURGE_KEEP_FOR") {
			t.Errorf("with both turned off, the host has\n%s", h.state())
		}
	})
}

// A pinned release from before the defaults keeps its behaviour.
func TestPinnedReleaseGetsNoJobs(t *testing.T) {
	h := newFakeHost(t, "zk1", true)
	plan := mustPlan(t, fakeSession(t, h, remoteInventory(t, "version: 0.6.0\n"), func(o *Options) { o.Binary = smallBinary(t, `{"version": "v0.6.0"}`) }))
	for _, c := range plan.Hosts[0].Changes {
		if text := c.What + c.Diff; strings.Contains(text, "backup") || strings.Contains(text, "KEEP_FOR") {
			t.Error(text)
		}
	}
}

// The default backup never makes an installation fail.
func TestDefaultBackupFitsTheHost(t *testing.T) {
	const beside = "/var/lib/zkctl/zkdata-backups"
	for name, tt := range map[string]struct {
		change func(*fakeHost)
		want   string
	}{
		"no cron":         {func(h *fakeHost) { h.facts.CronDir = false }, ""},
		"a file":          {func(h *fakeHost) { h.files["/var/backups/zkctl"] = &fakeFile{mode: 0o644, owner: "root"} }, beside},
		"another account": {func(h *fakeHost) { h.files["/var/backups/zkctl"] = &fakeFile{mode: fs.ModeDir | 0o700, owner: "other"} }, beside},
		"a closed parent": {func(h *fakeHost) { h.files["/var/backups"].mode = fs.ModeDir | 0o700 }, beside},
	} {
		h, inv := newFakeHost(t, "zk1", false), remoteInventory(t, "purge: {enabled: false}\n")
		tt.change(h)
		findings, err := fakeSession(t, h, inv, nil).Preflight(t.Context())
		must(t, err)
		for _, f := range findings {
			if f.Check == "schedule" && f.Outcome != Pass {
				t.Errorf("%s: %+v", name, f)
			}
		}
		_, notes := installNoting(t, h, inv)
		if got := backupDirOn(h); got != tt.want || strings.Contains(notes, "no backup is scheduled") != (got == "") {
			t.Errorf("%s: backups go to %q, with the notes %s", name, got, notes)
		}
		if note := h.files["/etc/zkctl/zkctl.purge"]; note == nil || !strings.Contains(note.data, "KEEP_FOR=2d") {
			t.Errorf("%s: without a schedule, nothing tells a purge what to keep", name)
		}
	}
}
