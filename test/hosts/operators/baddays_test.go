package operators

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/test/internal/fixture"
)

// firstBadDay is the first seed with sick hosts, given-up hosts that return, and ways back.
const firstBadDay = 250_001

func (w *world) badDay() bool { return w.seed >= firstBadDay && w.seed < firstSecured }

// badDayKinds returns the further steps of these seeds.
func badDayKinds() []kind {
	sound := func(weight int) func(*world, *cluster) int {
		return func(w *world, c *cluster) int {
			return weigh(len(w.losable(c)) == len(w.members(c)) && !slices.ContainsFunc(w.members(c), func(h *host) bool { return h.unmounted }), weight, 0)
		}
	}
	sick := func(illness string, infect func(*world, *cluster, *host) error) kind {
		return kind{"a disk is " + illness, sound(20), func(w *world, c *cluster) { w.sicken(c, illness, infect) }}
	}
	return []kind{
		sick("full", func(w *world, _ *cluster, h *host) error { return h.FillDisk(w.t.Context(), "/var") }),
		sick("read-only", func(w *world, c *cluster, h *host) error {
			return h.MakeReadOnly(w.t.Context(), "/etc", "/var/log", "/var/lib/zkctl-host", "/var/lib/"+c.dir)
		}),
		sick("hung", func(_ *world, _ *cluster, h *host) error { return h.FreezeDisk() }),
		{"most hosts are lost", sound(30), (*world).killMost},
		{"lost hosts return to a colleague", func(w *world, c *cluster) int { return weigh(len(w.lost(c)) > 0 && w.serves(c), 200, 0) }, (*world).writeWithOldFile},
		{"upgrade and rollback", sound(20), (*world).upgradeAndBack},
	}
}

// sicken lets a host fall sick, and takes it out. That must work if it does after the host is switched off. The host is repaired
// at the end of the step.
func (w *world) sicken(c *cluster, illness string, infect func(*world, *cluster, *host) error) {
	s := c.current()
	m := pick(w, s.members)
	h, words := w.hostAt(m.Address), pick(w, [][]string{{"stop", "--only", m.Name}, {"remove", m.Name}, {"replace", m.Name}})
	if words[0] == "replace" {
		if spare := w.spareFor(c); spare != nil {
			words = append(words, "--address", spare.Addr.String())
		}
	}
	w.tell("the disk of %s is %s", h.Name, illness)
	// The server purges when its disk fills, which may free space at the same time.
	fixture.Eventually(w.t, "the disk to be "+illness, func() error { return infect(w, c, h) })
	w.sick = true
	if illness == "full" {
		w.full = h
	}
	w.t.Cleanup(func() { _ = h.ThawDisk() }) // after a failure
	w.check(c)
	if w.chance(40) {
		w.zkctl(c, s, pick(w, []string{"install", "start", "restart", "leader move"}))
	}
	r := w.operate(c, s, words...)
	must(w.t, h.ThawDisk())
	if words[0] == "stop" || r.outcome == done {
		w.awaitStop(c, h)
	}
	if illness == "full" {
		must(w.t, h.FreeDisk(w.t.Context(), "/var"))
	}
	w.sick, w.full = false, nil
	w.kill(h)
	if r.outcome != done && words[0] != "stop" && w.zkctl(c, s, words...).outcome == done {
		w.complain("a sick host is harder to take out than a dead one: zkctl %s works only after %s is switched off", words[0], h.Name)
	}
}

// awaitStop waits for the end of a server that was stopped while its disk hung.
func (w *world) awaitStop(c *cluster, h *host) {
	for began := time.Now(); h.server(c) != ""; time.Sleep(100 * time.Millisecond) {
		if time.Since(began) > 30*time.Second {
			w.complain("a sick host was not stopped: the server on %s still runs", h.Name)
			return
		}
	}
}

// writeWithOldFile starts the hosts that were given up. A colleague who has the inventory with them writes. Each write that
// succeeds is owed by the ensemble.
func (w *world) writeWithOldFile(c *cluster) {
	lost := w.lost(c)
	w.tell("%s are on", names(lost))
	w.each(where(lost, func(h *host) bool { return !h.On() }), func(h *host) error { return h.Boot(w.t.Context()) })
	for began := time.Now(); time.Since(began) < 5*time.Second && c.writers[lost[0].index].role(w.t.Context()).mode == ""; {
		time.Sleep(200 * time.Millisecond) // for an election among them, which need not come
	}
	file := w.save(c, c.versions[len(c.versions)-2].as("outdated", "colleague.yaml"))
	for n := range 6 {
		name, began := fmt.Sprintf("colleague%d-%d", w.step, n), time.Now()
		line := "zkctl znode create " + parent + "/" + name + " --timeout 5s -i " + file
		r := w.run(line)
		w.tell("$ %s    # exit status %d", line, r.Code)
		if r.Code == 0 {
			c.ledger.record(name, began)
		}
		w.count(nil, r.outcome)
	}
	w.check(c)
}

func (w *world) upgradeAndBack(c *cluster) {
	w.switchRelease()
	r := w.operate(c, c.current(), "upgrade")
	if r.outcome == done && r.changed {
		w.takeWayBack(c, "rollback")
	}
	if r.outcome != failed {
		w.switchRelease()
	}
}

// takeWayBack types the way back that the last command has offered. It must work while all members serve.
func (w *world) takeWayBack(c *cluster, words ...string) {
	if !c.view.whole || c.unfinished != nil {
		return
	}
	r := w.zkctl(c, c.current(), words...)
	if w.reach.step("the way back with "+strings.Join(words, " "), r.outcome); r.outcome != done {
		w.complain("an offered way back does not work")
	}
}
