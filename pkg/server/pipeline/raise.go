package pipeline

import (
	"cmp"

	"github.com/zkctl/zkctl/internal/wire/raise"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// A raiser prepares the operations of one multi, which may include those of package raise.
type raiser struct {
	*preparer
	w        *write
	counters map[string]int32 // that were asked for, by the path in the tree
}

// part prepares the operation with an index.
func (r *raiser) part(i int, t *txn.Txn) (txn.Body, error) {
	op := r.w.ops[i]
	switch req := op.Body.(type) {
	case *proto.SetDataRequest:
		if node, ok := raise.ParseVersion(req.Path); ok {
			return r.raiseVersion(cmp.Or(node, "/"), req, t)
		}
	case *proto.CreateRequest:
		if node, n, ok := raise.ParseCounter(req.Path); ok {
			return r.raiseCounter(node, n, req, r.w.ops[i+1:], t)
		}
		if r.counters != nil {
			return r.createCounted(op.Op, req, t)
		}
	}
	return r.operation(op, r.w, t)
}

// raisable returns a znode whose numbers the client may raise. Unless it is new, that takes the permissions of all the operations.
func (r *raiser) raisable(node string, t *txn.Txn, like ...proto.Op) (*change, error) {
	if err := cmp.Or(r.checkSession(r.w), checkPath(node)); err != nil {
		return nil, err
	}
	n, err := r.changes.get(treePath(node))
	if err != nil || n.stored.Czxid == t.Zxid {
		return n, err
	}
	for _, op := range like {
		if _, err := r.authorized(op, node, r.w); err != nil {
			return nil, err
		}
	}
	return n, nil
}

func (r *raiser) raiseVersion(node string, req *proto.SetDataRequest, t *txn.Txn) (txn.Body, error) {
	if req.Version < 0 {
		return nil, proto.ErrBadArguments
	}
	n, err := r.raisable(node, t, proto.OpSetACL, proto.OpSetData)
	if err == nil {
		err = r.checkData(node, req.Data, len(n.data), 0)
	}
	if err != nil {
		return nil, err
	}
	version := nextVersion(n.stored.Version)
	if version > 0 { // after an overflow, it has had all others
		version = max(version, req.Version)
	}
	return r.replaceData(n, node, req.Data, version, t), nil
}

// raiseCounter creates the step. Its deletion must follow, because only that sets pzxid if the counter stays.
func (r *raiser) raiseCounter(node string, counter int32, req *proto.CreateRequest, rest []proto.MultiOp, t *txn.Txn) (txn.Body, error) {
	step := *req
	step.Path = node + "/" + raise.Step
	if len(rest) == 0 || rest[0].Op != proto.OpDelete || req.Flags != proto.ModePersistent {
		return nil, proto.ErrBadArguments
	}
	if next, ok := rest[0].Body.(*proto.PathVersion); !ok || next.Path != step.Path {
		return nil, proto.ErrBadArguments
	}
	n, err := r.raisable(cmp.Or(node, "/"), t, proto.OpSetACL)
	if err != nil {
		return nil, err
	}
	if r.counters == nil {
		r.counters = make(map[string]int32)
	}
	r.counters[n.path] = counter
	return r.createCounted(t.Type, &step, t)
}

// createCounted is create for a child that a raised counter of its parent may include.
func (r *raiser) createCounted(op proto.Op, req *proto.CreateRequest, t *txn.Txn) (txn.Body, error) {
	parent, _ := parentOf(req.Path)
	counter, raised := r.counters[parent]
	before, missing := r.changes.get(parent)
	body, err := r.operation(proto.MultiOp{Op: op, Body: req}, r.w, t)
	created, ok := body.(*txn.Create)
	if !ok || !raised || missing != nil || created.Path != req.Path || before.stored.Cversion < 0 {
		return body, err // a sequential child always uses up its number
	}
	up, err := r.changes.get(parent)
	if err != nil {
		return nil, err
	}
	created.ParentCVersion = max(before.stored.Cversion, counter, up.children)
	r.changes.edit(t.Zxid, up, func(c *change) { c.stored.Cversion = created.ParentCVersion })
	return created, nil
}
