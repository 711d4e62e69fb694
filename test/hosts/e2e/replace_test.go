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
	testutil.Long(t, "it needs a fourth host")
	t.Parallel()
	w := bootHosts(t, testbed.Plain, 4)
	for _, v := range []struct {
		name   string
		config []string
	}{
		{"fixed members", nil},
		{"reconfigEnabled", []string{"reconfigEnabled: true", `skipACL: "yes"`}},
	} {
		t.Run(v.name, func(t *testing.T) { replaceLeader(t, w.scene(t), v.config) })
	}
}

func replaceLeader(t *testing.T, w *world, config []string) {
	w.bare(t)
	spare := w.hosts()[3]
	inv := testutil.TempFile(t, "hosts.yaml", inventorySpec{config: config}.text(w.hosts()[:3]))
	w.ok(t, "install", "-i", inv, "--yes")
	old := w.leader(t, inv)
	var stay []*testbed.Host
	for _, h := range w.others(old) {
		if h != spare {
			stay = append(stay, h)
		}
	}
	wr := w.startWriterOn(t, stay)
	w.ok(t, "replace", old.Name, "--address", spare.Addr.String(), "-i", inv, "--yes")
	wr.Progress(t)
	if w.has(t, old.Name, "[ -e /etc/zkctl/zoo.cfg ]") || serverPID(t, old) != "" {
		t.Errorf("%s still has a server", old.Name)
	}
	if text, err := os.ReadFile(inv); err != nil || !strings.Contains(string(text), spare.Addr.String()) || strings.Contains(string(text), old.Addr.String()) {
		t.Errorf("%v: the inventory is\n%s", err, text)
	}
	says(t, w.ok(t, "plan", "-i", inv).stdout, "nothing to do")
	wr.checkOn(t, inv, append(stay, spare))
	if wr.Longest > 30*time.Second {
		t.Errorf("no write was acknowledged for %v", wr.Longest)
	}
}
