package past

import (
	"fmt"
	"slices"
	"time"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// A replay applies the stream of a host.
type replay struct {
	head  *header
	scope scope // of the stream
	tree  *tree.Tree

	at    *tree.Snapshot // the state at head.At, unless changes are wanted
	ahead int64          // the last operation after head.At that the snapshot had already

	shown   scope // of the changes
	emit    func([]Change) error
	pending []Change // of one transaction
}

func (p *replay) run(r *frameReader) (err error) {
	if p.tree, err = tree.Read(r.Reader, treeOptions()); err != nil {
		return err
	}
	for {
		kind, contents, err := r.next()
		if err != nil {
			return err
		}
		if kind == frameEnd {
			p.keep()
			return p.flush()
		}
		x, err := txn.Decode(slices.Clone(contents)) // the tree keeps its ACL
		if err != nil {
			return fmt.Errorf("the answer of the host is damaged: %w", err)
		}
		switch {
		case x.Zxid <= p.head.At.Zxid:
			p.apply(x)
		case p.head.Check || p.emit == nil:
			p.keep()
			if p.applied(x) {
				p.ahead = x.Zxid
			}
			p.apply(x)
		default:
			if err := p.change(x, kind == framePart); err != nil {
				return err
			}
		}
	}
}

// keep sets the state at the point.
func (p *replay) keep() {
	if p.at == nil {
		p.at = p.tree.Snapshot()
	}
}

func (p *replay) apply(x *txn.Txn) {
	code := p.tree.Apply(x).Code
	c, ok := x.Body.(*txn.Create)
	if !ok {
		return
	}
	h := x.Header
	if code == proto.ErrNodeExists { // in a fuzzy snapshot; a tree then counts only a plain create in the parent
		h.Type = proto.OpCreate
		p.tree.Apply(&txn.Txn{Header: h, Body: c})
	}
	if p.scope.relate(c.Path) == edge { // it only counts in its parent
		h.Type = proto.OpDelete
		p.tree.Apply(&txn.Txn{Header: h, Body: &txn.Delete{Path: c.Path}})
	}
}

// longestSnapshot is how long the writing of a snapshot is assumed to take at most.
const longestSnapshot = 10 * time.Minute

// clockSkew is how far the leader's clock is assumed to be ahead of the times of a host's files at most.
const clockSkew = 5 * time.Second

// applied reports whether the tree may have the effect of an operation already. The host has checked the zxids of all
// znodes, so only those are left that leave none.
func (p *replay) applied(x *txn.Txn) bool {
	gone := func(path string) bool {
		_, ok := p.tree.Get(path)
		return !ok && p.scope.relate(path) >= above
	}
	switch b := x.Body.(type) {
	case *txn.Delete:
		return gone(b.Path)
	case *txn.SetData: // the host leaves out the zxid of this znode
		n, ok := p.tree.Get(b.Path)
		return ok && b.Path == tree.ConfigPath && n.Stat().Mzxid >= x.Zxid
	case *txn.SetACL:
		n, ok := p.tree.Get(b.Path)
		return !ok || n.AVersion() != b.Version-1
	case *txn.CloseSession:
		return slices.ContainsFunc(b.Paths, gone) || mayHaveClosed(p.head.Written, x)
	}
	return false
}

// mayHaveClosed reports whether a transaction ends a session without a list of its znodes, as before release 3.6, and a
// snapshot may lack them already. Only the time of the file tells that.
func mayHaveClosed(written time.Time, x *txn.Txn) bool {
	c, ok := x.Body.(*txn.CloseSession)
	age := written.Sub(time.UnixMilli(x.Time))
	return ok && !c.HasPaths && age > -clockSkew && age < longestSnapshot
}

// change applies an operation and records what it changes.
func (p *replay) change(x *txn.Txn, inMulti bool) error {
	if len(p.pending) > 0 && int64(p.pending[0].Zxid) != x.Zxid {
		if err := p.flush(); err != nil {
			return err
		}
	}
	if x.Type == proto.OpError {
		p.pending = append(p.pending, Change{Time: time.UnixMilli(x.Time), Zxid: Zxid(x.Zxid), Session: Zxid(x.ClientID), Op: NotEmpty})
		return nil
	}
	op, paths := p.effect(x)
	first := len(p.pending)
	for _, path := range paths {
		if old := p.znode(path); p.shown.relate(path) == inside && (old != nil || op == Create) {
			p.pending = append(p.pending, Change{
				Time: time.UnixMilli(x.Time), Zxid: Zxid(x.Zxid), Session: Zxid(x.ClientID),
				Op: op, Type: x.Type, InMulti: inMulti, Path: path, Old: old,
			})
		}
	}
	p.apply(x)
	for i := range p.pending[first:] {
		c := &p.pending[first+i]
		c.New = p.znode(c.Path)
	}
	return nil
}

// effect returns what an operation does, and to which znodes.
func (p *replay) effect(x *txn.Txn) (Op, []string) {
	switch b := x.Body.(type) {
	case *txn.Create:
		return Create, []string{b.Path}
	case *txn.Delete:
		return Delete, []string{b.Path}
	case *txn.SetData:
		return SetData, []string{b.Path}
	case *txn.SetACL:
		return SetACL, []string{b.Path}
	case *txn.CloseSession:
		paths := append(p.tree.Ephemerals(x.ClientID), b.Paths...)
		slices.Sort(paths)
		return Delete, slices.Compact(paths)
	}
	return "", nil
}

func (p *replay) znode(path string) *Znode {
	n, ok := p.tree.Get(path)
	if !ok {
		return nil
	}
	z := znodeOf(path, n)
	return &z
}

// flush passes on the changes of a complete transaction.
func (p *replay) flush() error {
	changes := p.pending
	if p.pending = p.pending[:0]; len(changes) == 0 {
		return nil
	}
	return p.emit(changes)
}
