package trees

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/client"
)

const (
	// maxRequests is the number of requests under way at once.
	maxRequests = 512
	// maxAhead is how many znodes after the next one to visit may be listed already.
	maxAhead = 8 * maxRequests
)

// A znode is what a server tells about one without its data.
type znode struct {
	path  string
	depth int  // below the tree's root
	last  bool // of its parent's children
	stat  client.Stat
	kids  []string // sorted; nil if the depth was limited, or without permission
	// denied is the error if the client may not list the children.
	denied error
	noStat bool // the client may not read the stat either
}

// An item is a znode that was not visited yet. Items are a list in the order of the visits.
type item struct {
	znode
	listed, gone bool
	next         *item
}

// walk visits the znodes at and below root: parents before children, and these in the order of their names. Znodes that are
// deleted meanwhile are left out. A depth of 1 includes only root and its children; a negative one is not limited.
func walk(ctx context.Context, c *client.Client, root string, depth int, visit func(*znode) error) error {
	return walkWith(ctx, c, root, depth, (*item).list, visit)
}

// walkReadable is [walk] for commands that only report. It goes on after a znode below root whose stat the client may not read.
func walkReadable(ctx context.Context, c *client.Client, root string, depth int, visit func(*znode) error) error {
	return walkWith(ctx, c, root, depth, (*item).listOrDeny, func(z *znode) error {
		if z.noStat && z.depth == 0 {
			return z.denied
		}
		return visit(z)
	})
}

// listOrDeny is like list, but a znode whose stat the client may not read is no error. It is denied, and has no stat.
func (it *item) listOrDeny(ctx context.Context, c *client.Client, depth int) error {
	err := it.list(ctx, c, depth)
	if errors.Is(err, client.ErrNoAuth) {
		it.denied, it.noStat, err = err, true, nil
	}
	return err
}

// walkWith is [walk] with a function that reads each znode.
func walkWith(ctx context.Context, c *client.Client, root string, depth int, list func(*item, context.Context, *client.Client, int) error, visit func(*znode) error) error {
	if depth < 0 {
		depth = math.MaxInt
	}
	head := &item{znode: znode{path: root, last: true}}
	for head != nil {
		batch := unlisted(head)
		group, cancel := whileArriving(ctx, c)
		err := parallel(len(batch), func(i int) error { return list(batch[i], group, c, depth) })
		cancel()
		if err != nil {
			return err
		}
		for _, it := range batch {
			it.expand()
		}
		for ; head != nil && head.listed; head = head.next {
			if head.gone {
				continue
			}
			if err := visit(&head.znode); err != nil {
				return err
			}
		}
	}
	return nil
}

// whileArriving is like [soon], but waits longer while a large answer arrives, such as a long list of children.
func whileArriving(ctx context.Context, c *client.Client) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for before := c.Progress(); ; {
			select {
			case <-ctx.Done():
				return
			case <-time.After(patience):
			}
			now := c.Progress()
			if now == before {
				cancel(errPatience)
			}
			before = now
		}
	}()
	return ctx, func() { cancel(nil) }
}

// unlisted returns the next items that are to be listed.
func unlisted(head *item) []*item {
	var batch []*item
	for n := 0; head != nil && n < maxAhead && len(batch) < maxRequests; head, n = head.next, n+1 {
		if !head.listed {
			batch = append(batch, head)
		}
	}
	return batch
}

// list reads the stat, and the children unless the znode is at the greatest depth.
func (it *item) list(ctx context.Context, c *client.Client, depth int) (err error) {
	it.listed = true
	if it.depth < depth {
		it.kids, it.stat, err = c.Children(ctx, it.path)
		slices.Sort(it.kids)
	}
	if it.depth >= depth || errors.Is(err, client.ErrNoAuth) {
		it.denied = err
		it.stat, err = c.Stat(ctx, it.path)
	}
	if it.depth > 0 && errors.Is(err, client.ErrNoNode) {
		it.gone, err = true, nil
	}
	return err
}

// expand inserts the children after their parent.
func (it *item) expand() {
	after := it
	for i, name := range it.kids {
		kid := &item{znode: znode{path: zpath.Child(it.path, name), depth: it.depth + 1, last: i == len(it.kids)-1}, next: after.next}
		after.next = kid
		after = kid
	}
}

// parallel calls f for 0 to n-1 at once, and returns the first error.
func parallel(n int, f func(i int) error) error {
	var group sync.WaitGroup
	errs := make([]error, n)
	for i := range n {
		group.Go(func() { errs[i] = f(i) })
	}
	group.Wait()
	return cmp.Or(errs...)
}
