package pipeline

import (
	"cmp"
	"fmt"

	"github.com/zkctl/zkctl/internal/apache"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/quorum"
)

// oldLearners is a [quorum.Consensus] that can have learners of Apache ZooKeeper 3.4.
type oldLearners interface{ HasOldLearner() bool }

// oldestReader is the oldest release of Apache ZooKeeper that must be able to read the next transactions.
type oldestReader struct {
	version apache.Version
	learner bool     // it is that of a learner, and not of the configuration
	refused proto.Op // the first operation of this term that it does not have, or 0
	logged  bool
}

// findOldestReader adapts the preparer to the configuration, and to the learners that are connected now.
func (p *Pipeline) findOldestReader(prep *preparer) {
	r := &prep.oldest
	r.version, r.learner = p.compatibleWith, false
	if c, ok := p.consensus.(oldLearners); ok && !r.version.Before(5, 0) && c.HasOldLearner() {
		r.version, r.learner = apache.Version{Minor: 4, Patch: -1}, true
	}
	prep.maxTxn = cmp.Or(p.cfg.MaxTxn, 2*jute.DefaultMaxBuffer)
	if r.version.Before(5, 7) { // BinaryInputArchive.java, checkLength, before ZOOKEEPER-3496
		prep.maxTxn = min(prep.maxTxn, cmp.Or(p.cfg.MaxBuffer, jute.DefaultMaxBuffer)+1024)
	}
}

// has reports whether the release has an operation, and so can read its transaction.
func (r *oldestReader) has(op proto.Op) bool {
	switch op {
	case proto.OpCreate2, proto.OpReconfig:
		return !r.version.Before(5, 0)
	case proto.OpCreateContainer, proto.OpDeleteContainer:
		return !r.version.Before(5, 1)
	case proto.OpCreateTTL:
		return !r.version.Before(5, 3)
	}
	return true
}

// check refuses a write of a client as the release does. It cannot decode a multi with an operation that it does not have.
func (r *oldestReader) check(w *write) error {
	if !r.version.Before(5, 3) || w.Op == proto.OpDeleteContainer {
		return nil
	}
	if !r.has(w.Op) {
		return r.refuse(w.Op, proto.ErrUnimplemented)
	}
	for _, part := range w.ops {
		if !r.has(part.Op) {
			return r.refuse(part.Op, proto.ErrMarshalling)
		}
	}
	return nil
}

// checkForOldLeader returns the answer to a write that a learner must not pass on, or [proto.OK]. The leader may be of the old
// release, and then drops the learner with all its clients.
func (p *Pipeline) checkForOldLeader(req *request) proto.Code {
	r := oldestReader{version: p.compatibleWith}
	w := write{Request: quorum.Request{Op: req.Op, Body: req.body}}
	if req.Op == proto.OpMulti && r.version.Before(5, 3) {
		w.decode()
	}
	return codeOf(r.check(&w))
}

func (r *oldestReader) refuse(op proto.Op, code proto.Code) error {
	r.refused = cmp.Or(r.refused, op)
	return fmt.Errorf("%w: Apache ZooKeeper %s does not have %v", code, r.version, op)
}

// logIncompatible reports the first write of a term that was refused for an old release; the tree is not locked.
func (p *Pipeline) logIncompatible(prep *preparer) {
	r := &prep.oldest
	if r.refused == 0 || r.logged {
		return
	}
	r.logged = true
	until := "compatibleWith is removed from zoo.cfg, which zkctl migrate --finish does"
	if r.learner {
		until = "no server of that release follows this leader"
	}
	p.log.Warn("refusing operations that an old release of Apache ZooKeeper cannot read", "operation", r.refused.String(), "release", r.version.String(), "until", until)
}
