package trees

import (
	"context"
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/internal/past"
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
}

// readPast reads the earlier state from the hosts or the backup.
func (r *restore) readPast(ctx context.Context, a command.Args) (*former, error) {
	top, err := topOf(ctx, r.s.Client, r.root)
	if err != nil {
		return nil, err
	}
	t, err := r.s.TreeAt(ctx, a, top)
	if err != nil {
		return nil, err
	}
	switch z, ok := t.Get(r.s.Whole(r.root)); {
	case !ok:
		return nil, fmt.Errorf("%s: %w at %v; check the path and the point: zkctl znode log -R shows when it existed", r.root, client.ErrNoNode, t.Zxid)
	case z.Kind == tree.Ephemeral:
		return nil, fmt.Errorf("%s was ephemeral at %v; only its client can create it", r.root, t.Zxid)
	}
	f := &former{zxid: int64(t.Zxid)}
	reached, err := r.reachedCounters(ctx, a, t)
	if err != nil {
		return nil, err
	}
	for z := range t.All() {
		node := below(top, within(t.Path, z.Path))
		switch {
		case r.isSystem(node) || !inside(node, r.root) && !inside(r.root, node):
		case z.Kind == tree.Ephemeral:
			f.ephemerals++
		default:
			kids := slices.DeleteFunc(t.Children(z.Path), func(name string) bool {
				kid, _ := t.Get(childPath(z.Path, name))
				return kid.Kind == tree.Ephemeral
			})
			e := entryOf(node, z, kids, reached[z.Path])
			if r.counters == resetCounters {
				e.counter = 0
			}
			f.entries, f.ttls = append(f.entries, e), f.ttls || z.Kind == tree.TTL
		}
	}
	return f, nil
}

// entryOf converts a znode of the past. reached is the highest counter that it has had since, or 0.
func entryOf(node string, z past.Znode, kids []string, reached int32) *entry {
	e := &entry{path: node, data: z.Data, acl: z.ACL, kids: kids, stat: client.Stat{Stat: z.Stat}}
	if n := int64(max(z.Counter, reached)); n > int64(len(kids)) || slices.ContainsFunc(kids, isNumbered) {
		e.counter = n
	}
	if z.Kind == tree.Container {
		e.mode = client.Container
	}
	e.ttl = z.TTL
	return e
}

// reachedCounters returns the counters that znodes had when they were deleted after the state t. Clients may have got
// these numbers. A backup does not know them.
func (r *restore) reachedCounters(ctx context.Context, a command.Args, t *past.Tree) (map[string]int32, error) {
	reached := make(map[string]int32)
	if a.Has("backup") || r.counters == resetCounters {
		return reached, nil
	}
	_, err := past.Changes(ctx, r.s.History.Source(), t.Path, true, past.AtZxid(t.Zxid+1), past.Point{}, func(c past.Change) error {
		if c.Op == past.Delete && c.Old.Counter > reached[c.Path] {
			reached[c.Path] = c.Old.Counter
		}
		return nil
	})
	if err != nil && ctx.Err() == nil {
		fmt.Fprintf(r.s.Err, "warning: sequence numbers that were given out after %v may repeat, because the changes since then cannot be read: %v\n", t.Zxid, err)
		err = nil
	}
	return reached, err
}
