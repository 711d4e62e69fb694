package pipeline

import (
	"fmt"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// A createMode is the meaning of the flags of a create.
type createMode struct {
	ephemeral, sequential, container, ttl bool
}

// forOp returns the mode for the given operation. Only createContainer creates containers,
// whatever the flags are, and it creates nothing else (PrepRequestProcessor.java,
// pRequest2TxnCreate).
func (m createMode) forOp(op proto.Op) createMode {
	m.container = op == proto.OpCreateContainer
	m.ephemeral = m.ephemeral && !m.container
	return m
}

func parseMode(flags int32) (createMode, error) {
	switch flags {
	case proto.ModePersistent:
		return createMode{}, nil
	case proto.ModeEphemeral:
		return createMode{ephemeral: true}, nil
	case proto.ModePersistentSequential:
		return createMode{sequential: true}, nil
	case proto.ModeEphemeralSequential:
		return createMode{ephemeral: true, sequential: true}, nil
	case proto.ModeContainer:
		return createMode{container: true}, nil
	case proto.ModePersistentTTL:
		return createMode{ttl: true}, nil
	case proto.ModePersistentSequentialTTL:
		return createMode{ttl: true, sequential: true}, nil
	}
	return createMode{}, fmt.Errorf("%w: create flags %d", proto.ErrBadArguments, flags)
}

// checkTTL checks the time to live for the mode. TTL znodes need extendedTypesEnabled. With
// another mode, createTTL is valid if the TTL is negative (EphemeralType.java,
// validateTTL).
func (p *preparer) checkTTL(m createMode, op proto.Op, ttl int64) error {
	if !m.ttl {
		if op == proto.OpCreateTTL && ttl >= 0 {
			return fmt.Errorf("%w: a TTL for a znode without TTL", proto.ErrBadArguments)
		}
		return nil
	}
	if !p.kinds.ExtendedTypes {
		return proto.ErrUnimplemented
	}
	if op != proto.OpCreateTTL || ttl <= 0 || ttl > tree.MaxTTL {
		return fmt.Errorf("%w: TTL %d ms is outside 1..%d", proto.ErrBadArguments, ttl, int64(tree.MaxTTL))
	}
	return nil
}

// validateCreate is validate for a create.
func (p *preparer) validateCreate(op proto.Op, r *proto.CreateRequest, w *write) ([]proto.ACL, error) {
	m, err := parseMode(r.Flags)
	if err != nil {
		return nil, err
	}
	if err := p.checkTTL(m, op, r.TTL); err != nil {
		return nil, err
	}
	if err := p.checkCreator(m, w); err != nil {
		return nil, err
	}
	if _, ok := parentOf(r.Path); !ok || hasNUL(r.Path) {
		return nil, fmt.Errorf("%w: path %q", proto.ErrBadArguments, r.Path)
	}
	return p.auth.Fix(r.ACL, w.Auth)
}

// create creates a child of up.
func (p *preparer) create(up *change, op proto.Op, r *proto.CreateRequest, acl []proto.ACL, w *write, t *txn.Txn) (txn.Body, error) {
	m, _ := parseMode(r.Flags) // validateCreate has checked them
	m = m.forOp(op)
	path := r.Path
	if m.sequential {
		path = fmt.Sprintf("%s%010d", path, up.stored.Cversion)
	}
	if err := p.checkNewPath(path, up); err != nil {
		return nil, err
	}
	if err := p.checkData(path, r.Data, 0, 1); err != nil {
		return nil, err
	}
	return p.add(up, path, acl, r, m, t, w.Session), nil
}

func (p *preparer) checkNewPath(path string, up *change) error {
	if err := checkPath(path); err != nil {
		return err
	}
	if _, err := p.changes.get(treePath(path)); err == nil {
		return proto.ErrNodeExists
	}
	if p.kinds.KindOf(up.owner()) == tree.Ephemeral {
		return proto.ErrNoChildrenEphemeral
	}
	return nil
}

// add records the new znode and returns its transaction.
func (p *preparer) add(up *change, path string, acl []proto.ACL, r *proto.CreateRequest, m createMode, t *txn.Txn, session int64) txn.Body {
	cversion := up.stored.Cversion + 1
	p.changes.edit(t.Zxid, up, func(c *change) {
		c.children++
		if cversion > c.stored.Cversion { // it does not after an overflow: the tree keeps the greatest version
			c.stored.Cversion, c.stored.Pzxid = cversion, t.Zxid
		}
	})
	var owner int64
	switch {
	case m.ephemeral:
		owner = session
	case m.container:
		owner = tree.ContainerOwner
	case m.ttl:
		owner, _ = tree.TTLOwner(r.TTL) // checkTTL has checked the range
	}
	created := p.changes.newChange()
	*created = change{path: path, data: r.Data, acl: acl, stored: tree.Persisted{
		Czxid: t.Zxid, Mzxid: t.Zxid, Pzxid: t.Zxid, Ctime: t.Time, Mtime: t.Time, Owner: owner,
	}}
	p.changes.put(t.Zxid, nil, created)
	switch {
	case m.container:
		t.Type = proto.OpCreateContainer
	case m.ttl:
		t.Type = proto.OpCreateTTL
	case t.Type == proto.OpCreateContainer || t.Type == proto.OpCreateTTL:
		t.Type = proto.OpCreate2
	}
	body := &p.lastCreate
	if t != &p.last { // a part of a multi
		body = new(txn.Create)
	}
	*body = txn.Create{Path: path, Data: r.Data, ACL: acl, Ephemeral: m.ephemeral, ParentCVersion: cversion, TTL: r.TTL}
	return body
}
