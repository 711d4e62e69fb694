package recipes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/client"
)

// ErrTaken is returned with [Options].Try when another client holds the lock.
var ErrTaken = errors.New("the lock is taken")

// ErrNumbersUsedUp is wrapped when the znode of a lock has had 2^31 children. Further numbers are negative or repeat, so they
// cannot order the requests. Delete the znode while nobody uses it.
var ErrNumbersUsedUp = errors.New("its sequence numbers are used up")

// New znodes get the ACL of their parent. The client reads its entries, and also removes them from their list.
var (
	asEntry = client.Inherit(client.PermRead)
	asList  = client.Inherit(client.PermRead | client.PermDelete)
)

// Options describe a request for a lock.
type Options struct {
	// Data describes the holder, for those who list the queue. It is the data of the znodes.
	Data []byte
	// Try asks for the lock without waiting. The error is ErrTaken if it is not free.
	Try bool
	// Renewed is called when the servers have confirmed the session, with the time until which it exists at least, as
	// [Hold.Until]. It must return soon.
	Renewed func(until time.Time)
}

// Lock waits until this client alone holds the lock at path. It leaves the queue when ctx ends. Missing znodes in path are
// created.
func Lock(ctx context.Context, c *client.Client, path string, o Options) (*Hold, error) {
	return request(ctx, c, path, exclusive, o)
}

// SharedLock waits until no client holds the lock at path with [Lock], or asked for it before. Several clients can have a
// shared lock at the same time.
func SharedLock(ctx context.Context, c *client.Client, path string, o Options) (*Hold, error) {
	return request(ctx, c, path, shared, o)
}

// Lead waits until this client is the leader of the election at path. It is the leader until [Hold.Release], or until
// [Hold.Lost] is closed.
func Lead(ctx context.Context, c *client.Client, path string, o Options) (*Hold, error) {
	return request(ctx, c, path, election, o)
}

func request(ctx context.Context, c *client.Client, path string, r recipe, o Options) (*Hold, error) {
	q := &queuer{c: c, path: path, id: newID(), recipe: r, data: o.Data}
	if err := q.wait(ctx, o.Try); err != nil {
		q.leave()
		return nil, err
	}
	h, err := hold(ctx, c, q.nodes, o)
	if err != nil {
		q.leave()
		return nil, err
	}
	return h, nil
}

// queuer is a request in the queue of a lock.
type queuer struct {
	c    *client.Client
	path string
	id   string
	recipe
	data  []byte
	nodes []string // paths of its znodes
}

// wait joins the queue and returns when the request has reached its head.
func (q *queuer) wait(ctx context.Context, try bool) error {
	for {
		children, _, err := q.c.Children(ctx, q.path)
		if err != nil && !errors.Is(err, client.ErrNoNode) {
			return err
		}
		list := contenders(children)
		before, found := blocker(list, q.id, q.shared)
		own := q.own(children)
		var other string
		if before == "" || !found { // at the head of the queue, and before the request disturbs another recipe
			if other, err = stranger(ctx, q.c, q.path, children, contenderName); err != nil {
				return err
			}
		}
		switch {
		case other != "":
			err = giveWay(ctx, q.c, other, own, try)
		case !found:
			err = q.join(ctx)
		case slices.ContainsFunc(list, func(c contender) bool { return c.id == q.id && !c.ordered() }):
			return fmt.Errorf("%s: %w", q.path, ErrNumbersUsedUp)
		case len(own) != len(q.names): // somebody has deleted one, so some libraries would not wait for this request
			err = remove(ctx, q.c, own)
		case before == "":
			q.nodes = own
			return nil
		case try:
			return ErrTaken
		default:
			err = awaitDeletion(ctx, q.c, zpath.Child(q.path, before))
		}
		if err != nil {
			return err
		}
	}
}

// join creates the znodes of the request. If the answer is lost, the caller finds out by the id whether they exist.
func (q *queuer) join(ctx context.Context) error {
	ops := make([]client.Op, len(q.names))
	for i, name := range q.names {
		ops[i] = client.CreateOp(zpath.Child(q.path, prefix(q.id, name)), q.data, client.Ephemeral, client.Sequential, asEntry)
	}
	_, err := q.c.Multi(ctx, ops...)
	switch {
	case errors.Is(err, client.ErrNoNode):
		return ensure(ctx, q.c, q.path)
	case lostAnswer(ctx, err):
		// The new server must know what the old one has done.
		return q.c.Sync(ctx, q.path)
	}
	return err
}

// own returns the paths of the request's znodes.
func (q *queuer) own(children []string) []string {
	var out []string
	for _, c := range contenders(children) {
		if c.id == q.id {
			out = append(out, zpath.Child(q.path, c.name))
		}
	}
	return out
}

// leave removes the znodes of a request that did not get the lock. The session may be used for other things, so this goes on
// in the background until it is done or the session has ended.
func (q *queuer) leave() {
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	if q.tryLeave(ctx) == nil || q.c.Err() != nil {
		return
	}
	go func() {
		for q.c.Err() == nil && q.tryLeave(context.Background()) != nil {
			select {
			case <-q.c.Done():
			case <-time.After(time.Second):
			}
		}
	}()
}

func (q *queuer) tryLeave(ctx context.Context) error {
	if err := q.c.Sync(ctx, q.path); err != nil { // a create may be on its way
		return err
	}
	children, _, err := q.c.Children(ctx, q.path)
	if errors.Is(err, client.ErrNoNode) {
		return nil
	}
	if err != nil {
		return err
	}
	return remove(ctx, q.c, q.own(children))
}

// releaseTimeout is how long a request waits until its znodes are deleted.
const releaseTimeout = 2 * time.Second

// remove deletes znodes, all at once if possible. Those that do not exist are ignored.
func remove(ctx context.Context, c *client.Client, nodes []string) error {
	ops := lists.Map(nodes, func(n string) client.Op { return client.DeleteOp(n, client.AnyVersion) })
	_, err := c.Multi(ctx, ops...)
	for lostAnswer(ctx, err) {
		_, err = c.Multi(ctx, ops...)
	}
	if !errors.Is(err, client.ErrNoNode) {
		return err
	}
	for _, n := range nodes {
		err := c.Delete(ctx, n, client.AnyVersion)
		for lostAnswer(ctx, err) {
			err = c.Delete(ctx, n, client.AnyVersion)
		}
		if err != nil && !errors.Is(err, client.ErrNoNode) {
			return err
		}
	}
	return nil
}

// lostAnswer reports whether a write should be examined or repeated, because the connection was lost before its answer.
func lostAnswer(ctx context.Context, err error) bool {
	return err != nil && ctx.Err() == nil && errors.Is(err, client.ErrMaybeWritten) && errors.Is(err, client.ErrConnectionLost) &&
		!errors.Is(err, client.ErrTooLarge)
}

// awaitDeletion waits until a znode does not exist. It may return earlier.
func awaitDeletion(ctx context.Context, c *client.Client, path string) error {
	_, w, err := c.StatW(ctx, path)
	if w != nil {
		defer w.Close()
	}
	if errors.Is(err, client.ErrNoNode) {
		return nil
	}
	if err != nil {
		return err
	}
	select {
	case <-w.Events():
		return c.Err()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// ensure creates a znode and its parents if they do not exist. They stay, because kazoo does not create them twice.
func ensure(ctx context.Context, c *client.Client, path string) error {
	for {
		_, err := c.Create(ctx, path, nil, asList)
		switch {
		case err == nil, errors.Is(err, client.ErrNodeExists):
			return nil
		case errors.Is(err, client.ErrNoNode) && strings.LastIndexByte(path, '/') > 0:
			if err := ensure(ctx, c, path[:strings.LastIndexByte(path, '/')]); err != nil {
				return err
			}
		case errors.Is(err, client.ErrNoNode) && c.Chroot() != "":
			return fmt.Errorf("%w: the chroot %s does not exist; create it first", err, c.Chroot())
		case !lostAnswer(ctx, err):
			return err
		}
	}
}
