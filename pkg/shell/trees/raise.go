package trees

import (
	"context"
	"errors"
	"math"
	"path"
	"slices"

	"github.com/zkctl/zkctl/internal/wire/raise"
	"github.com/zkctl/zkctl/pkg/client"
)

// maxVersionSteps is the highest version that is restored by writing a znode so often, if the leader cannot raise it.
const maxVersionSteps = 2000

// inGroups calls f for the elements of a list, for many at the same time.
func inGroups[E shortfall | change | lock](ctx context.Context, list []E, f func(context.Context, *E) error) error {
	for group := range slices.Chunk(list, maxRequests) {
		limited, cancel := soon(ctx)
		err := parallel(len(group), func(i int) error { return f(limited, &group[i]) })
		if cancel(); err != nil {
			return err
		}
	}
	return nil
}

// tryOut sends a transaction that cannot succeed, and reports whether it fails for a reason.
func tryOut(ctx context.Context, c *client.Client, reason error, ops ...client.Op) (bool, error) {
	ctx, cancel := soon(ctx)
	defer cancel()
	for try := 1; ; try++ {
		results, err := c.Multi(ctx, ops...)
		if results != nil {
			return errors.Is(err, reason), nil
		}
		if !errors.Is(err, client.ErrMaybeWritten) || try == maxTries {
			return false, err
		}
	}
}

// findDirect reports whether the leader raises numbers, and marks the counters for which the client may ask it to.
func findDirect(ctx context.Context, c *client.Client, list []shortfall) (bool, error) {
	invalid := client.SetOp(raise.Version("/"), nil, math.MinInt32)
	if raises, err := tryOut(ctx, c, client.ErrBadArguments, invalid); !raises {
		return false, err
	}
	return true, inGroups(ctx, list, func(ctx context.Context, s *shortfall) (err error) {
		denied := false
		if s.exists {
			denied, err = tryOut(ctx, c, client.ErrNoAuth, append(raiseOps(nil, s.path, s.counter), invalid)...)
		}
		s.direct = !denied
		return err
	})
}

// raiseOps appends the operations that raise a counter at once.
func raiseOps(ops []client.Op, node string, counter int64) []client.Op {
	return appendStep(ops, node, raise.Counter(node, counter))
}

// raiseDirectly raises the counters that lack steps, as far as the leader does that.
func (w *writer) raiseDirectly(ctx context.Context, list []shortfall) error {
	if !w.raises {
		return nil
	}
	return inGroups(ctx, list, func(ctx context.Context, s *shortfall) error {
		if s.steps <= 0 {
			return nil
		}
		_, err := w.c.Multi(ctx, raiseOps(nil, s.path, s.counter)...)
		if err == nil {
			s.steps = 0
		} else if errors.Is(err, client.ErrNoAuth) && (!s.direct || s.steps <= maxSteps) {
			return nil // steps need fewer permissions
		}
		return err
	})
}

// include notes that the counter of a znode includes the children that the writer creates.
func (w *writer) include(node string, counter int64) {
	if w.included == nil {
		w.included = make(map[string]int64)
	}
	w.included[node] = counter
}

// createOps appends the operations that create a znode with its numbers. raised has the znodes whose counters the
// transaction has raised so far.
func (w *writer) createOps(ops []client.Op, c change, raised map[string]bool) []client.Op {
	raiseOnce := func(node string) {
		if counter := w.included[node]; counter > 0 && !raised[node] {
			ops, raised[node] = raiseOps(ops, node, counter), true
		}
	}
	raiseOnce(path.Dir(c.path))
	switch {
	case c.chosen != nil:
		return append(ops, client.CreateOp(c.path, c.to.data, client.WithACL(c.chosen...)))
	case c.to.acl == nil:
		return append(ops, client.CreateOp(c.path, c.to.data))
	}
	data := c.to.data
	if c.version > 0 {
		data = nil // the transaction may not have room for it twice
	}
	ops = append(ops, client.CreateOp(c.path, data, client.WithACL(w.firstACL(c)...), c.to.mode, client.TTL(c.to.ttl)))
	ops = versionOps(ops, c)
	if !c.to.awaitsChild() {
		raiseOnce(c.path)
	}
	return stepOps(ops, c.path, c.firstSteps)
}

// versionOps appends the operations that write the data of a znode, and give it the version of the change.
func versionOps(ops []client.Op, c change) []client.Op {
	switch {
	case c.version == 0:
		return ops
	case c.versionSteps == 0:
		return append(ops, client.SetOp(raise.Version(c.path), c.to.data, c.version))
	}
	for range c.versionSteps - 1 {
		ops = append(ops, client.SetOp(c.path, nil, client.AnyVersion))
	}
	return append(ops, client.SetOp(c.path, c.to.data, client.AnyVersion))
}

// awaitsChild reports whether the servers may delete a new znode between a step and its first child.
func (e *entry) awaitsChild() bool { return e.mode == client.Container && len(e.kids) > 0 }
