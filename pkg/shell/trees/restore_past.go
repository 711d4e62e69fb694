package trees

import (
	"context"
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/past"
	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

// former is the state that a restore brings back.
type former struct {
	zxid int64
	// entries are the subtree and those of its parents that may need a write, in the order of [compare]. Their paths are
	// those of the client.
	entries    []*entry
	ephemerals int // that were left out
	ttls       bool
	edits      map[string]*undoneEdit // the sets that are undone, by path
	later      *sequel                // nil if it is unknown
}

// aclChanged reports whether a znode whose ACL the client cannot read is known to have another one than it had.
func (f *former) aclChanged(was *entry) bool {
	if f.later == nil {
		return hasIdentity(was.acl, "world:anyone:a")
	}
	list, set := f.later.acls[was.path]
	return set && !sameACL(list, was.acl)
}

// add adds a znode, after those that are before it in the order of [compare].
func (f *former) add(node string, z past.Znode, kids []string, mode counterMode) *entry {
	var reached int32
	if f.later != nil {
		reached = f.later.counters[node]
	}
	e := entryOf(node, z, kids, reached)
	if mode == resetCounters {
		e.counter = 0
	}
	f.entries, f.ttls = append(f.entries, e), f.ttls || z.Kind == tree.TTL
	return e
}

// readPast reads the earlier state from the hosts or the backup.
func (r *restore) readPast(ctx context.Context, a command.Args) (*former, error) {
	top, err := topOf(ctx, r.s.Client, r.root)
	if err != nil {
		return nil, err
	}
	if r.undo != nil {
		return r.readUndone(ctx, top)
	}
	t, err := r.s.TreeAt(ctx, a, top)
	if err != nil {
		return nil, err
	}
	f := &former{zxid: int64(t.Zxid)}
	if !a.Has("backup") {
		if f.later, err = r.sequelOf(ctx, t); err != nil {
			return nil, err
		}
	}
	switch z, ok := t.Get(r.s.Whole(r.root)); {
	case !ok:
		return nil, fmt.Errorf("%s: %w at %v; check the path and the point: zkctl znode log -R shows when it existed", r.root, client.ErrNoNode, t.Zxid)
	case z.Kind == tree.Ephemeral:
		return nil, fmt.Errorf("%s was ephemeral at %v; only its client can create it", r.root, t.Zxid)
	}
	for z := range t.All() {
		node := zpath.Below(top, zpath.Within(t.Path, z.Path))
		switch {
		case r.isSystem(node) || !zpath.Inside(node, r.root) && !zpath.Inside(r.root, node):
		case z.Kind == tree.Ephemeral:
			f.ephemerals++
		default:
			kids := slices.DeleteFunc(t.Children(z.Path), func(name string) bool {
				kid, _ := t.Get(zpath.Child(z.Path, name))
				return kid.Kind == tree.Ephemeral
			})
			f.add(node, z, kids, r.counters)
		}
	}
	return f, nil
}

// entryOf converts a znode of the past. reached is the highest counter that it has had since, or 0.
func entryOf(node string, z past.Znode, kids []string, reached int32) *entry {
	e := &entry{path: node, data: z.Data, acl: z.ACL, kids: kids, stat: client.Stat{Stat: z.Stat}, version: z.Stat.Version}
	if n := int64(max(z.Counter, reached)); n > int64(len(kids)) || slices.ContainsFunc(kids, isNumbered) {
		e.counter = n
	}
	if z.Kind == tree.Container {
		e.mode = client.Container
	}
	e.ttl = z.TTL
	return e
}

// A sequel is what has happened to a subtree after a point.
type sequel struct {
	counters map[string]int32        // the highest with which a znode was deleted; clients may have got these numbers
	acls     map[string][]client.ACL // the last that was set
	end      past.Zxid               // the last transaction
	keyed    bool                    // an ACL has named a restoreKey
	runs     runFinder               // at and below the root of the restore, also before the point
}

// readSequel reads the changes from since on, and passes those after a zxid to visit. After an error, the result has
// what was read.
func (r *restore) readSequel(ctx context.Context, top string, since past.Point, after past.Zxid, visit func(past.Change)) (*sequel, error) {
	q := &sequel{counters: make(map[string]int32), acls: make(map[string][]client.ACL)}
	hosts, err := r.s.Hosts()
	if err != nil {
		return q, err
	}
	read, err := past.KeptChanges(ctx, hosts, top, true, since, past.Point{}, func(c past.Change) error {
		if c.Path = r.s.Own(c.Path); c.Op == past.NotEmpty || zpath.Inside(c.Path, r.root) {
			q.runs.runOf(c)
		}
		switch {
		case c.Zxid <= after || c.Op == past.NotEmpty:
			return nil
		case c.Op == past.Delete && c.Old.Counter > q.counters[c.Path]:
			q.counters[c.Path] = c.Old.Counter
		case c.Op == past.SetACL:
			q.acls[c.Path] = c.New.ACL
		}
		q.keyed = q.keyed || c.New != nil && slices.ContainsFunc(c.New.ACL, isKey)
		visit(c)
		return nil
	})
	q.end = read.Until.Zxid
	if q.runs.finishAll(); err == nil && read.Short != nil && read.Since.Zxid > after {
		err = read.Short
	}
	return q, err
}

// sequelOf reads the sequel of a state. It warns if the state lacks what a delete had removed by then.
func (r *restore) sequelOf(ctx context.Context, t *past.Tree) (*sequel, error) {
	var since past.Point
	if !t.Time.IsZero() {
		since.Time = t.Time.Add(-retryPause)
	}
	q, err := r.readSequel(ctx, t.Path, since, t.Zxid, func(past.Change) {})
	if err != nil && ctx.Err() == nil {
		fmt.Fprintf(r.s.Err, "warning: sequence numbers that were given out after %v may repeat, because the changes since then cannot be read: %v\n", t.Zxid, err)
		err = nil
	}
	r.warnIfPartial(q, "this state lacks znodes that a delete had removed by then", func(d *deletion) bool {
		return d.spans[0].first <= t.Zxid && (t.Zxid <= d.spans[len(d.spans)-1].last || !t.Time.After(d.seen))
	})
	return q, err
}

// warnIfPartial names the command for the largest delete that the restore undoes only in part.
func (r *restore) warnIfPartial(q *sequel, what string, partial func(*deletion) bool) {
	list := q.runs.deletions()
	if i := slices.IndexFunc(list, partial); i >= 0 {
		d := list[i]
		fmt.Fprintf(r.s.Err, "warning: %s. To bring back all that it removed (%s):\n%s\n", what, humanize.Count(d.znodes, "znode"), undoLine(d.top, d.spans, r.s.History.Flags()))
	}
}
