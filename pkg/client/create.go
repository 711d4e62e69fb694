package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// Mode is how long a znode exists and how it is named. Modes are combined with |.
type Mode int

const (
	Persistent Mode = 0 // until it is deleted
	Ephemeral  Mode = 1 // until the session ends
	Sequential Mode = 2 // the server appends a number of ten digits that increases for each child
	Container  Mode = 4 // until its last child was deleted; needs servers of version 3.5.3 or newer
)

// A CreateOption changes how a znode is created: a [Mode], [TTL], [WithACL] or [Inherit].
type CreateOption interface{ apply(*newNode) }

type newNode struct {
	inheritance
	ttl time.Duration
	acl []ACL
}

// inheritance is what the choice of a new znode's ACL depends on. It has no slice, so that an [Op] is comparable.
type inheritance struct {
	mode   Mode
	hasACL bool  // acl is that of WithACL
	needs  int32 // see Inherit
}

func (m Mode) apply(n *newNode) { n.mode |= m }

type option func(*newNode)

func (o option) apply(n *newNode) { o(n) }

// TTL deletes the znode when it was not changed for a time and has no children. The servers need
// zookeeper.extendedTypesEnabled.
func TTL(d time.Duration) CreateOption { return option(func(n *newNode) { n.ttl = d }) }

// WithACL sets the ACL of the znode, instead of [WorldACL] or that of [Config.ACLs].
func WithACL(acl ...ACL) CreateOption {
	return option(func(n *newNode) { n.acl, n.hasACL = acl, true })
}

// Inherit gives the znode the ACL of its parent, as [Client.InheritACLs] does, unless [WithACL] or [Config.ACLs] gives it one. needs
// are the permissions that the client needs for the znode, at least one.
func Inherit(needs int32) CreateOption { return option(func(n *newNode) { n.needs = needs }) }

// A NewZnode is a znode that a request creates.
type NewZnode struct {
	Path   string // without the number of a sequential znode
	ACL    []ACL
	HasACL bool  // the ACL is that of [WithACL]
	Needs  int32 // the permissions that its creator needs, see [Inherit]

	sequential bool
}

// An ACLPolicy chooses the ACLs of new znodes. Its methods get the znodes of one request in their order, and may use the client.
type ACLPolicy interface {
	// Choose is called before the request, and may replace the ACLs. After an error, the request is not sent.
	Choose(ctx context.Context, c *Client, znodes []NewZnode) error
	// Created is called after the request has succeeded.
	Created(ctx context.Context, c *Client, znodes []NewZnode)
}

// ChooseACLs gives znodes the ACLs that they would get if one request created them.
func (c *Client) ChooseACLs(ctx context.Context, znodes []NewZnode) error {
	if c.cfg.ACLs != nil {
		return c.cfg.ACLs.Choose(ctx, c, znodes)
	}
	for i, z := range znodes {
		znodes[i].HasACL = z.HasACL || z.Needs == 0
	}
	return c.InheritACLs(ctx, znodes)
}

// chooseACLs applies the policy to the operations that create znodes. It returns the operations to send, and a function to
// call after their success.
func (c *Client) chooseACLs(ctx context.Context, ops []Op) ([]Op, func(), error) {
	var znodes []NewZnode
	var at []int
	for i, o := range ops {
		if req, ok := o.body.(*proto.CreateRequest); ok && (c.cfg.ACLs != nil || o.node.needs != 0) {
			if _, err := c.multiOp(o); err != nil {
				return ops, func() {}, nil // the request is refused before it is sent
			}
			z := NewZnode{Path: o.path, ACL: req.ACL, HasACL: o.node.hasACL, Needs: o.node.needs, sequential: o.node.mode&Sequential != 0}
			znodes, at = append(znodes, z), append(at, i)
		}
	}
	if len(znodes) == 0 {
		return ops, func() {}, nil
	}
	if err := c.ChooseACLs(ctx, znodes); err != nil {
		return nil, nil, err
	}
	ops = slices.Clone(ops)
	for n, i := range at {
		req := *ops[i].body.(*proto.CreateRequest)
		req.ACL, ops[i].body = znodes[n].ACL, &req
	}
	return ops, func() {
		if c.cfg.ACLs != nil {
			c.cfg.ACLs.Created(ctx, c, znodes)
		}
	}, nil
}

func newNodeOf(options []CreateOption) newNode {
	n := newNode{acl: proto.WorldAnyone()}
	for _, o := range options {
		o.apply(&n)
	}
	return n
}

// createRequest returns the operation and the body, except for the path.
func createRequest(data []byte, n newNode) (proto.Op, *proto.CreateRequest, error) {
	req := &proto.CreateRequest{Data: data, ACL: n.acl, TTL: n.ttl.Milliseconds()}
	switch {
	case n.ttl < 0 || n.ttl > 0 && n.ttl < time.Millisecond:
		return 0, nil, fmt.Errorf("%w: a TTL of %v", ErrBadArguments, n.ttl)
	case n.ttl > 0 && n.mode == Persistent:
		req.Flags = proto.ModePersistentTTL
		return proto.OpCreateTTL, req, nil
	case n.ttl > 0 && n.mode == Sequential:
		req.Flags = proto.ModePersistentSequentialTTL
		return proto.OpCreateTTL, req, nil
	case n.ttl > 0:
		return 0, nil, fmt.Errorf("%w: only persistent znodes have a TTL", ErrBadArguments)
	case n.mode == Container:
		req.Flags = proto.ModeContainer
		return proto.OpCreateContainer, req, nil
	case n.mode > Ephemeral|Sequential || n.mode < 0:
		return 0, nil, fmt.Errorf("%w: a container is neither ephemeral nor sequential", ErrBadArguments)
	}
	req.Flags = int32(n.mode) // the numbers of CreateMode.java
	return proto.OpCreate, req, nil
}

// Create creates a znode and returns its path, to which the server has appended a number if it is [Sequential].
func (c *Client) Create(ctx context.Context, path string, data []byte, options ...CreateOption) (string, error) {
	n := newNodeOf(options)
	op, req, err := createRequest(data, n)
	if err == nil {
		// The number is appended to the path, so a sequential znode may have no name of its own.
		check := path
		if req.Flags&proto.ModePersistentSequential != 0 {
			check += "0"
		}
		err = CheckPath(check)
	}
	if err != nil {
		return "", wrap("create", path, err)
	}
	ops, done, err := c.chooseACLs(ctx, []Op{{path: path, body: req, node: n.inheritance}})
	if e, ok := errors.AsType[*Error](err); ok && e.Op == "create" {
		return "", err
	} else if err != nil {
		return "", wrap("create", path, err)
	}
	req = ops[0].body.(*proto.CreateRequest)
	req.Path = c.full(path)
	r := newCall(op, 64+len(req.Path)+len(data))
	r.write = true
	r.frame = req.Append(r.frame, op)
	d, err := c.do(ctx, r)
	if err != nil {
		return "", wrap("create", path, err)
	}
	created := c.own(d.String())
	done()
	return created, wrap("create", path, d.Err())
}
