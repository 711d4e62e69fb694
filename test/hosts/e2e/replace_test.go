package e2e

import (
	"testing"

	"github.com/zkctl/zkctl/test/testbed"
)

// TestReplaceWithReconfig moves the leader to another machine. test/hosts/promises does so with the member list in zoo.cfg.
func TestReplaceWithReconfig(t *testing.T) {
	w := boot(t, testbed.Plain, 4)
	spare := w.Servers[3]
	inv := w.install(t, inventorySpec{config: []string{"reconfigEnabled: true", `skipACL: "yes"`}, hosts: w.Servers[:3]})
	old := w.Leader(t, inv)
	w.OK(t, "replace", old.Name, "--address", spare.Addr.String(), "-i", inv, "--yes")
	if has(t, old, "[ -e /etc/zkctl/zoo.cfg ]") || serverPID(t, old) != "" {
		t.Errorf("%s still has a server", old.Name)
	}
	says(t, readText(t, inv), spare.Addr.String())
	saysNot(t, readText(t, inv), old.Addr.String())
	says(t, w.OK(t, "plan", "-i", inv).Stdout, "nothing to do")
	w.Healthy(t, inv)
}
