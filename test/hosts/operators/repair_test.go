package operators

import "slices"

// repair ends the faults and brings both ensembles back, as an operator would. Otherwise an ensemble that is down could hide
// lost writes.
func (w *world) repair() {
	for _, c := range w.clusters {
		if off := where(w.members(c), func(h *host) bool { return !h.On() }); len(off) > 0 && len(c.view.serving) == 0 {
			w.tell("power on: %s", names(off))
			w.each(off, func(h *host) error { return h.Boot(w.t.Context()) })
			w.check(w.clusters[:]...)
		}
		if hosts := w.mountable(c); len(hosts) > 0 && len(c.view.serving) == 0 {
			w.remount(false, hosts)
			w.check(w.clusters[:]...)
		}
	}
	for _, c := range w.clusters {
		w.bringUp(c)
	}
}

// bringUp tries one remedy after the other until a member serves. The checks after each one compare its writes.
func (w *world) bringUp(c *cluster) {
	if c.removed && len(c.ledger.now()) == 0 {
		return
	}
	again := func() {
		if c.unfinished != nil {
			w.enter(*c.unfinished)
		}
	}
	install := func() { w.zkctl(c, c.current(), "install") }
	start := func() { w.zkctl(c, c.current(), "start") }
	advice := func() { w.followAdvice(c, c.current(), 5) }
	wait := func() { w.check(c) }
	remedies := []func(){wait, again, install, start, advice, wait, advice, wait}
	if c.secured && !c.removed { // this operator does only what doctor says
		remedies = []func(){wait, advice, wait, advice, wait, func() { w.decide(c) }, advice, wait}
	}
	for _, remedy := range remedies {
		if w.serves(c) {
			break
		}
		remedy()
	}
	if !w.serves(c) {
		w.fail("no way back: %s does not serve, although its hosts are repaired and the advice of doctor was followed", c.label)
	}
	w.reach.checked("ensembles that served at the end", 1)
}

func (w *world) serves(c *cluster) bool {
	return slices.ContainsFunc(w.members(c), func(h *host) bool { return slices.Contains(c.view.serving, h) })
}
