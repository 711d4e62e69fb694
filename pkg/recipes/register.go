package recipes

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/client"
)

// A Registration is an entry in a list of members, an ephemeral znode below Path.
type Registration struct {
	Path string // of the list; missing znodes are created
	Name string // of the znode
	Data []byte
	// Open opens a session. It is called again after each one that expires, and when it fails.
	Open func(context.Context) (*client.Client, error)
	// Changed is called with nil when the entry exists, and with the reason when it does not. It may be nil.
	Changed func(error)
}

// retryPause is the time between attempts to open a session or to create an entry.
const retryPause = time.Second

// ErrNameTaken is wrapped when another session has an entry with the same name. Keep waits until that session ends. It may be
// a former one of the same program.
var ErrNameTaken = errors.New("another session has an entry with this name")

// Keep keeps the entry until ctx ends, and then removes it. The entry comes back after its session expired or somebody has
// deleted it. Keep returns an error only if the entry could not be removed; it then ends with its session.
func (r Registration) Keep(ctx context.Context) error {
	for {
		c, err := r.Open(ctx)
		if err == nil {
			err = r.during(ctx, c)
			if ctx.Err() != nil {
				return c.Close()
			}
			_ = c.Close()
		}
		if ctx.Err() != nil {
			return nil
		}
		r.changed(err)
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(retryPause):
		}
	}
}

func (r Registration) changed(err error) {
	if r.Changed != nil {
		r.Changed(err)
	}
}

// during keeps the entry until the session or ctx ends, or a server refuses it.
func (r Registration) during(ctx context.Context, c *client.Client) error {
	node := zpath.Child(r.Path, r.Name)
	for {
		_, err := c.Create(ctx, node, r.Data, client.Ephemeral, asEntry)
		switch {
		case errors.Is(err, client.ErrNoNode):
			err = ensure(ctx, c, r.Path)
			if err == nil {
				continue
			}
		case lostAnswer(ctx, err), errors.Is(err, client.ErrNodeExists):
			err = nil // see whose it is
		}
		if err != nil {
			return err
		}
		if err := r.watch(ctx, c, node); err != nil {
			return err
		}
	}
}

// watch waits until a znode is gone.
func (r Registration) watch(ctx context.Context, c *client.Client, node string) error {
	for {
		stat, w, err := c.StatW(ctx, node)
		if w != nil {
			defer w.Close()
		}
		if errors.Is(err, client.ErrNoNode) {
			return nil
		}
		if err != nil {
			return err
		}
		if stat.EphemeralOwner == c.Session().ID {
			r.changed(nil)
		} else {
			r.changed(fmt.Errorf("%s: %w", node, ErrNameTaken))
		}
		select {
		case e, ok := <-w.Events():
			if !ok {
				return w.Err()
			}
			if e.Type == client.EventDeleted {
				r.changed(fmt.Errorf("%s: the znode was deleted", node))
				return nil
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
