package recipes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/client"
)

// semaphoreQueue is appended to the path of a semaphore. Whoever waits for a slot queues for the lock there.
const semaphoreQueue = "-__lock__"

// leaseName matches the znodes of those who have a slot.
var leaseName = regexp.MustCompile(`^[0-9a-f]{32}$`)

// Semaphore waits until this client has one of the slots at path. The number of slots is the data of path, and must be the
// same for all clients.
func Semaphore(ctx context.Context, c *client.Client, path string, slots int, o Options) (*Hold, error) {
	if slots < 1 {
		return nil, fmt.Errorf("%s: %w: %d slots", path, client.ErrBadArguments, slots)
	}
	if err := ensureSlots(ctx, c, path, slots); err != nil {
		return nil, err
	}
	q := &queuer{c: c, path: path + semaphoreQueue, id: newID(), recipe: leasing, data: o.Data}
	defer q.leave()
	if err := q.waitForSlots(ctx, path, slots, o.Try); err != nil {
		return nil, err
	}
	lease := zpath.Child(path, q.id)
	for {
		if err := awaitSlot(ctx, c, path, slots, o.Try); err != nil {
			return nil, err
		}
		other, err := q.takeSlot(ctx, lease)
		if err == nil && other != "" {
			if err = giveWay(ctx, c, other, []string{lease}, o.Try); err == nil {
				continue
			}
		}
		var h *Hold
		if err == nil {
			h, err = hold(ctx, c, []string{lease}, o)
		}
		if err != nil {
			dropLease(c, lease)
		}
		return h, err
	}
}

// awaitSlot waits until a slot is free.
func awaitSlot(ctx context.Context, c *client.Client, path string, slots int, try bool) error {
	for {
		children, _, w, err := c.ChildrenW(ctx, path)
		if err != nil {
			return err
		}
		full, err := isFull(ctx, c, path, children, slots)
		switch {
		case err != nil, !full:
		case try:
			err = ErrTaken
		default:
			select {
			case <-w.Events():
				err = c.Err()
			case <-ctx.Done():
				err = context.Cause(ctx)
			}
		}
		w.Close()
		if err != nil || !full {
			return err
		}
	}
}

// isFull reports whether sessions have all slots.
func isFull(ctx context.Context, c *client.Client, path string, children []string, slots int) (bool, error) {
	leases := lists.Filter(children, leaseName.MatchString)
	if len(leases) < slots {
		return false, nil
	}
	owners, err := ownersOf(ctx, c, lists.Map(leases, func(name string) string { return zpath.Child(path, name) }))
	return len(lists.Filter(owners, func(owner int64) bool { return owner != 0 })) >= slots, err
}

// takeSlot creates a lease, and returns a [stranger] beside it. It looks afterwards, so that it sees one that came at the same time.
func (q *queuer) takeSlot(ctx context.Context, lease string) (other string, err error) {
	// If somebody has deleted the request for the lock, another client may use the free slot.
	ops := []client.Op{client.CheckOp(q.nodes[0], client.AnyVersion), client.CreateOp(lease, q.data, client.Ephemeral, asEntry)}
	_, err = q.c.Multi(ctx, ops...)
	for lostAnswer(ctx, err) {
		_, err = q.c.Multi(ctx, ops...)
	}
	if err != nil && !errors.Is(err, client.ErrNodeExists) { // it exists if the answer to the first attempt was lost
		return "", err
	}
	children, _, err := q.c.Children(ctx, zpath.Parent(lease))
	if err != nil {
		return "", err
	}
	return stranger(ctx, q.c, zpath.Parent(lease), children, leaseName)
}

// dropLease removes a lease that may exist.
func dropLease(c *client.Client, lease string) {
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	_ = remove(ctx, c, []string{lease}) // else it ends with the session
}

// ensureSlots creates the znode of a semaphore, or compares its number of slots.
func ensureSlots(ctx context.Context, c *client.Client, path string, slots int) error {
	data, _, err := c.Get(ctx, path)
	for errors.Is(err, client.ErrNoNode) {
		if parent := zpath.Parent(path); parent != "/" {
			if err := ensure(ctx, c, parent); err != nil {
				return err
			}
		}
		if _, err := c.Create(ctx, path, []byte(strconv.Itoa(slots)), asList); err != nil && !errors.Is(err, client.ErrNodeExists) && !lostAnswer(ctx, err) {
			return err
		}
		data, _, err = c.Get(ctx, path)
	}
	if err != nil {
		return err
	}
	if n, err := strconv.Atoi(string(data)); err == nil && n != slots { // kazoo ignores other data, too
		return fmt.Errorf("%s has %d slots, not %d: ask for as many, or delete the znode while nobody uses it", path, n, slots)
	}
	return nil
}

// waitForSlots waits for the lock that protects the free slots. With try, it does so only while there are free slots.
func (q *queuer) waitForSlots(ctx context.Context, path string, slots int, try bool) error {
	for {
		err := q.wait(ctx, try)
		if !errors.Is(err, ErrTaken) || errors.Is(err, errStranger) {
			return err
		}
		children, _, err := q.c.Children(ctx, path)
		if err != nil {
			return err
		}
		if full, err := isFull(ctx, q.c, path, children, slots); err != nil || full {
			return cmp.Or(err, ErrTaken)
		}
		if other, err := stranger(ctx, q.c, path, children, leaseName); err != nil || other != "" {
			return cmp.Or(err, errStranger)
		}
		select { // the owner of the lock is about to take a slot
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
