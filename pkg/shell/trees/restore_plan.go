package trees

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server/auth"
)

// A restorePlan is what a restore changes, and what it leaves.
type restorePlan struct {
	importPlan
	numbers
	// unfinished are znodes that still have the ACL with which an interrupted run has created them.
	unfinished []change
	locked     []lock
	barred     []string      // znodes whose ACL has changed, and hides them from the client
	kept       []restoreStep // znodes that may differ, and stay as they are
}

// Why a restore leaves a znode alone.
const (
	keptWritten    = "written"
	keptUnreadable = "unreadable"
	keptEphemeral  = "ephemeral"
)

func (p *restorePlan) empty() bool {
	return len(p.write)+len(p.remove)+len(p.counters)+len(p.unfinished)+len(p.versions) == 0
}

// A sighting is what the servers say about a znode of the past.
type sighting struct {
	now     *entry // nil if it is missing
	differs bool   // its data, which is not kept
	denied  error  // if its data or its ACL cannot be read
	hidden  bool   // its data cannot be read
	hasStat bool
}

// look reads a znode as far as the client may.
func look(ctx context.Context, c *client.Client, was *entry) (sighting, error) {
	s := sighting{now: &entry{path: was.path, live: true}}
	data, stat, dataErr := c.Get(ctx, was.path)
	list, aclStat, aclErr := c.ACL(ctx, was.path)
	for _, err := range []error{dataErr, aclErr} {
		switch {
		case errors.Is(err, client.ErrNoNode):
			return sighting{}, nil
		case errors.Is(err, client.ErrNoAuth):
			s.denied = err
		case err != nil:
			return s, err
		}
	}
	if aclErr == nil {
		s.now.stat, s.hasStat, s.now.acl = aclStat, true, list
		if !sameACL(was.acl, list) && sameACL(auth.Mask(was.acl), list) {
			s.now.acl, s.denied = nil, fmt.Errorf("get the digests in the ACL of %s: %w", was.path, client.ErrNoAuth)
		}
	}
	if s.hidden = dataErr != nil; !s.hidden {
		s.now.stat, s.hasStat, s.differs = stat, true, string(data) != string(was.data)
	} else if s.now.acl != nil && !sameACL(was.acl, list) {
		s.differs = aclStat.Mzxid != was.stat.Mzxid // the new ACL hides the data
	}
	return s, nil
}

// survey looks for the znodes of the past on the servers, level by level. It asks by name, because a restored ACL may not
// permit to list children. The result has only the znodes that exist.
func survey(ctx context.Context, c *client.Client, list []*entry, seen *progress) (map[string]sighting, error) {
	found := make(map[string]sighting)
	kids := make(map[string][]*entry)
	for _, e := range list[1:] {
		kids[path.Dir(e.path)] = append(kids[path.Dir(e.path)], e)
	}
	for queue := list[:1:1]; len(queue) > 0; {
		n := 0
		for size := 0; n < min(len(queue), maxRequests) && size < maxLoadBytes; n++ {
			size += len(queue[n].data)
		}
		group, results := queue[:n], make([]sighting, n)
		limited, cancel := soon(ctx)
		err := parallel(n, func(i int) (err error) {
			results[i], err = look(limited, c, group[i])
			return err
		})
		if cancel(); err != nil {
			return nil, err
		}
		seen.add(n)
		queue = queue[n:]
		for i, s := range results {
			if s.now != nil {
				found[group[i].path] = s
				queue = append(queue, kids[group[i].path]...)
			}
		}
	}
	return found, nil
}

// plan compares the past with the servers.
func (r *restore) plan(ctx context.Context) (*restorePlan, error) {
	limited, cancel := soon(ctx)
	err := r.s.Client.Sync(limited, "/")
	if cancel(); err != nil {
		return nil, err
	}
	found, err := survey(ctx, r.s.Client, r.was.entries, newProgress(r.s.Err, "compared"))
	if err != nil {
		return nil, err
	}
	if !r.key.inUse() && r.was.leftToKey(found) && hasStoredKey() {
		if err := r.key.use(ctx); err != nil {
			return nil, err
		}
		return r.plan(ctx)
	}
	return r.planFor(ctx, found)
}

// planFor makes the plan for the znodes that exist.
func (r *restore) planFor(ctx context.Context, found map[string]sighting) (*restorePlan, error) {
	p := new(restorePlan)
	var counted []change // for the counters
	skip := ""           // a znode below which nothing is created
	for _, e := range r.was.entries {
		s := found[e.path]
		switch {
		case skip != "" && zpath.Inside(e.path, skip):
		case s.now == nil && r.made[e.path]: // an application has consumed it
			skip = e.path
		case s.now == nil && r.was.edits[e.path] != nil:
			return nil, fmt.Errorf("%s: %w; zkctl znode log -R shows how to undo its deletion first", e.path, client.ErrNoNode)
		case s.now == nil:
			p.write = append(p.write, change{path: e.path, to: e})
			counted = append(counted, p.write[len(p.write)-1])
		case r.was.edits[e.path] != nil:
			r.planEdit(p, e, s)
		case ephemeral(s.now.stat):
			skip = e.path
			p.keep(e.path, keptEphemeral)
		default:
			r.planExisting(p, e, s)
			if s.hasStat && e.counter > 0 {
				counted = append(counted, change{path: e.path, from: s.now, to: e})
			}
		}
	}
	if err := r.planNumbers(ctx, p, counted); err != nil {
		return nil, err
	}
	r.warnOf(p.repeated, "these znodes were created again and have counted from 0, so sequence numbers may have been given out twice already")
	r.warnOf(p.lowVersions, "only a leader of zkctl 0.4 or later can restore the high versions of these znodes")
	if r.undo == nil {
		if err := r.planNewer(ctx, p, found); err != nil {
			return nil, err
		}
	}
	p.findLocked()
	return p, nil
}

func (p *restorePlan) keep(node, reason string) {
	p.kept = append(p.kept, restoreStep{importStep{Path: node, Change: "keep"}, reason})
}

// planExisting decides on a znode that existed then and exists now.
func (r *restore) planExisting(p *restorePlan, was *entry, s sighting) {
	c := change{path: was.path, from: s.now, to: was, data: s.differs, acl: s.now.acl != nil && !sameACL(s.now.acl, was.acl)}
	if c.acl && was.acl != nil && isUnfinished(s.now, was) {
		p.unfinished = append(p.unfinished, c)
		if c.acl = false; !c.data {
			return
		}
	}
	if was.implied || !zpath.Inside(was.path, r.root) || r.made[was.path] { // a parent is only created
		return
	}
	if s.denied == nil && (r.force || !c.data) && c.writtenVersion() < was.version {
		p.versions = append(p.versions, c)
	}
	if s.now.acl == nil && r.was.aclChanged(was) {
		p.barred = append(p.barred, was.path)
	}
	r.planOverwrite(p, c, s)
}

// planOverwrite decides whether a znode gets its former data and ACL.
func (r *restore) planOverwrite(p *restorePlan, c change, s sighting) {
	was := c.to
	switch {
	case r.force && s.denied != nil && !c.acl:
		p.keep(was.path, keptUnreadable)
	case r.force && !c.none():
		p.overwrites++
		p.write = append(p.write, c)
	case !c.none():
		p.keep(was.path, keptWritten)
	case s.denied != nil:
		p.keep(was.path, keptUnreadable)
	default:
		p.same++
	}
}

// isTemporary reports whether an entry of an ACL looks like the one that [writer.firstACL] adds.
func isTemporary(a client.ACL) bool {
	return a.Perms&^(client.PermDelete|client.PermWrite) == client.PermCreate|client.PermAdmin
}

// isUnfinished reports whether a writer has created a znode again, and has not set its ACL yet.
func isUnfinished(now, was *entry) bool {
	return isClosed(now.acl) || now.stat.Aversion == 0 && now.stat.Czxid != was.stat.Czxid &&
		!slices.ContainsFunc(was.acl, func(a client.ACL) bool { return !slices.Contains(now.acl, a) }) &&
		!slices.ContainsFunc(now.acl, func(a client.ACL) bool { return !slices.Contains(was.acl, a) && !isTemporary(a) })
}

// planNewer finds the znodes that the past lacks.
func (r *restore) planNewer(ctx context.Context, p *restorePlan, found map[string]sighting) error {
	more := make(map[string]int32) // children that were not found
	for node, s := range found {
		if zpath.Inside(node, r.root) {
			more[node] += s.now.stat.NumChildren
			if node != r.root {
				more[path.Dir(node)]--
			}
		}
	}
	newer := false
	for _, n := range more {
		newer = newer || n > 0
	}
	if !newer {
		return nil
	}
	var extra []*entry
	var stay []string // with their parents
	listed := make(map[string]bool)
	for _, s := range p.kept {
		listed[s.Path] = true
	}
	err := walkWith(ctx, r.s.Client, r.root, -1, (*item).listOrDeny, func(z *znode) error {
		_, old := slices.BinarySearchFunc(r.was.entries, z.path, func(e *entry, p string) int { return compare(e.path, p) })
		switch {
		case r.isSystem(z.path):
		case ephemeral(z.stat):
			stay = append(stay, zpath.Within(r.root, z.path))
		case z.denied != nil:
			stay = append(stay, zpath.Within(r.root, z.path))
			if !listed[z.path] && (!old || more[z.path] > 0) {
				p.keep(z.path, keptUnreadable)
			}
		case !old:
			extra = append(extra, &entry{path: zpath.Within(r.root, z.path), stat: z.stat})
		}
		return nil
	})
	if r.prune {
		p.remove = deletions(r.root, extra, stay)
	}
	p.extra = len(extra) - len(p.remove)
	return err
}

// isSystem reports whether a znode belongs to the servers.
func (r *restore) isSystem(node string) bool {
	return strings.HasPrefix(r.s.Client.Chroot()+node+"/", "/zookeeper/")
}

// topOf returns the highest znode that a restore of root has to create or to finish: root or one of its parents.
func topOf(ctx context.Context, c *client.Client, root string) (string, error) {
	ctx, cancel := soon(ctx)
	defer cancel()
	if err := c.Sync(ctx, "/"); err != nil {
		return "", err
	}
	top := root
	for node := path.Dir(root); node != "/"; node = path.Dir(node) {
		list, stat, err := c.ACL(ctx, node)
		switch {
		case errors.Is(err, client.ErrNoNode), isClosed(list), errors.Is(err, client.ErrNoAuth) && hasStoredKey(),
			stat.Aversion == 0 && len(list) > 1 && slices.ContainsFunc(list, isTemporary):
			top = node
		case err != nil && !errors.Is(err, client.ErrNoAuth):
			return "", err
		}
	}
	return top, nil
}

// errStale means that somebody has changed a znode since the plan.
var errStale = errors.New("has changed since the plan was made")

// verify checks the znodes that the plan overwrites or deletes again. Their versions are the conditions of the writes, but
// a znode that was deleted and created while the question was open may have the same version.
func (p *restorePlan) verify(ctx context.Context, c *client.Client) error {
	changes := slices.DeleteFunc(slices.Concat(p.write, p.remove), func(c change) bool { return c.from == nil })
	return inGroups(ctx, changes, func(ctx context.Context, ch *change) error {
		stat, err := c.Stat(ctx, ch.path)
		if errors.Is(err, client.ErrNoAuth) { // the client may only change the ACL
			_, stat, err = c.ACL(ctx, ch.path)
		}
		if seen := ch.from.stat; errors.Is(err, client.ErrNoNode) || err == nil && (stat.Mzxid != seen.Mzxid || stat.Aversion != seen.Aversion) {
			return fmt.Errorf("%s %w", ch.path, errStale)
		}
		return err
	})
}
