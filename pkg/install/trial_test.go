package install

import (
	"strings"
	"testing"
)

// A job that fails its trial fails the run, and every later one, until it passes.
func TestFailedTrialIsRepeated(t *testing.T) {
	for _, systemd := range []bool{true, false} {
		h, inv := newFakeHost(t, "zk1", systemd), remoteInventory(t, "")
		h.trialStatus, h.stderr = 1, "zkctl: purge: write to /data: read-only file system\n"
		for run := range 2 {
			s := fakeSession(t, h, inv, nil)
			plan := mustPlan(t, s)
			if run > 0 && plan.Len() != 1 {
				t.Errorf("want only the trial, got %q", lines(plan))
			}
			if _, err := s.Apply(t.Context(), plan); err == nil || !strings.Contains(err.Error(), "try the purge of zk1: purge: write to /data: read-only file system") {
				t.Fatalf("run %d: %v", run, err)
			}
			if !h.daemon && !h.running["zkctl-zk1.service"] {
				t.Error("the server does not run")
			}
		}
		h.trialStatus, h.trials = 0, 0
		applyAll(t, fakeSession(t, h, inv, nil))
		if h.trials == 0 {
			t.Error("nothing was tried")
		}
		mustBeInstalled(t, fakeSession(t, h, inv, nil), "after the trial")
	}
}

// The crond of Red Hat needs a home directory that exists.
func TestCronFilesWithoutHome(t *testing.T) {
	h := newFakeHost(t, "zk1", false)
	h.facts.Tools = map[string]string{"crond": "/usr/sbin/crond", "runuser": "/sbin/runuser"}
	applyAll(t, fakeSession(t, h, remoteInventory(t, ""), nil))
	for _, file := range []string{"/etc/cron.d/zkctl-zk1", "/etc/cron.d/zkctl-zk1-purge"} {
		if text := h.files[file].data; !strings.Contains(text, "\nHOME=/\n") {
			t.Errorf("%s:\n%s", file, text)
		}
	}
}
