package trees

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/plaintext"
)

// numbers is the part of a plan that keeps applications from seeing a counter or a version that is too low.
type numbers struct {
	recreated   []shortfall // parents that were created again since, and lack children or numbers
	exposed     []change    // those of them that must be closed for their steps
	versions    []change    // of znodes that were created again since
	lowVersions []string    // znodes whose versions cannot be restored
	repeated    []string    // parents that may have given out numbers again before this run
}

// planNumbers decides how the znodes get their counters and versions. counted are the new znodes, and the existing
// ones that have a counter.
func (r *restore) planNumbers(ctx context.Context, p *restorePlan, counted []change) (err error) {
	p.counters = shortfalls(counted)
	needs := p.needs()
	for _, c := range counted {
		if c.from == nil || needs[c.path] == 0 {
			continue
		}
		lacks := c.to.counter - c.from.next()
		if lacks > 0 || c.from.stat.Czxid != c.to.stat.Czxid {
			p.recreated = append(p.recreated, shortfall{path: c.path, counter: c.to.counter, steps: lacks, exists: true})
		}
		if lacks > 0 && sameACL(c.from.acl, c.to.acl) {
			p.exposed = append(p.exposed, c)
		}
		if lacks > 0 && c.from.next() > 0 && !isClosed(c.from.acl) {
			p.repeated = append(p.repeated, c.path)
		}
	}
	if p.empty() {
		return nil
	}
	all := slices.Concat(p.counters, p.recreated)
	if p.raises, err = findDirect(ctx, r.s.Client, all); err != nil {
		return err
	}
	p.counters, p.recreated = all[:len(p.counters)], all[len(p.counters):]
	p.planVersions(r.s.Client.Chroot(), r.counters)
	p.countersFirst()
	if p.raises {
		p.exposed = nil
	} else {
		p.stepEarly(r.s.Client.Chroot())
	}
	return nil
}

// planVersions sets the versions of the changes. Steps must fit into the transaction that writes the data.
func (p *restorePlan) planVersions(chroot string, mode counterMode) {
	total := 0
	set := func(c *change, have int32) {
		if c.version = c.to.version; p.raises {
			return
		}
		c.versionSteps = c.version - have
		if c.versionSteps > maxVersionSteps || c.sizeBelow(chroot) > largeData || total > maxSteps && mode != keepCounters {
			c.version, c.versionSteps, p.lowVersions = 0, 0, append(p.lowVersions, c.path)
		}
		total += int(c.versionSteps)
	}
	for i, c := range p.write {
		if c.from == nil && c.to.version > 0 {
			set(&p.write[i], 0)
		}
	}
	for i, c := range p.versions {
		set(&p.versions[i], c.writtenVersion())
	}
	p.versions = slices.DeleteFunc(p.versions, func(c change) bool { return c.version == 0 })
}

// writtenVersion returns the version of an existing znode after the change.
func (c change) writtenVersion() int32 {
	if c.data {
		return c.from.stat.Version + 1
	}
	return c.from.stat.Version
}

// countersFirst moves the znodes with counters to the front, with their parents. An application that finds only their
// parents would create them itself, and count from 0.
func (p *restorePlan) countersFirst() {
	rank := make(map[string]int)
	for _, c := range p.write {
		for node := c.path; c.to.counter > 0 && rank[node] == 0; node = path.Dir(node) {
			rank[node] = -1
		}
		if c.to.counter > 0 && c.to.awaitsChild() {
			rank[zpath.Child(c.path, c.to.kids[0])] = -1
		}
	}
	slices.SortStableFunc(p.write, func(a, b change) int { return rank[a.path] - rank[b.path] })
}

// stepEarly raises the counters of new znodes in the transactions that create them, as far as the steps fit. A step needs
// room for a child, which a tree that fills its quota does not have at the end. A znode is closed unless that transaction
// is sure to complete its counter.
func (p *restorePlan) stepEarly(chroot string) {
	steps := make(map[string]int64)
	for _, s := range p.counters {
		steps[s.path] = s.steps
	}
	size := 0
	for i, c := range p.write {
		if c.from == nil && !c.to.awaitsChild() {
			p.write[i].firstSteps = min(steps[c.path], int64(max(maxTransaction-c.sizeBelow(chroot), 0)/stepSize(chroot+c.path)))
		}
		size += p.write[i].sizeBelow(chroot)
	}
	split := size > maxTransaction/2 || len(p.write) > maxOps/2
	for i, c := range p.write {
		p.write[i].closed = c.from == nil && c.to.counter > 0 && (c.firstSteps < steps[c.path] || split && len(c.to.kids) > 0)
	}
}

// protect raises the counters of existing parents, or closes them, before anything is created.
func (p *restorePlan) protect(ctx context.Context, w *writer) error {
	for _, s := range p.recreated {
		if s.direct {
			w.include(s.path, s.counter)
		}
	}
	if len(p.exposed) == 0 && !slices.ContainsFunc(p.write, func(c change) bool { return c.closed }) {
		return w.raiseDirectly(ctx, p.recreated)
	}
	if err := w.key.use(ctx); err != nil {
		return err
	}
	err := inGroups(ctx, p.exposed, func(ctx context.Context, c *change) error {
		stat, err := w.c.SetACL(ctx, c.path, w.key.closed(c.to.acl), c.from.stat.Aversion)
		if err == nil {
			c.closed, c.from.stat.Aversion = true, stat.Aversion
		} else if errors.Is(err, client.ErrNoAuth) {
			return nil // it stays as open as its application has made it
		}
		return err
	})
	for _, c := range p.exposed {
		if c.closed {
			w.later = append(w.later, c)
		}
	}
	return err
}

// raiseVersions raises the versions of existing znodes, unless somebody has written them since the plan.
func (r *restore) raiseVersions(ctx context.Context, p *restorePlan) error {
	err := inGroups(ctx, p.versions, func(ctx context.Context, c *change) error {
		_, err := r.s.Client.Multi(ctx, versionOps([]client.Op{client.CheckOp(c.path, c.writtenVersion())}, *c)...)
		if isAny(err, client.ErrNoAuth, client.ErrBadVersion, client.ErrNoNode) {
			c.version, err = 0, nil
		}
		return err
	})
	var low []string
	for _, c := range p.versions {
		if c.version == 0 {
			low = append(low, c.path)
		}
	}
	r.warnOf(low, "versions stay too low, for want of permission or because others write")
	return err
}

// warnOf prints a warning about znodes, once in a run.
func (r *restore) warnOf(paths []string, what string) {
	if text := what + ": " + someOf(paths); len(paths) > 0 && !slices.Contains(r.warned, text) {
		r.warned = append(r.warned, text)
		r.s.Warn([]string{text})
	}
}

// someOf lists the first few paths.
func someOf(paths []string) string {
	if len(paths) > 3 {
		paths = append(paths[:3:3], "...")
	}
	return plaintext.Of(strings.Join(paths, ", "))
}
