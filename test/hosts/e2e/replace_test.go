package e2e

import (
	"testing"

	"github.com/zkctl/zkctl/test/testbed"
)

// TestReplace moves the leader to another machine while a client writes, once
// with the member list in zoo.cfg and once with reconfigEnabled.
func TestReplace(t *testing.T) {
	t.Parallel()
	playBare(t, testbed.Plain, 4, []scene{
		{"fixed members", func(t *testing.T, w *world) { replaceLeader(t, w, nil) }},
		{"reconfigEnabled", func(t *testing.T, w *world) { replaceLeader(t, w, []string{"reconfigEnabled: true", `skipACL: "yes"`}) }},
	})
}

func replaceLeader(t *testing.T, w *world, config []string) {
	spare := w.Servers[3]
	inv := w.installedWith(t, inventorySpec{config: config, hosts: w.Servers[:3]})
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
