package recipes

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"time"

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
		children, _, w, err := c.ChildrenW(ctx, path)
		if err != nil {
			return nil, err
		}
		if len(children) < slots {
			w.Close()
			break
		}
		if o.Try {
			w.Close()
			return nil, ErrTaken
		}
		select {
		case <-w.Events():
			err = c.Err()
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
		w.Close()
		if err != nil {
			return nil, err
		}
	}
	for {
		// If somebody has deleted the request for the lock, another client may use the free slot.
		_, err := c.Multi(ctx, client.CheckOp(q.nodes[0], client.AnyVersion), client.CreateOp(lease, o.Data, client.Ephemeral, asEntry))
		if lostAnswer(ctx, err) {
			continue
		}
		if err != nil && !errors.Is(err, client.ErrNodeExists) { // it exists if the answer to the first attempt was lost
			dropLease(c, lease)
			return nil, err
		}
		h, err := hold(ctx, c, []string{lease}, o)
		if err != nil {
			dropLease(c, lease)
			return nil, err
		}
		return h, nil
	}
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
		if !errors.Is(err, ErrTaken) {
			return err
		}
		children, _, err := q.c.Children(ctx, path)
		if err != nil {
			return err
		}
		if len(children) >= slots {
			return ErrTaken
		}
		select { // the owner of the lock is about to take a slot
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
