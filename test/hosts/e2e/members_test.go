package e2e

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/testbed"
)

// changeMembers: the servers of an installed ensemble keep their own member
// list. The leader leaves and returns with zkctl reconfig while a client
// writes, and install accepts the list that the servers wrote.
func changeMembers(t *testing.T, w *world) {
	fixed := w.installed(t)
	spec := inventorySpec{config: []string{"reconfigEnabled: true", `skipACL: "yes"`}}
	all := w.inventory(t, spec)
	w.OK(t, "install", "-i", all, "--yes")
	w.unchanged(t, all)
	says(t, w.OK(t, "reconfig", "-i", all, "--yes").Stdout, "are those of the inventory")

	leader := w.Leader(t, all)
	fewer := testutil.WriteFile(t, filepath.Join(w.Dir, "fewer.yaml"), spec.text(w.Others(leader)), 0o600)
	wr := w.StartWriter(t)
	r := w.Zkctl(t, "plan", "-i", fewer)
	says(t, r.Stdout, "is in it, but not in the inventory", "zkctl reconfig")
	w.OK(t, "reconfig", "-i", fewer, "--yes")
	w.Healthy(t, fewer)
	w.unchanged(t, fewer)
	wr.Progress(t)

	says(t, w.Exits(t, 1, "reconfig", "-i", all, "--yes").Stderr, "outdated")
	w.OK(t, "reconfig", "-i", all, "--yes", "--revert")
	w.unchanged(t, all)
	w.verify(t, wr, all)

	w.OK(t, "install", "-i", fixed, "--yes", "--revert") // use the inventory's list again
	w.unchanged(t, fixed)
	w.Healthy(t, fixed)
}

// unchanged waits until install finds nothing to do. The servers write their
// member list shortly after they start to serve.
func (w *world) unchanged(t *testing.T, inv string) {
	t.Helper()
	eventually(t, "nothing to do", func() error {
		if r := w.OK(t, "plan", "-i", inv); !strings.Contains(r.Stdout, "nothing to do") || strings.Contains(r.Stdout, "has its own member list") {
			return errors.New(r.Stdout)
		}
		return nil
	})
	if !slices.ContainsFunc(w.Servers, func(h *testbed.Host) bool { return w.has(t, h.Name, "grep -q reconfigEnabled /etc/zkctl/zoo.cfg") }) {
		return
	}
	for _, h := range w.Servers {
		if out := execIn(t, h, `stat -c %U /etc/zkctl/zoo.cfg /etc/zkctl/zoo.cfg.dynamic.* | sort -u`); strings.TrimSpace(out) != "zookeeper" {
			t.Errorf("%s: zoo.cfg and what stands beside it belong to %s", h.Name, out)
		}
	}
}
