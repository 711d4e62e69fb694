package securityscan

import (
	"context"
	"crypto/rand"
	"errors"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/acl"
	"github.com/zkctl/zkctl/pkg/client"
)

// Knock tries, as a stranger, the servers whose settings are not certain, and sets their Door. cfg has the addresses of the
// servers in their order. It only reads.
//
// A client that is refused cannot close its session, and doctor reports many expired sessions. So Knock ends with the first
// server that refuses it.
func Knock(ctx context.Context, servers []Server, cfg client.Config, timeout time.Duration) {
	for i, address := range cfg.Servers {
		s := &servers[i]
		if s.Host.Config != nil && !s.Host.Changed {
			continue
		}
		stranger := client.Config{Servers: []string{address}, Dial: cfg.Dial}
		var err error
		if s.Door.Anonymous, err = serves(ctx, stranger, timeout); err == nil && !s.Door.Anonymous {
			stranger.Auth = []client.Auth{{Scheme: "digest", Data: []byte("zkctl-doctor:" + rand.Text())}}
			s.Door.MadeUp, err = serves(ctx, stranger, timeout)
		}
		if err != nil {
			s.Door = Door{Err: err}
			continue
		}
		if s.Door.Tried = true; !s.Door.Anonymous {
			return
		}
	}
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

// Walk reads the ACLs, from the top down. Below a znode that everybody may change, except for the root, it only looks for digests.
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
	var open []pending // they come last, so that they do not use up the limits
	for queue := []pending{{path: "/"}}; len(queue)+len(open) > 0; queue = queue[1:] {
		if len(queue) == 0 {
			queue, open = open, nil
		}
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
		to := &queue
		if len(below) > 0 && below[0].writable && !queue[0].writable {
			to = &open
		}
		if room := maxZnodes - t.Seen - len(*to); len(below) > room {
			below, t.Cut = below[:max(room, 0)], true
		}
		*to = append(*to, below...)
	}
	return t
}

// isSystem reports whether a znode belongs to the servers themselves. Those are meant to be readable.
func isSystem(znode string) bool { return strings.HasPrefix(znode+"/", "/zookeeper/") }

// pending is a znode that the walk has yet to read.
type pending struct {
	path     string
	readable bool // a znode above it is listed as readable
	writable bool // likewise
}

// visit judges a znode, and returns the children to read.
func (t *Tree) visit(ctx context.Context, c *client.Client, z pending) ([]pending, error) {
	list, stat, err := c.ACL(ctx, z.path)
	if err != nil {
		return nil, err
	}
	if t.Seen++; stat.EphemeralOwner != 0 && !z.writable && acl.Everybody(list, client.PermAll) {
		t.Ephemeral = append(t.Ephemeral, z.path)
	}
	for _, e := range list {
		if user, hash, _ := strings.Cut(e.ID.ID, ":"); e.ID.Scheme == "digest" && hash != "x" { // x: the server hides it from this login
			both := slices.ContainsFunc(list, func(o client.ACL) bool { return o.ID.Scheme == "sasl" && o.ID.ID == user })
			t.Digests = append(t.Digests, DigestEntry{Path: z.path, User: user, ID: e.ID.ID, WithSASL: both})
		}
	}
	switch {
	case z.writable:
	case acl.Everybody(list, changes):
		t.Writable, z.writable = append(t.Writable, z.path), z.path != "/"
	case acl.Everybody(list, client.PermRead) && !z.readable && z.path != "/" && !isSystem(z.path):
		t.Readable, z.readable = append(t.Readable, z.path), true
	}
	if stat.NumChildren == 0 || stat.NumChildren > maxChildren {
		t.Cut = t.Cut || stat.NumChildren > 0
		return nil, nil
	}
	names, _, err := c.Children(ctx, z.path)
	var below []pending
	for _, name := range slices.Sorted(slices.Values(names)) {
		if child := path.Join(z.path, name); child != "/zookeeper/config" {
			below = append(below, pending{child, z.readable, z.writable})
		}
	}
	return below, err
}
