package operators

import (
	"context"
	"slices"
)

// disasterKinds returns the steps in which hosts come back with older data.
func disasterKinds() []kind {
	sound := func(weight int) func(*world, *cluster) int {
		return func(w *world, c *cluster) int { return weigh(len(w.losable(c)) == len(w.members(c)), weight, 0) }
	}
	return []kind{
		{"most hosts are lost", sound(40), (*world).killMost},
		{"lost hosts are added again", func(w *world, c *cluster) int { return weigh(len(w.lost(c)) > 0, 200, 0) }, (*world).addLost},
		{"a machine is reverted", sound(12), func(w *world, c *cluster) { w.revert(c, pick(w, w.members(c))) }},
		{"all machines are reverted", sound(20), func(w *world, c *cluster) { w.revert(c, w.members(c)...) }},
	}
}

// lost returns the hosts that the last change of the inventory has given up, if they still have their data.
func (w *world) lost(c *cluster) []*host {
	if len(c.versions) < 2 || c.removed || c.unfinished != nil {
		return nil
	}
	return where(w.hostsOf(c.versions[len(c.versions)-2]), func(h *host) bool {
		return !slices.Contains(w.members(c), h) && c.writers[h.index].givenUp.Load()
	})
}

// addLost starts these hosts, and puts them back into the inventory.
func (w *world) addLost(c *cluster) {
	lost := w.lost(c)
	w.tell("%s are on, and %s/hosts.yaml gets them again", names(lost), c.label)
	w.each(where(lost, func(h *host) bool { return !h.On() }), func(h *host) error { return h.Boot(w.t.Context()) })
	w.check(c)
	if s := c.versions[len(c.versions)-2]; w.operate(c, s, "install").asksForRevert() {
		w.operate(c, s, "install", "--revert")
	}
}

// revert takes a snapshot of each host and boots it, as before maintenance. Then all of them go back to their snapshots.
func (w *world) revert(c *cluster, hosts ...*host) {
	kept := c.view.had
	back := make(map[*host]func(context.Context) error)
	for _, h := range hosts {
		w.tell("snapshot and reboot: %s", h.Name)
		var err error
		back[h], err = h.Snapshot(w.t.Context())
		must(w.t, err)
		must(w.t, h.Boot(w.t.Context()))
		w.awaitWhole(c)
	}
	w.tell("back to the snapshot: %s", names(hosts))
	w.each(hosts, func(h *host) error { return back[h](w.t.Context()) })
	if len(hosts) > 1 {
		c.ledger.reset(kept, false)
		c.lastServed.had = kept
	} else {
		w.forget(hosts[0])
	}
	w.each(hosts, func(h *host) error { return h.Boot(w.t.Context()) })
	w.afterFault(hosts...)
}
