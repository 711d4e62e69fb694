package pipeline

import (
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// closeSession deletes the session's ephemerals, including those of outstanding proposals.
//
// A long list of them is left out of the transaction. Each server then deletes the ephemerals
// that its own tree has for the session, as all did before ZooKeeper 3.6. Several transactions
// would not do: after a change of the leader between them, the session could go on without
// some of its znodes.
func (p *preparer) closeSession(w *write, t *txn.Txn) (txn.Body, error) {
	p.sessions.SetClosing(w.Session)
	paths := p.changes.ephemerals(w.Session, p.kinds)
	p.removeAll(paths, t)
	size := txnRoom
	for _, path := range paths {
		size += 4 + len(path)
	}
	switch {
	case p.noPaths:
		return new(txn.CloseSession), nil
	case size > min(p.maxTxn/2, jute.DefaultMaxBuffer): // followers may have the default, whatever this server has
		return &txn.CloseSession{Omitted: true}, nil
	}
	return &txn.CloseSession{Paths: paths, HasPaths: true}, nil
}

// removeAll records the deletion of znodes without children. It changes each parent once.
func (p *preparer) removeAll(paths []string, t *txn.Txn) {
	var parents []string
	lost := make(map[string]int32)
	for _, path := range paths {
		n, err := p.changes.get(path)
		if err != nil {
			continue
		}
		p.changes.edit(t.Zxid, n, func(c *change) { c.deleted = true })
		parent, _ := parentOf(path)
		if lost[parent]++; lost[parent] == 1 {
			parents = append(parents, parent)
		}
	}
	for _, parent := range parents {
		p.removeChildren(parent, lost[parent], t)
	}
}

// ephemerals returns the future ephemerals of a session.
func (c *changes) ephemerals(session int64, kinds tree.Options) []string {
	paths := []string{}
	if kinds.KindOf(session) != tree.Ephemeral {
		return paths // for example 0, the owner of all persistent znodes
	}
	c.hold()
	for _, path := range c.tree.Ephemerals(session) {
		if _, changed := c.byPath[path]; !changed {
			paths = append(paths, path)
		}
	}
	for _, ch := range c.order {
		if !ch.deleted && ch.owner() == session && !ch.outdated {
			paths = append(paths, ch.path)
		}
	}
	return paths
}
