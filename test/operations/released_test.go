package operations

import (
	"strings"
	"testing"

	"github.com/zkctl/zkctl/test/ensemble"
)

// TestFirstVersion upgrades an ensemble that a released version installed, goes
// back, operates it with that version, and upgrades it again. The inventory
// stays the same, and a client writes all the time.
func TestFirstVersion(t *testing.T) {
	if testing.Short() {
		t.Skip("boots hosts")
	}
	t.Parallel()
	for _, commit := range ensemble.Releases() {
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			upgradeFrom(t, commit)
		})
	}
}

func upgradeFrom(t *testing.T, commit string) {
	bin := ensemble.Released(t, commit)
	w := newWorld(t, 3)
	t.Cleanup(func() { w.report(t) })
	old := *w
	old.program = "/root/zkctl-" + commit
	w.copyIn(t, bin, old.program, "755")
	w.writeFile(t, strings.NewReader(members{voters: []int{1, 2, 3}}.text(w)), inventory, "600")
	old.ok(t, "install", "-i", inventory, "--yes")
	w.runs(t, commit, true)
	epoch := w.healthy(t).epoch(t)
	wr := w.newWriter(t)

	// step runs a command, after which the servers run the released version or today's.
	step := func(by *world, command string, released bool) {
		t.Helper()
		by.ok(t, command, "-i", inventory, "--yes")
		w.runs(t, commit, released)
		wr.progress(t)
		w.has(t, wr, w.servers(), [2]int{})
		now := w.healthy(t).epoch(t)
		if now > epoch+1 {
			t.Errorf("%s %s: %d elections", by.program, command, now-epoch)
		}
		epoch = now
	}
	step(w, "upgrade", false)
	step(w, "install", false) // today's configuration
	step(w, "rollback", true)
	old.ok(t, "status", "-i", inventory)
	old.ok(t, "plan", "-i", inventory)
	step(&old, "restart", true)
	step(w, "upgrade", false)
	step(w, "install", false)
	w.hasNothingToDo(t, inventory)
}

func (w *world) hasNothingToDo(t *testing.T, file string) {
	t.Helper()
	if out := w.ok(t, "plan", "-i", file); !strings.Contains(out, "nothing to do") {
		t.Errorf("the plan of %s has changes:\n%s", file, out)
	}
}

// runs checks whether all servers run the program of a commit.
func (w *world) runs(t *testing.T, commit string, want bool) {
	t.Helper()
	for _, h := range w.servers() {
		out := execIn(t, h, `"/proc/$(cat /var/lib/zkctl/zkdata/zookeeper_server.pid)/exe" version`)
		if strings.Contains(out, commit) != want {
			t.Errorf("%s runs %s; it should be %s: %v", h.Name, out, commit, want)
		}
	}
}
