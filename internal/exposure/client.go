package exposure

import (
	"context"
	"crypto/rand"
	"errors"
	"path"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/acl"
	"github.com/zkctl/zkctl/pkg/client"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// Knock asks the server at address as a stranger would. It only reads. A server that requires logins logs the refusals.
func Knock(ctx context.Context, ask fourletter.Client, address string, cfg client.Config) Door {
	cfg.Servers, cfg.Chroot, cfg.SASL, cfg.Auth = []string{address}, "", nil, nil
	door := Door{Plain: ask.TLS == nil}
	var err error
	if door.Anonymous, err = serves(ctx, cfg, ask.Timeout); err == nil && !door.Anonymous {
		cfg.Auth = []client.Auth{{Scheme: "digest", Data: []byte("zkctl-doctor:" + rand.Text())}}
		door.MadeUp, err = serves(ctx, cfg, ask.Timeout)
	}
	if err != nil {
		return Door{Err: err}
	}
	if text, err := ask.Ask(ctx, address, fourletter.Dump); err == nil {
		dump, _ := fourletter.ParseDump(text) // an answer in another format hides nothing
		door.Dump = dump.Hidden == 0
	}
	return door
}

// serves reports whether a server answers a request of a client.
func serves(ctx context.Context, cfg client.Config, timeout time.Duration) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	c, err := client.Open(ctx, cfg)
	if err == nil {
		defer func() { _ = c.Close() }() // the session would expire by itself
		_, err = c.Stat(ctx, "/")
	}
	switch {
	case err == nil, errors.Is(err, client.ErrNoAuth):
		return true, nil
	case errors.Is(err, client.ErrLoginRequired), errors.Is(err, client.ErrAuthFailed):
		return false, nil
	}
	return false, err
}

const (
	// maxZnodes and walkTime limit the walk, and maxChildren the answer that a server must build for it.
	maxZnodes   = 10_000
	maxChildren = 10_000
	walkTime    = 10 * time.Second

	changes = client.PermWrite | client.PermCreate | client.PermDelete | client.PermAdmin
)

// Walk reads the ACLs, from the top down. It does not descend into a subtree that everybody may change, except for the root.
func Walk(ctx context.Context, cfg client.Config, timeout time.Duration) Tree {
	cfg.Chroot = ""
	ctx, cancel := context.WithTimeout(ctx, timeout+walkTime)
	defer cancel()
	opening, opened := context.WithTimeout(ctx, timeout)
	defer opened()
	c, err := client.Open(opening, cfg)
	if err != nil {
		return Tree{Err: err}
	}
	defer func() { _ = c.Close() }() // the session would expire by itself
	var t Tree
	list, _, _ := c.ACL(ctx, "/zookeeper/config") // Apache ZooKeeper 3.4 does not have it
	t.Reconfig = acl.Everybody(list, client.PermWrite|client.PermAdmin)
	for queue := []pending{{path: "/"}}; len(queue) > 0; queue = queue[1:] {
		below, err := t.visit(ctx, c, queue[0])
		switch {
		case errors.Is(err, client.ErrNoAuth):
			t.Denied++
		case ctx.Err() != nil && t.Seen > 0:
			t.Cut = true
			return t
		case err != nil && !errors.Is(err, client.ErrNoNode):
			t.Err = err
			return t
		}
		if room := maxZnodes - t.Seen - len(queue); len(below) > room {
			below, t.Cut = below[:max(room, 0)], true
		}
		queue = append(queue, below...)
	}
	return t
}

// pending is a znode that the walk has yet to read.
type pending struct {
	path     string
	readable bool // a znode above it is listed as readable
}

// visit judges a znode, and returns the children to read.
func (t *Tree) visit(ctx context.Context, c *client.Client, z pending) ([]pending, error) {
	list, stat, err := c.ACL(ctx, z.path)
	if err != nil {
		return nil, err
	}
	t.Seen++
	switch {
	case acl.Everybody(list, changes):
		if t.Writable = append(t.Writable, z.path); z.path != "/" {
			return nil, nil
		}
	case acl.Everybody(list, client.PermRead) && !z.readable && z.path != "/":
		t.Readable, z.readable = append(t.Readable, z.path), true
	}
	if stat.NumChildren == 0 || stat.NumChildren > maxChildren {
		t.Cut = t.Cut || stat.NumChildren > 0
		return nil, nil
	}
	names, _, err := c.Children(ctx, z.path)
	var below []pending
	for _, name := range slices.Sorted(slices.Values(names)) {
		if child := path.Join(z.path, name); child != "/zookeeper" {
			below = append(below, pending{child, z.readable})
		}
	}
	return below, err
}
