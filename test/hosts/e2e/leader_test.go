package e2e

import (
	"encoding/json"
	"testing"

	"github.com/zkctl/zkctl/test/testbed"
)

// moveLeader moves the leader while a client writes: to a named host, to the
// best follower, and by a restart of the leader. Each time there is one new
// epoch, so nothing was elected in between, and no acknowledged write is lost.
func moveLeader(t *testing.T, w *world) {
	inv := w.installed(t)
	wr := w.StartWriter(t)
	from, epoch := w.ledBy(t, inv)
	to := w.Others(from)[0]
	says(t, w.OK(t, "leader", "move", to.Name, "-i", inv, "--dry-run").Stdout, "hand over the lead to "+to.Name)
	r := w.Exits(t, 1, "leader", "move", to.Name, "-i", inv)
	says(t, r.Stderr, "nothing was changed", "--yes")

	says(t, w.OK(t, "leader", "move", to.Name, "-i", inv, "--yes").Stdout, to.Name+" leads; before, it was "+from.Name)
	wr.Progress(t)
	if now, e := w.ledBy(t, inv); now != to || e != epoch+1 {
		t.Errorf("%s leads epoch %d, want %s and %d", now.Name, e, to.Name, epoch+1)
	}
	says(t, execIn(t, from, `tail -n 3 "$1"/changes.log`, logDir), "hand over the lead to "+to.Name, `"result":"done"`)
	says(t, w.OK(t, "leader", "move", to.Name, "-i", inv, "--yes").Stdout, "nothing to do: "+to.Name+" leads")
	says(t, w.Exits(t, 1, "leader", "move", "nobody", "-i", inv, "--yes").Stderr, "the inventory has no such host")

	w.OK(t, "leader", "move", "-i", inv, "--yes")
	wr.Progress(t)
	next, e := w.ledBy(t, inv)
	if next == to || e != epoch+2 {
		t.Errorf("%s leads epoch %d after a move from %s, want %d", next.Name, e, to.Name, epoch+2)
	}
	w.OK(t, "restart", "--only", next.Name, "-i", inv, "--yes")
	wr.Progress(t)
	if now, e := w.ledBy(t, inv); now == next || e != epoch+3 {
		t.Errorf("%s leads epoch %d after a restart of %s, want %d", now.Name, e, next.Name, epoch+3)
	}
	w.verify(t, wr, inv)
}

// ledBy returns the leader, and the epoch of the last transaction.
func (w *world) ledBy(t *testing.T, inv string) (*testbed.Host, int) {
	t.Helper()
	var leader struct {
		Name  string
		Epoch int
	}
	must(t, json.Unmarshal([]byte(w.OK(t, "leader", "-i", inv, "-o", "json").Stdout), &leader))
	return w.Named(t, leader.Name), leader.Epoch
}
