package e2e

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/testbed"
)

// changeMembers: the servers of an installed ensemble keep their own member
// list. The leader leaves and returns with zkctl reconfig while a client
// writes, and install accepts the list that the servers wrote.
func changeMembers(t *testing.T, w *world) {
	fixed := w.inv
	spec := inventorySpec{config: []string{"reconfigEnabled: true", `skipACL: "yes"`}}
	all := w.inventory(t, spec)
	w.OK(t, "install", "-i", all, "--yes")
	w.unchanged(t, all)
	says(t, w.OK(t, "reconfig", "-i", all, "--yes").Stdout, "are those of the inventory")

	leader := w.Leader(t, all)
	fewer := testutil.WriteFile(t, filepath.Join(w.Dir, "fewer.yaml"), spec.text(w.Others(leader)), 0o600)
	r := w.Zkctl(t, "plan", "-i", fewer)
	says(t, r.Stdout, "is in it, but not in the inventory", "zkctl reconfig")
	w.OK(t, "reconfig", "-i", fewer, "--yes")
	w.Healthy(t, fewer)
	w.unchanged(t, fewer)

	says(t, w.Exits(t, 1, "reconfig", "-i", all, "--yes").Stderr, "outdated")
	w.OK(t, "reconfig", "-i", all, "--yes", "--revert")
	w.unchanged(t, all)
	w.Healthy(t, all)

	w.OK(t, "install", "-i", fixed, "--yes", "--revert") // use the inventory's list again
	w.unchanged(t, fixed)
	w.Healthy(t, fixed)
}

// unchanged waits until install finds nothing to do. The servers write their
// member list shortly after they start to serve.
func (w *world) unchanged(t *testing.T, inv string) {
	t.Helper()
	r := w.await(t, "nothing to do", func(r fixture.Result) bool {
		return r.Code != 0 || strings.Contains(r.Stdout, "nothing to do") && !strings.Contains(r.Stdout, "has its own member list")
	}, "plan", "-i", inv)
	if r.Code != 0 {
		t.Fatalf("plan fails:\n%s", r.All())
	}
	if !slices.ContainsFunc(w.Servers, func(h *testbed.Host) bool { return has(t, h, "grep -q reconfigEnabled /etc/zkctl/zoo.cfg") }) {
		return
	}
	for _, h := range w.Servers {
		wantIn(t, h, "zookeeper", `stat -c %U /etc/zkctl/zoo.cfg /etc/zkctl/zoo.cfg.dynamic.* | sort -u`)
	}
}
