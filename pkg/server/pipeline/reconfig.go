package pipeline

import (
	"errors"
	"fmt"
	"time"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// A reconfigPlan is the result of a reconfig request, before its transaction is made. The
// order must then check that a quorum of the new members is available, which it cannot do
// while the tree is locked.
type reconfigPlan struct {
	text string // the new content of /zookeeper/config
	err  error
}

// prepareReconfig turns a reconfig request into a transaction and proposes it. The version
// of the new configuration is the zxid of this transaction, and is known in advance, as no
// other proposal can come in between.
//
// Source: PrepRequestProcessor.java (pRequest2Txn, case reconfig).
func (p *Pipeline) prepareReconfig(cur *leaderTerm, it *prepItem) {
	w := &it.write
	p.startBatch(cur.prep, nil)
	plan := p.planReconfig(cur.prep, w)
	cur.prep.changes.release()
	if plan.err == nil {
		plan.err = reconfigCode(p.consensus.CheckReconfig(cur.epoch, plan.text))
	}
	w.plan = &plan
	t := cur.prep.prepare(w)
	cur.prep.changes.release()
	if t == nil {
		p.refuseUnreadable(cur, it)
		return
	}
	p.logIncompatible(cur.prep)
	if plan.err != nil {
		p.log.Info("reconfiguration refused", "session", sessionText(w.Session), "err", plan.err)
	}
	p.consensus.Propose(cur.epoch, []zab.Proposal{{Zxid: zab.Zxid(t.Zxid), Data: t.Append(nil)}})
}

// planReconfig makes the new configuration. The checks have the same order as Apache's.
func (p *Pipeline) planReconfig(prep *preparer, w *write) reconfigPlan {
	fail := func(err error) reconfigPlan { return reconfigPlan{err: err} }
	var r proto.ReconfigRequest
	d := jute.NewDecoder(w.Body)
	r.Decode(d)
	switch {
	case d.Err() != nil:
		return fail(fmt.Errorf("%w: %w", errUnreadable, d.Err()))
	case p.cfg.Reconfigure == nil:
		return fail(proto.ErrReconfigDisabled)
	}
	if err := prep.checkSession(w); err != nil {
		return fail(err)
	}
	if p.cfg.Standalone {
		return fail(fmt.Errorf("%w: a standalone server has no ensemble", proto.ErrUnimplemented))
	}
	node, err := prep.changes.get(tree.ConfigPath)
	switch {
	case err != nil:
		return fail(err)
	case min(node.zxid, node.stored.Mzxid) > prep.changes.applied: // the first version of an ensemble comes from no proposal
		return fail(fmt.Errorf("%w: transaction 0x%x", proto.ErrReconfigInProgress, node.stored.Mzxid))
	}
	text, err := p.cfg.Reconfigure(string(node.data), r, prep.next)
	return reconfigPlan{text: text, err: err}
}

// reconfigCode adds the code for the client to an error of the consensus.
func reconfigCode(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, zab.ErrNoQuorum):
		return fmt.Errorf("%w: %w", proto.ErrNewConfigNoQuorum, err)
	case errors.Is(err, zab.ErrReconfig):
		return fmt.Errorf("%w: %w", proto.ErrReconfigInProgress, err)
	}
	return fmt.Errorf("%w: %w", proto.ErrSystem, err)
}

// reconfig makes the transaction for a plan.
func (p *preparer) reconfig(w *write, t *txn.Txn) (txn.Body, error) {
	if w.plan.err != nil {
		return nil, w.plan.err
	}
	node, err := p.authorized(proto.OpReconfig, "", w)
	if err != nil {
		return nil, err
	}
	p.changes.edit(t.Zxid, node, func(c *change) {
		c.setData([]byte(w.plan.text))
		c.stored.Version = -1
		c.stored.Mzxid, c.stored.Mtime = t.Zxid, t.Time
	})
	return &txn.SetData{Path: tree.ConfigPath, Data: []byte(w.plan.text), Version: -1}, nil
}

// SetMembership writes the ensemble's configuration to /zookeeper/config, unless that
// already has a newer one. This is not a transaction: each server does it itself
// (DataTree.java, initConfigInZKDatabase). While the tree is in use, that is left to the apply
// goroutine: the caller has to write the log.
func (p *Pipeline) SetMembership(text string, version int64) {
	p.membership.Store(&membership{text, version})
	if !p.mu.TryLock() {
		p.whenApplied(p.writeMembership)
		p.applying.Wake()
		return
	}
	defer p.mu.Unlock()
	p.writeMembership()
}

// A membership is the content of /zookeeper/config.
type membership struct {
	text    string
	version int64
}

// writeMembership must be called after the tree was replaced; p.mu is locked.
func (p *Pipeline) writeMembership() {
	m := p.membership.Load()
	if m == nil || m.text == "" {
		return
	}
	n, ok := p.tree.Get(tree.ConfigPath)
	if ok && (n.Mzxid() > m.version && p.cfg.Reconfigure != nil || string(n.SharedData()) == m.text) {
		return
	}
	p.tree.SetConfig([]byte(m.text), m.version, time.Now().UnixMilli())
}
