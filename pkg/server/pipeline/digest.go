package pipeline

import (
	"fmt"
	"time"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// A DigestMismatchError means that the tree does not have the digest that the leader's
// transaction contains. [Pipeline.Failed] returns it. The server then stops to serve
// clients and to apply transactions.
type DigestMismatchError struct {
	Zxid       int64 // of the first transaction after which the tree differed
	Type       proto.Op
	Have, Want uint64  // the digests of the tree and of the transaction
	Leader     zab.Sid // the leader that proposed the transaction; zab.None if unknown
	Leading    bool    // this server proposed it
}

// Error describes the difference.
func (e *DigestMismatchError) Error() string {
	expected := fmt.Sprintf("leader %d", int64(e.Leader))
	switch {
	case e.Leading:
		expected = "this server itself when it proposed the transaction"
	case e.Leader == zab.None:
		expected = "the leader at that time"
	}
	return fmt.Sprintf("after transaction 0x%x (%s) this server's tree differs from that of %s: its digest is 0x%x, not 0x%x", e.Zxid, e.Type, expected, e.Have, e.Want)
}

// trustCopyFor limits how long the digests of a leader are considered wrong after its tree
// was copied, if some of them have matched since. Only some digests of an Apache leader may
// be wrong, and the tree must not be copied again for each of them.
const trustCopyFor = time.Hour

// source describes the leader whose digests are compared. It belongs to the apply
// goroutine, except for installed, which changes only while nothing is applied.
type source struct {
	installed     zab.Sid   // the leader whose snapshot was installed; zab.None without one
	installedAt   time.Time // with a monotonic clock reading
	matched       zab.Sid   // the leader of the last digest that matched after that
	reportedEpoch int64     // the last epoch for which Config.OnWrongDigests was called
}

// checkDigest compares the tree with the digest in a transaction. It ignores a fuzzy tree:
// an Apache leader continues to change its tree while it sends it to a learner, so the
// snapshot may contain transactions that are applied here later. The leader commits all of
// these before NEWLEADER, so the tree matches its zxid when a term begins
// (LearnerHandler.java, DataTree.compareDigest).
func (p *Pipeline) checkDigest(t *txn.Txn) *DigestMismatchError {
	if t.Digest == nil || t.Digest.Version != txn.DigestVersion || !p.cfg.Digests || p.fuzzy {
		return nil
	}
	have, leader := p.tree.Digest(), zab.Sid(p.leader.Load())
	if have == t.Digest.Tree {
		p.source.matched = leader
		return nil
	}
	p.m.DigestMismatches.Inc()
	return &DigestMismatchError{Zxid: t.Zxid, Type: t.Type, Have: have, Want: t.Digest.Tree, Leader: leader, Leading: leader == p.cfg.Self}
}

// digestsAreWrong reports whether the digest is wrong, and not the tree: this server's tree
// differed before, and the current tree is a copy of this leader's tree.
func (p *Pipeline) digestsAreWrong(d *DigestMismatchError) bool {
	s := &p.source
	return p.cfg.CopiedFrom != nil && !d.Leading && s.installed == d.Leader &&
		(s.matched != d.Leader || time.Since(s.installedAt) < trustCopyFor)
}

// reportWrongDigests calls Config.OnWrongDigests, once in an epoch.
func (p *Pipeline) reportWrongDigests(d *DigestMismatchError) {
	epoch := zab.Zxid(d.Zxid).Epoch()
	if p.source.reportedEpoch == epoch {
		return
	}
	p.source.reportedEpoch = epoch
	if p.cfg.OnWrongDigests != nil {
		p.cfg.OnWrongDigests(d)
	}
}

// stopServing ends the service to clients for good.
func (p *Pipeline) stopServing(d *DigestMismatchError) {
	p.differs.Store(d)
	p.leaveTerm()
	p.closeHeld("the tree differs from that of the leader")
	p.log.Error("the server stops serving clients", "err", d)
	select {
	case p.failed <- d:
	default:
	}
}

// Differs returns the difference for which clients are not served any more, or nil.
func (p *Pipeline) DigestMismatch() *DigestMismatchError { return p.differs.Load() }

// checkConsistent returns an error if the tree differs and must not be copied.
func (p *Pipeline) checkConsistent() error {
	if d := p.differs.Load(); d != nil {
		return fmt.Errorf("no snapshot is made: %w", d)
	}
	return nil
}
