package client

import (
	"context"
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

// A CreateOption changes how a znode is created: a [Mode], [TTL] or [WithACL].
type CreateOption interface{ apply(*newNode) }

type newNode struct {
	mode Mode
	ttl  time.Duration
	acl  []ACL

	hasACL bool // acl is that of WithACL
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

// A NewZnode is a znode that a request creates.
type NewZnode struct {
	Path   string // without the number of a sequential znode
	ACL    []ACL
	HasACL bool // the ACL is that of [WithACL]
}

// An ACLPolicy chooses the ACLs of new znodes. Its methods get the znodes of one request in their order, and may use the client.
type ACLPolicy interface {
	// Choose is called before the request, and may replace the ACLs. After an error, the request is not sent.
	Choose(ctx context.Context, c *Client, znodes []NewZnode) error
	// Created is called after the request has succeeded.
	Created(ctx context.Context, c *Client, znodes []NewZnode)
}

// chooseACLs applies the policy to the operations that create znodes. It returns the operations to send, and a function to
// call after their success.
func (c *Client) chooseACLs(ctx context.Context, ops []Op) ([]Op, func(), error) {
	var znodes []NewZnode
	var at []int
	for i, o := range ops {
		if req, ok := o.body.(*proto.CreateRequest); ok && o.err == nil && c.cfg.ACLs != nil {
			znodes, at = append(znodes, NewZnode{o.path, req.ACL, o.hasACL}), append(at, i)
		}
	}
	if len(znodes) == 0 {
		return ops, func() {}, nil
	}
	if err := c.cfg.ACLs.Choose(ctx, c, znodes); err != nil {
		return nil, nil, err
	}
	ops = slices.Clone(ops)
	for n, i := range at {
		req := *ops[i].body.(*proto.CreateRequest)
		req.ACL, ops[i].body = znodes[n].ACL, &req
	}
	return ops, func() { c.cfg.ACLs.Created(ctx, c, znodes) }, nil
}

// hasACL reports whether one of the options is [WithACL].
func hasACL(options []CreateOption) bool {
	var n newNode
	for _, o := range options {
		o.apply(&n)
	}
	return n.hasACL
}

// createRequest returns the operation and the body, except for the path.
func createRequest(data []byte, options []CreateOption) (proto.Op, *proto.CreateRequest, error) {
	n := newNode{acl: proto.WorldAnyone()}
	for _, o := range options {
		o.apply(&n)
	}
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
	op, req, err := createRequest(data, options)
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
	ops, done, err := c.chooseACLs(ctx, []Op{{path: path, body: req, hasACL: hasACL(options)}})
	if err != nil {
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
