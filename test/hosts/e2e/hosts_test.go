package e2e

import (
	"os"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// changeHosts removes the leader while a client writes, and adds it again with
// install. Then it renames a host, and changes the name back in the inventory.
func changeHosts(t *testing.T, w *world) {
	inv := w.installed(t)
	before := testutil.ReadFile(t, inv)
	restore := func() { must(t, os.WriteFile(inv, before, 0o600)) }
	leader := w.Leader(t, inv)
	wr := w.StartWriter(t)

	r := w.OK(t, "remove", leader.Name, "-i", inv, "--dry-run")
	says(t, r.Stdout, "stop server "+leader.Name, "-  - {name: "+leader.Name, "note: "+leader.Name+" leads")
	w.OK(t, "remove", leader.Name, "-i", inv, "--yes")
	text := testutil.ReadFile(t, inv)
	if strings.Contains(string(text), leader.Name) || w.has(t, leader.Name, "[ -e /etc/zkctl/zoo.cfg ]") || !w.has(t, leader.Name, "[ -e "+dataDir+"/version-2 ]") {
		t.Errorf("%s was not removed, or its data is gone; the inventory is\n%s", leader.Name, text)
	}
	w.Healthy(t, inv)
	wr.Progress(t)

	restore()
	w.OK(t, "install", "-i", inv, "--yes", "--revert")
	w.Healthy(t, inv)

	w.OK(t, "rename", leader.Name, "other", "-i", inv, "--yes")
	says(t, w.OK(t, "plan", "-i", inv).Stdout, "nothing to do")
	for _, gone := range []string{leader.Name, "other"} {
		if w.has(t, leader.Name, "ls /etc/init.d /etc/cron.d /etc/systemd/system 2>/dev/null | grep 'zkctl-"+gone+"'") == (gone == leader.Name) {
			t.Errorf("after the change to other, a service has the wrong name: %s", gone)
		}
	}
	restore()
	says(t, w.OK(t, "install", "-i", inv, "--yes", "--revert").Stdout, "its name was other")
	w.Healthy(t, inv)
	w.verify(t, wr, inv)
}
