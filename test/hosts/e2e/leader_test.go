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
	inv := w.inv
	from, epoch := w.ledBy(t, inv)
	leader, to := from, w.Others(from)[0]
	says(t, w.OK(t, "leader", "move", to.Name, "-i", inv, "--dry-run").Stdout, "hand over the lead to "+to.Name)
	r := w.Exits(t, 1, "leader", "move", to.Name, "-i", inv)
	says(t, r.Stderr, "nothing was changed", "--yes")

	moves := func(args ...string) string { // leader gets another host, and one more epoch
		t.Helper()
		former := leader
		r := w.OK(t, append(args, "-i", inv, "--yes")...)
		now, e := w.ledBy(t, inv)
		if leader, epoch = now, epoch+1; leader == former || e != epoch {
			t.Errorf("%s leads epoch %d after %q, want another one than %s and %d", leader.Name, e, args, former.Name, epoch)
		}
		return r.Stdout
	}
	if says(t, moves("leader", "move", to.Name), to.Name+" leads; before, it was "+from.Name); leader != to {
		t.Errorf("%s leads, want %s", leader.Name, to.Name)
	}
	says(t, execIn(t, from, `tail -n 3 "$1"/changes.log`, logDir), "hand over the lead to "+to.Name, `"result":"done"`)
	says(t, w.OK(t, "leader", "move", to.Name, "-i", inv, "--yes").Stdout, "nothing to do: "+to.Name+" leads")
	says(t, w.Exits(t, 1, "leader", "move", "nobody", "-i", inv, "--yes").Stderr, "the inventory has no such host")

	moves("leader", "move")
	moves("restart", "--only", leader.Name)
	w.Healthy(t, inv)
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
