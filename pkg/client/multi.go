package client

import (
	"context"
	"fmt"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// An Op is one operation of [Client.Multi] or [Client.MultiRead].
type Op struct {
	name, path string
	op         proto.Op
	body       any
	read       bool
	node       inheritance // of a create
	err        error
}

// CreateOp creates a znode, as [Client.Create].
func CreateOp(path string, data []byte, options ...CreateOption) Op {
	n := newNodeOf(options)
	op, req, err := createRequest(data, n)
	return Op{name: "create", path: path, op: op, body: req, node: n.inheritance, err: err}
}

// SetOp replaces the data of a znode, as [Client.Set].
func SetOp(path string, data []byte, version int32) Op {
	return Op{name: "set", path: path, op: proto.OpSetData, body: &proto.SetDataRequest{Data: data, Version: version}}
}

// DeleteOp deletes a znode, as [Client.Delete].
func DeleteOp(path string, version int32) Op {
	return Op{name: "delete", path: path, op: proto.OpDelete, body: &proto.PathVersion{Version: version}}
}

// CheckOp lets the whole transaction fail if a znode does not exist or has another version.
func CheckOp(path string, version int32) Op {
	return Op{name: "check", path: path, op: proto.OpCheck, body: &proto.PathVersion{Version: version}}
}

// GetOp reads a znode, for [Client.MultiRead].
func GetOp(path string) Op {
	return Op{name: "get", path: path, op: proto.OpGetData, body: new(proto.PathWatch), read: true}
}

// ChildrenOp lists the children of a znode, for [Client.MultiRead].
func ChildrenOp(path string) Op {
	return Op{name: "list", path: path, op: proto.OpGetChildren, body: new(proto.PathWatch), read: true}
}

// Result is the result of one operation.
type Result struct {
	Path     string   // of the created znode
	Stat     Stat     // after SetOp and GetOp, and after CreateOp for a container or with a TTL
	Data     []byte   // from GetOp
	Children []string // from ChildrenOp
	Err      error
}

// Multi makes all changes in one transaction, or none. If one operation fails, the error says which.
func (c *Client) Multi(ctx context.Context, ops ...Op) ([]Result, error) {
	ops, done, err := c.chooseACLs(ctx, ops)
	if err != nil {
		return nil, wrap("multi", "", err)
	}
	results, err := c.multi(ctx, proto.OpMulti, "multi", ops)
	if err != nil {
		return nil, err
	}
	for i, r := range results {
		// The operations before and after the failed one have the codes 0 and ErrRuntimeInconsistency.
		if r.Err != nil && r.Err != proto.ErrRuntimeInconsistency {
			return results, wrap(fmt.Sprintf("multi, operation %d of %d", i+1, len(ops)), "", wrap(ops[i].name, ops[i].path, r.Err))
		}
	}
	done()
	return results, nil
}

// MultiRead reads several znodes in one request. Each result has its own error. It needs servers of version 3.6 or newer.
func (c *Client) MultiRead(ctx context.Context, ops ...Op) ([]Result, error) {
	results, err := c.multi(ctx, proto.OpMultiRead, "multi-read", ops)
	if err != nil {
		return nil, err
	}
	for i := range results {
		results[i].Err = wrap(ops[i].name, ops[i].path, results[i].Err)
	}
	return results, nil
}

func (c *Client) multi(ctx context.Context, op proto.Op, name string, ops []Op) ([]Result, error) {
	if len(ops) == 0 {
		return nil, nil
	}
	r := newCall(op, 64*len(ops))
	r.write = op == proto.OpMulti
	list := make([]proto.MultiOp, len(ops))
	for i, o := range ops {
		var err error
		if list[i], err = c.multiOp(o); err == nil && o.read == r.write {
			err = fmt.Errorf("%w: reads and writes are separate requests", ErrBadArguments)
		}
		if err != nil {
			return nil, wrap(fmt.Sprintf("%s, operation %d of %d", name, i+1, len(ops)), "", wrap(o.name, o.path, err))
		}
	}
	r.frame = proto.AppendMulti(r.frame, list)
	d, err := c.do(ctx, r)
	if err != nil {
		return nil, wrap(name, "", err)
	}
	results := make([]Result, 0, len(ops))
	for range ops {
		results = append(results, c.decodeResult(d))
	}
	return results, wrap(name, "", d.Err())
}

// multiOp returns the operation with the path as the server knows it.
func (c *Client) multiOp(o Op) (proto.MultiOp, error) {
	check := o.path
	full := c.full(o.path)
	m := proto.MultiOp{Op: o.op}
	switch b := o.body.(type) {
	case *proto.CreateRequest:
		if o.err != nil {
			return m, o.err
		}
		if b.Flags&proto.ModePersistentSequential != 0 {
			check += "0"
		}
		req := *b
		req.Path, m.Body = full, &req
	case *proto.SetDataRequest:
		req := *b
		req.Path, m.Body = full, &req
	case *proto.PathVersion:
		m.Body = &proto.PathVersion{Path: full, Version: b.Version}
	case *proto.PathWatch:
		m.Body = &proto.PathWatch{Path: full}
	default:
		return m, fmt.Errorf("%w: an empty Op", ErrBadArguments)
	}
	return m, CheckPath(check)
}

func (c *Client) decodeResult(d *jute.Decoder) (r Result) {
	op := proto.Op(d.Int())
	d.Bool()
	d.Int()
	switch op {
	case proto.OpCreate:
		r.Path = c.own(d.String())
	case proto.OpCreate2:
		r.Path = c.own(d.String())
		r.Stat.Decode(d)
	case proto.OpSetData:
		r.Stat.Decode(d)
	case proto.OpGetData:
		r.Data = d.Buffer()
		r.Stat.Decode(d)
	case proto.OpGetChildren:
		r.Children = d.Strings()
	case proto.OpDelete, proto.OpCheck:
	case proto.OpError:
		r.Err = proto.Code(d.Int()).Err()
	default:
		d.Fail("a result of %v in a multi", op)
	}
	return r
}
