package operators

import (
	"os"
	"slices"
)

// faultKinds returns the steps that happen to hosts.
//
// A host that is off or has no mounts still has its data, so that can happen to any number of hosts. A disk is lost, or
// replaced by an older one, only if canLose allows it.
func faultKinds() []kind {
	calm := func(weight int) func(*world, *cluster) int {
		return func(w *world, c *cluster) int {
			return weigh(c.view.whole, weight, weigh(len(c.view.serving) > 0, 1, 0))
		}
	}
	some := func(weight int, hosts func(*world, *cluster) []*host) func(*world, *cluster) int {
		return func(w *world, c *cluster) int { return weigh(len(hosts(w, c)) > 0, weight, 0) }
	}
	return []kind{
		{"a host dies", calm(9), func(w *world, c *cluster) { w.kill(w.victim(c)) }},
		{"most hosts die", calm(2), (*world).killMost},
		{"a host returns", func(w *world, c *cluster) int { return some(weigh(w.justChanged(c), 30, 18), (*world).dead)(w, c) },
			func(w *world, c *cluster) { w.bringBack(pick(w, w.dead(c))) }},
		{"a host is cloned", func(w *world, c *cluster) int { // Apache ZooKeeper does not keep a clone out
			shared := !w.twins && w.other(c).current().apache
			return weigh(len(w.unneeded()) > 0 && !c.current().apache && !shared, calm(4)(w, c), 0)
		}, (*world).cloneHost},
		{"a host loses its disk", some(3, (*world).losable), func(w *world, c *cluster) { w.loseDisk(pick(w, w.losable(c))) }},
		{"a host boots without mounts", calm(3), func(w *world, c *cluster) { w.reboot(true, w.victim(c)) }},
		{"all hosts boot without mounts", calm(2), func(w *world, c *cluster) { w.reboot(true, where(w.members(c), (*host).On)...) }},
		{"mounts return", some(18, (*world).mountable), func(w *world, c *cluster) { w.reboot(false, w.mountable(c)...) }},
	}
}

// afterFault counts a fault and runs the checks.
func (w *world) afterFault(hosts ...*host) {
	w.count(nil, done)
	w.check(where(w.clusters[:], func(c *cluster) bool {
		return slices.ContainsFunc(hosts, func(h *host) bool { return w.isFor(c, h) })
	})...)
}

// victim returns a host that serves, often the leader.
func (w *world) victim(c *cluster) *host {
	if h := pick(w, c.view.serving); c.view.leader == nil || w.chance(70) {
		return h
	}
	return c.view.leader
}

func (w *world) kill(hosts ...*host) {
	w.tell("power off: %s", names(hosts))
	w.each(hosts, func(h *host) error { return h.Kill(w.t.Context()) })
	w.afterFault(hosts...)
}

func (w *world) killMost(c *cluster) {
	survivor := w.victim(c)
	w.kill(where(w.members(c), func(h *host) bool { return h != survivor && h.On() })...)
}

// dead returns the hosts that are off and are or were members.
func (w *world) dead(c *cluster) []*host {
	return where(w.hosts, func(h *host) bool {
		return h.used && !h.On() && slices.ContainsFunc(c.versions, func(s *sheet) bool { return slices.Contains(w.hostsOf(s), h) })
	})
}

func (w *world) bringBack(h *host) {
	w.tell("power on: %s", h.Name)
	must(w.t, h.Boot(w.t.Context()))
	w.afterFault(h)
}

// unneeded returns the hosts that no inventory has at present and that no unfinished command needs.
func (w *world) unneeded() []*host {
	return where(w.hosts, func(h *host) bool {
		return len(w.on(h)) == 0 && !slices.ContainsFunc(w.clusters[:], func(c *cluster) bool {
			return c.unfinished != nil && (h.used || slices.Contains(w.hostsOf(c.unfinished.sheet), h))
		})
	})
}

// emptyHost returns a host whose disk may be overwritten, if possible one that was never used. It returns nil if there is none.
func (w *world) emptyHost() *host {
	hosts := w.unneeded()
	if at := slices.IndexFunc(hosts, func(h *host) bool { return !h.used }); at >= 0 {
		return hosts[at]
	}
	if len(hosts) == 0 {
		return nil
	}
	return pick(w, hosts)
}

// spareFor returns a running host for a new server, or nil. It is mostly empty. Otherwise it is a former member, a clone, or
// a host of the other ensemble that has room for this one.
func (w *world) spareFor(c *cluster) *host {
	inUse := where(w.hosts, func(h *host) bool {
		return h.On() && !h.unmounted && w.isFor(c, h) && !slices.Contains(w.members(c), h)
	})
	if len(inUse) > 0 && w.chance(35) {
		return pick(w, inUse)
	}
	h := w.emptyHost()
	if h == nil {
		return nil
	}
	if h.used {
		w.tell("%s gets an empty disk", h.Name)
		must(w.t, h.Erase(w.t.Context()))
	}
	w.bootNewDisk(h, c)
	must(w.t, w.provide(c, h))
	return h
}

// bootNewDisk boots a host that has got another disk.
func (w *world) bootNewDisk(h *host, owner *cluster) {
	w.noteNewDisk(h, owner)
	must(w.t, h.Boot(w.t.Context()))
}

func (w *world) noteNewDisk(h *host, owner *cluster) {
	h.used, h.unmounted = true, false
	h.owner.Store(owner)
	w.forget(h)
	for _, c := range w.clusters {
		c.writers[h.index].givenUp.Store(false)
	}
}

// forget notes that a host may no longer have the data that it was seen with.
func (w *world) forget(h *host) {
	for _, c := range w.clusters {
		c.excuse(h)
		c.view.serving = where(c.view.serving, func(s *host) bool { return s != h })
		c.lastServed.serving = where(c.lastServed.serving, func(s *host) bool { return s != h })
	}
}

func (w *world) cloneHost(c *cluster) {
	original, clone := w.victim(c), w.emptyHost()
	w.tell("%s boots with a copy of the disk of %s", clone.Name, original.Name)
	must(w.t, original.CloneTo(w.t.Context(), clone.Host))
	w.noteNewDisk(clone, c)
	clone.unmounted = original.unmounted
	for _, c := range w.clusters {
		// The copy of a single server has nobody to keep it out. docs/disasters.md says so.
		was := c.writers[original.index]
		alone := c.current().voters() == 1 && slices.Contains(w.members(c), original) || was.role(w.t.Context()).mode == "standalone"
		c.writers[clone.index].givenUp.Store(alone || was.givenUp.Load())
	}
	must(w.t, clone.Boot(w.t.Context()))
	w.afterFault(clone)
}

// canLose reports whether all ensembles on a host survive the loss of its data: each has at least three voters, and all of
// them have just been seen with all writes.
func (w *world) canLose(h *host) bool {
	return !slices.ContainsFunc(w.on(h), func(c *cluster) bool {
		return !c.view.whole || c.current().voters() < 3 || c.unfinished != nil
	})
}

func (w *world) losable(c *cluster) []*host { return where(w.members(c), w.canLose) }

func (w *world) loseDisk(h *host) {
	w.tell("%s loses its disk and boots with an empty one", h.Name)
	must(w.t, h.Erase(w.t.Context()))
	w.bootNewDisk(h, h.owner.Load())
	w.afterFault(h)
}

// mountable returns hosts whose data disks can be mounted again. If a server has run without them, the mount hides its data
// behind older ones, which is like the loss of a disk.
func (w *world) mountable(c *cluster) []*host {
	unmounted := where(w.members(c), func(h *host) bool { return h.unmounted && h.On() })
	if hosts := where(unmounted, func(h *host) bool { return !w.hasData(h) }); len(hosts) > 0 {
		return hosts
	}
	hosts := where(unmounted, w.canLose)
	return hosts[:min(len(hosts), 1)]
}

// hasData reports whether a running host shows the data of any server.
func (w *world) hasData(h *host) bool {
	root, err := h.Root()
	must(w.t, err)
	return len(glob(root+"/var/lib/*/zkdata/version-2/snapshot.*")) > 0
}

// reboot cuts the power of running hosts, and boots them with or without their data disks.
func (w *world) reboot(unmounted bool, hosts ...*host) {
	w.remount(unmounted, hosts)
	w.afterFault(hosts...)
}

func (w *world) remount(unmounted bool, hosts []*host) {
	if unmounted {
		w.tell("reboot without the data disks: %s", names(hosts))
	} else {
		w.tell("reboot with the data disks: %s", names(hosts))
	}
	for _, h := range hosts {
		root, err := h.Root()
		must(w.t, err)
		if h.unmounted = unmounted; unmounted {
			must(w.t, os.WriteFile(root+noMounts, nil, 0o644))
		} else {
			must(w.t, os.Remove(root+noMounts))
		}
		w.forget(h)
	}
	w.each(hosts, func(h *host) error { return h.Kill(w.t.Context()) })
	w.each(hosts, func(h *host) error { return h.Boot(w.t.Context()) })
}
