package e2e

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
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
	inv := testutil.TempFile(t, "hosts.yaml", inventorySpec{config: config}.text(w.Servers[:3]))
	w.OK(t, "install", "-i", inv, "--yes")
	old := w.Leader(t, inv)
	var stay []*testbed.Host
	for _, h := range w.Others(old) {
		if h != spare {
			stay = append(stay, h)
		}
	}
	wr := w.StartWriter(t, stay...)
	w.OK(t, "replace", old.Name, "--address", spare.Addr.String(), "-i", inv, "--yes")
	wr.Progress(t)
	if w.has(t, old.Name, "[ -e /etc/zkctl/zoo.cfg ]") || serverPID(t, old) != "" {
		t.Errorf("%s still has a server", old.Name)
	}
	if text, err := os.ReadFile(inv); err != nil || !strings.Contains(string(text), spare.Addr.String()) || strings.Contains(string(text), old.Addr.String()) {
		t.Errorf("%v: the inventory is\n%s", err, text)
	}
	says(t, w.OK(t, "plan", "-i", inv).Stdout, "nothing to do")
	w.verify(t, wr, inv, append(stay, spare)...)
	if wr.Report().Longest > 30*time.Second {
		t.Errorf("no write was acknowledged for %v", wr.Report().Longest)
	}
}
