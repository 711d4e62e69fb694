package e2e

import (
	"os"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// changeHosts removes the leader while a client writes, and adds it again with
// install. Then it renames a host, and changes the name back in the inventory.
func changeHosts(t *testing.T, w *world) {
	inv := w.inv
	before := testutil.ReadFile(t, inv)
	restore := func() { must(t, os.WriteFile(inv, before, 0o600)) }
	leader := w.Leader(t, inv)

	r := w.OK(t, "remove", leader.Name, "-i", inv, "--dry-run")
	says(t, r.Stdout, "stop server "+leader.Name, "-  - {name: "+leader.Name, "note: "+leader.Name+" leads")
	w.OK(t, "remove", leader.Name, "-i", inv, "--yes")
	saysNot(t, readText(t, inv), leader.Name)
	execIn(t, leader, "[ ! -e /etc/zkctl/zoo.cfg ] && [ -e "+dataDir+"/version-2 ]")
	w.Healthy(t, inv)

	restore()
	w.OK(t, "install", "-i", inv, "--yes", "--revert")
	w.Healthy(t, inv)

	w.OK(t, "rename", leader.Name, "other", "-i", inv, "--yes")
	says(t, w.OK(t, "plan", "-i", inv).Stdout, "nothing to do")
	services := execIn(t, leader, "ls /etc/init.d /etc/cron.d /etc/systemd/system 2>/dev/null; :")
	says(t, services, "zkctl-other")
	saysNot(t, services, "zkctl-"+leader.Name)
	restore()
	says(t, w.OK(t, "install", "-i", inv, "--yes", "--revert").Stdout, "its name was other")
	w.Healthy(t, inv)
}
