package client

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// An InheritError says why a znode that the client may create cannot get the ACL of its parent. It wraps [ErrNoAuth].
type InheritError struct {
	Parent string // as the servers know it
	Reason string
}

// Error returns one line.
func (e *InheritError) Error() string {
	return fmt.Sprintf("a new znode gets the ACL of %s, but %s", e.Parent, e.Reason)
}

// Unwrap returns [ErrNoAuth].
func (e *InheritError) Unwrap() error { return ErrNoAuth }

// InheritACLs gives each znode without HasACL the ACL of its parent, which may come earlier in the list. Below a parent that
// permits everything to everyone, that is [WorldACL]. If the client would lack some of a znode's Needs, its logins get them in
// addition. Where neither is possible, the error is an [InheritError]. A parent that is missing is [ErrNoNode].
func (c *Client) InheritACLs(ctx context.Context, znodes []NewZnode) error {
	synced, parents := c.askParents(znodes)
	if synced != nil { // a server that refuses the client says so only in its first answer
		if _, err := c.await(ctx, synced); err != nil {
			return wrap("create", znodes[0].Path, err)
		}
	}
	h := heir{c: c, ids: c.logins()}
	known := make(map[string][]ACL)
	for i := range znodes {
		z := &znodes[i]
		full := c.full(z.Path)
		if parent := zpath.Parent(full); !z.HasACL {
			var err error
			if known[parent] == nil {
				known[parent], err = h.read(ctx, parent, parents[parent])
			}
			if err == nil {
				z.ACL, err = h.withNeeds(ctx, parent, known[parent], z.Needs)
			}
			if err != nil {
				return wrap("create", z.Path, c.firstObstacle(ctx, *z, err))
			}
		}
		if !z.sequential {
			known[full] = z.ACL
		}
	}
	return nil
}

// askParents asks for the ACLs of the parents that are not in the list, all in one round trip. synced is nil if there are none.
func (c *Client) askParents(znodes []NewZnode) (synced *call, calls map[string]*call) {
	send := func(op proto.Op, path string) *call {
		r := newCall(op, 4+len(path))
		r.frame = jute.AppendString(r.frame, path)
		c.start(r)
		return r
	}
	calls, listed := make(map[string]*call), make(map[string]bool)
	for _, z := range znodes {
		full := c.full(z.Path)
		if parent := zpath.Parent(full); !z.HasACL && !listed[parent] && calls[parent] == nil {
			if len(calls) == 0 {
				synced = send(proto.OpSync, parent) // another client may just have created or protected it, through another server
			}
			calls[parent] = send(proto.OpGetACL, parent)
		}
		listed[full] = listed[full] || !z.sequential
	}
	return synced, calls
}

// firstObstacle returns the servers' own reason against a new znode in place of an [InheritError], if they have one. It sends a
// transaction that cannot succeed.
func (c *Client) firstObstacle(ctx context.Context, z NewZnode, err error) error {
	if !errors.As(err, new(*InheritError)) {
		return err
	}
	mode := Persistent
	if z.sequential {
		mode = Sequential
	}
	results, _ := c.multi(ctx, proto.OpMulti, "multi", []Op{CreateOp(z.Path, nil, mode), CheckOp("/", 0), CheckOp("/", 1)})
	if len(results) > 0 && (errors.Is(results[0].Err, ErrNoAuth) || errors.Is(results[0].Err, ErrNodeExists)) {
		return results[0].Err
	}
	return err
}

// logins returns the users as whom the client has logged in, as [Client.WhoAmI] would.
func (c *Client) logins() (ids []ID) {
	if s := c.cfg.SASL; s != nil && s.Kerberos == nil && !s.Optional {
		ids = append(ids, ID{Scheme: "sasl", ID: s.User})
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, a := range c.auth {
		if a.Scheme == "digest" {
			user, _, _ := strings.Cut(string(a.Data), ":")
			ids = append(ids, ID{Scheme: "digest", ID: user})
		}
	}
	return ids
}

// An heir is a client that inherits ACLs.
type heir struct {
	c     *Client
	ids   []ID
	asked bool // ids include those that only the server knows
}

// read returns the ACL in the answer to a request, so that it can be given to another znode.
func (h *heir) read(ctx context.Context, parent string, r *call) ([]ACL, error) {
	d, err := h.c.await(ctx, r)
	if errors.Is(err, ErrNoAuth) {
		return nil, &InheritError{parent, "this client may not read that ACL"}
	} else if err != nil {
		return nil, err
	}
	list := proto.DecodeACLs(d)
	if err := d.Err(); err != nil {
		return nil, err
	}
	if len(list) == 0 || granted(list, nil) == PermAll {
		return WorldACL(), nil
	}
	var restored []ID
	for i, a := range list {
		user, hidden := strings.CutSuffix(a.ID.ID, ":x")
		if a.ID.Scheme != "digest" || !hidden {
			continue
		}
		// The servers know the client's own digest. An entry with the admin permission is not that one, or it would be shown.
		own := ID{Scheme: "digest", ID: user}
		if !slices.Contains(h.ids, own) || slices.Contains(restored, own) || a.Perms&PermAdmin != 0 {
			return nil, &InheritError{parent, "the servers hide the digest of " + user + " from a client without the admin permission"}
		}
		list[i].ID, restored = ID{Scheme: "auth"}, append(restored, own)
	}
	return list, nil
}

// withNeeds returns an ACL that permits the client what it needs.
func (h *heir) withNeeds(ctx context.Context, parent string, list []ACL, needs int32) ([]ACL, error) {
	// The client may create the znode, so one of the entries with that permission is for it.
	fallsShort := func(a ACL) bool { return a.Perms&PermCreate != 0 && needs&^a.Perms != 0 }
	if !slices.ContainsFunc(list, fallsShort) || needs&^granted(list, h.ids) == 0 {
		return list, nil
	}
	if !h.asked {
		ids, err := h.c.WhoAmI(ctx)
		if err != nil && !errors.Is(err, ErrUnimplemented) {
			return nil, err
		}
		h.ids, h.asked = append(h.ids, ids...), true
	}
	lacks := needs &^ granted(list, h.ids)
	switch {
	case lacks == 0:
		return list, nil
	case !slices.ContainsFunc(h.ids, func(id ID) bool { return id.Scheme != "ip" }):
		return nil, &InheritError{parent, "that would lock this client out of its own znode, as it has no login"}
	}
	return append(slices.Clone(list), ACL{Perms: lacks, ID: ID{Scheme: "auth"}}), nil
}

// granted returns the permissions that an ACL gives to a client with these identities.
func granted(list []ACL, ids []ID) (perms int32) {
	for _, a := range list {
		if a.ID.Scheme == "world" || slices.ContainsFunc(ids, func(id ID) bool { return matches(a.ID, id) }) {
			perms |= a.Perms
		}
	}
	if slices.ContainsFunc(ids, func(id ID) bool { return id.Scheme == "super" }) {
		return PermAll
	}
	return perms
}

// matches reports whether an entry of an ACL is for an identity, in which a digest is only the name of its user.
func matches(entry, id ID) bool {
	switch {
	case entry.Scheme == "auth":
		return id.Scheme != "ip"
	case entry.Scheme != id.Scheme:
		return false
	case id.Scheme == "digest":
		return strings.HasPrefix(entry.ID, id.ID+":")
	case id.Scheme == "ip":
		network, err1 := netip.ParsePrefix(entry.ID)
		address, err2 := netip.ParseAddr(id.ID)
		if err1 == nil && err2 == nil {
			return network.Contains(address)
		}
	}
	return entry.ID == id.ID
}
