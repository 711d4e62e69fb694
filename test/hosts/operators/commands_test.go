package operators

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
)

// commandKinds returns the steps in which an operator types something.
func commandKinds() []kind {
	serving := func(weight int) func(*world, *cluster) int {
		return func(_ *world, c *cluster) int {
			return weigh(len(c.view.serving) > 0, weight, weigh(c.removed, 0, 1))
		}
	}
	return []kind{
		{"install", func(w *world, c *cluster) int { return weigh(c.removed, 60, weigh(w.justChanged(c), 25, 5)) }, (*world).install},
		{"install with another setting", serving(4), (*world).changeSetting},
		{"install with another host", func(_ *world, c *cluster) int {
			return weigh(c.view.whole && len(c.current().members) < 5, weigh(c.current().voters() < 3, 20, 4), 0)
		}, (*world).addHost},
		{"install without a host", func(_ *world, c *cluster) int { return weigh(len(c.current().members) > 3, 5, 0) }, (*world).dropHost},
		{"replace", func(_ *world, c *cluster) int { return weigh(len(c.view.serving) > 0, weigh(c.view.whole, 9, 20), 1) }, (*world).replace},
		{"remove", func(_ *world, c *cluster) int {
			return weigh(len(c.view.serving) > 0 && len(c.current().members) > 1, len(c.current().members), 0)
		}, (*world).remove},
		{"restart", serving(5), func(w *world, c *cluster) { w.control(c, "restart", 30) }},
		{"stop", serving(3), func(w *world, c *cluster) { w.control(c, "stop", 70) }},
		{"start", func(w *world, c *cluster) int {
			stopped := slices.ContainsFunc(w.members(c), func(h *host) bool { return h.On() && h.server(c) == "" })
			return weigh(stopped && !c.removed, 20, 2)
		}, func(w *world, c *cluster) { w.control(c, "start", 20) }},
		{"leader move", func(w *world, c *cluster) int { return serving(weigh(w.justChanged(c), 10, 4))(w, c) }, (*world).moveLeader},
		{"upgrade", serving(2), (*world).upgrade},
		{"backup", func(w *world, c *cluster) int { return serving(weigh(len(c.backups) == 0, 12, 6))(w, c) }, (*world).backUp},
		{"restore", func(w *world, c *cluster) int {
			return weigh(len(c.backups) > 0, 8, weigh(len(w.other(c).backups) > 0, 2, 0))
		}, (*world).restore},
		{"uninstall", func(_ *world, c *cluster) int { return weigh(c.removed, 0, 4) }, (*world).uninstall},
		{"tls enable", func(_ *world, c *cluster) int { return weigh(c.view.whole && !c.current().tls, 2, 0) }, (*world).enableTLS},
		{"recover", func(w *world, c *cluster) int {
			lost := where(w.members(c), func(h *host) bool { return !h.On() })
			return weigh(w.tools.knows(w.t, "recover", "--yes"), weigh(2*len(lost) >= len(w.members(c)), 60, 1), 0)
		}, func(w *world, c *cluster) { w.operate(c, w.someSheet(c), "recover") }},
		{"inventory pull", func(w *world, c *cluster) int {
			return weigh(w.tools.knows(w.t, "inventory", "pull") && c.view.whole, 3, 0)
		}, (*world).pull},
		{"the failed command again", func(_ *world, c *cluster) int { return weigh(c.unfinished != nil, 30, 0) }, func(w *world, c *cluster) {
			w.count(nil, w.enter(*c.unfinished).outcome)
		}},
		{"doctor", func(w *world, c *cluster) int { return weigh(!c.view.whole, 18, weigh(w.justChanged(c), 12, 2)) }, func(w *world, c *cluster) {
			s := w.someSheet(c)
			w.count(s, w.followAdvice(c, s, 1))
		}},
	}
}

// operate types a command and counts its outcome.
func (w *world) operate(c *cluster, s *sheet, words ...string) result {
	r := w.zkctl(c, s, words...)
	w.count(s, r.outcome)
	return r
}

// only returns, with a chance, the flag that limits a command to one host.
func (w *world) only(s *sheet, percent int) []string {
	if !w.chance(percent) {
		return nil
	}
	return []string{"--only", pick(w, s.members).Name}
}

func (w *world) control(c *cluster, verb string, onlyPercent int) {
	s := w.someSheet(c)
	w.operate(c, s, append([]string{verb}, w.only(s, onlyPercent)...)...)
}

func (w *world) install(c *cluster) {
	s, words := w.someSheet(c), []string{"install"}
	if s.kind == "outdated" && w.chance(25) && w.tools.knows(w.t, "install", "--revert") {
		w.kind, words = "install --revert", append(words, "--revert")
	}
	w.operate(c, s, words...)
}

// changeSetting installs a new value, or one with which no client can connect. The operator takes that one back if it fails.
func (w *world) changeSetting(c *cluster) {
	key, value := "snapCount", strconv.Itoa(50+w.rand.IntN(1000))
	bad := w.chance(20)
	if bad {
		w.kind, key, value = "install with a bad setting", "clientPortAddress", "127.0.0.1"
	}
	good := c.current()
	w.tell("%s/hosts.yaml gets %s: %s", c.label, key, value)
	w.operate(c, w.edit(good, func(d *document) { d.Config[key] = value }), "install")
	if bad && c.current() != good {
		c.versions, c.unfinished = c.versions[:len(c.versions)-1], nil
		w.tell("%s/hosts.yaml loses %s again", c.label, key)
		w.zkctl(c, good, "install")
	}
}

func (w *world) addHost(c *cluster) {
	h := w.spareFor(c)
	if h == nil {
		w.install(c)
		return
	}
	id := 0 // no server has had it
	for _, s := range c.versions {
		for _, m := range s.members {
			id = max(id, m.ID+1)
		}
	}
	added := member{Name: fmt.Sprint(c.hostPrefix, id), Address: h.Addr.String(), ID: id}
	if c.current().voters() >= 3 && w.chance(40) {
		added.Role = "observer"
	}
	w.tell("%s/hosts.yaml gets the host %v", c.label, added)
	w.operate(c, w.edit(c.current(), func(d *document) { d.Hosts = append(d.Hosts, entry{member: added}) }), "install")
}

func (w *world) dropHost(c *cluster) {
	dropped := w.troubled(c, c.current())
	w.tell("%s/hosts.yaml loses the host %v", c.label, dropped)
	s := w.edit(c.current(), func(d *document) { d.Hosts = where(d.Hosts, func(e entry) bool { return e.member != dropped }) })
	// Without the host that came last, the file is an earlier one.
	if r := w.operate(c, s, "install"); r.asksForRevert() {
		w.kind = "install --revert"
		w.operate(c, s, "install", "--revert")
	}
}

// troubled returns a member, and prefers one that does not serve.
func (w *world) troubled(c *cluster, s *sheet) member {
	down := where(s.members, func(m member) bool { return !slices.Contains(c.view.serving, w.hostAt(m.Address)) })
	if len(down) > 0 && w.chance(80) {
		return pick(w, down)
	}
	return pick(w, s.members)
}

func (w *world) replace(c *cluster) {
	s := w.someSheet(c)
	m := w.troubled(c, s)
	words := []string{"replace", m.Name}
	if old := w.hostAt(m.Address); !old.On() || w.chance(weigh(slices.Contains(c.view.serving, old), 90, 40)) {
		if h := w.spareFor(c); h != nil {
			words = append(words, "--address", h.Addr.String())
		}
	}
	w.operate(c, s, words...)
}

func (w *world) remove(c *cluster) {
	s := w.someSheet(c)
	w.operate(c, s, "remove", w.troubled(c, s).Name)
}

// moveLeader prefers the member that came last.
func (w *world) moveLeader(c *cluster) {
	s := w.someSheet(c)
	choices := s.members
	if w.justChanged(c) && len(c.versions) > 1 {
		before := c.versions[len(c.versions)-2].members
		if joined := where(s.members, func(m member) bool { return !slices.Contains(before, m) }); len(joined) > 0 {
			choices = joined
		}
	}
	w.operate(c, s, "leader move", pick(w, choices).Name)
}

// upgrade gives the operator the other zkctl. If that is refused, the operator goes back to the former one.
func (w *world) upgrade(c *cluster) {
	w.switchRelease()
	if w.operate(c, w.someSheet(c), "upgrade").outcome == refused {
		w.switchRelease()
	}
}

func (w *world) switchRelease() {
	w.release = 1 - w.release
	w.tell("the operator now has release %d of zkctl", w.release)
}

func (w *world) backUp(c *cluster) {
	s := w.someSheet(c)
	w.operate(c, s, append([]string{"backup --to", backupDir, "--keep", strconv.Itoa(1 + w.rand.IntN(2))}, w.only(s, 25)...)...)
}

// restore mostly takes a backup of the same ensemble.
func (w *world) restore(c *cluster) {
	backups := c.backups
	if theirs := w.other(c).backups; len(backups) == 0 || len(theirs) > 0 && w.chance(20) {
		w.kind, backups = "restore of the other ensemble's backup", theirs
	}
	w.operate(c, w.someSheet(c), "restore", pick(w, backups).file)
}

func (w *world) uninstall(c *cluster) {
	s := w.someSheet(c)
	flags := w.only(s, 30)
	if flags == nil && w.chance(40) {
		flags = []string{"--delete-data"}
	}
	w.operate(c, s, append([]string{"uninstall"}, flags...)...)
}

func (w *world) enableTLS(c *cluster) { w.operate(c, w.someSheet(c), "tls enable") }

// pull loses the inventory and gets it back from a member.
func (w *world) pull(c *cluster) {
	line := "zkctl inventory pull root@" + pick(w, c.current().members).Address
	if c.name != "" || !w.twins {
		line += " --ensemble " + cmp.Or(c.name, "zookeeper")
	}
	r := w.enter(command{c, c.current(), line})
	w.count(nil, r.outcome)
	if r.outcome != done || c.unfinished != nil {
		return
	}
	if pulled := w.parse(r.Stdout); !pulled.like(c.current()) {
		w.fail("the hosts of %s do not have the inventory that was applied last, which is %s", c.label, c.current().oneLine())
	}
	w.tell("the output becomes %s/hosts.yaml", c.label)
	c.versions[len(c.versions)-1] = w.parse(r.Stdout)
}
