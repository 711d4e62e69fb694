package pipeline

import (
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/pkg/server/internal/claim"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// A session has one owner: the server of its latest handshake. Only the leader's memory has that, so
// a server that resumes a session submits a claim, and answers the handshake when it has applied it.
//
//   - Every write of an earlier connection has been applied by then, or will be refused. It cannot be
//     taken for a new one with the same xid, although clients such as kazoo restart their xids.
//   - The former owner sees a transaction that it has not requested, and closes its connection. That
//     happens before it serves under another leader, which does not know the owners.
//
// A standalone server has nobody to tell, and waits for a sync instead.

// claimSession submits the claim of a handshake that the leader has confirmed.
func (c *Conn) claimSession() {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.handshake
	if h == nil || h.newSession || h.claim != 0 {
		return
	}
	h.claim = claim.Xid(int64(c.p.cfg.Self), c.p.claims.Add(1))
	r := quorum.Request{Session: c.Session(), Cxid: h.claim, Op: claim.Op, Body: claim.Body(), Auth: c.auth}
	if c.p.cfg.Standalone {
		r.Op = proto.OpSync
	}
	if err := c.submit(c.term.Load(), write{Request: r, ownClient: true}); err != nil {
		c.handshake = nil
		h.done <- err
	}
}

// claimed completes the handshake if o is the outcome of its claim, and reports whether it is.
func (c *Conn) claimed(o *outcome) bool {
	c.mu.Lock()
	own := c.handshake != nil && c.handshake.claim == o.xid
	c.mu.Unlock()
	if !own {
		return false
	}
	code := claim.Granted
	if !o.sync {
		code = resultCode(o.t, o.res)
	}
	if code == claim.Granted || code == proto.ErrSessionExpired {
		c.endResume(code == claim.Granted)
	} else if h := c.takeHandshake(false); h != nil {
		h.done <- fmt.Errorf("session %s was not resumed: %w", sessionText(c.Session()), code)
	}
	return true
}

// refusedAsMoved reports whether the leader has refused a write because its server does not own the session.
func refusedAsMoved(t *txn.Txn, res *treeResult) bool {
	moved := func(r treeResult) bool { return r.Type == proto.OpError && r.Code == proto.ErrSessionMoved }
	return resultCode(t, res) == proto.ErrSessionMoved || t.Type == proto.OpMulti && slices.ContainsFunc(res.Parts, moved)
}

// provesOwner reports whether a transaction shows that its request came from the owner of the session.
// Apache's leader does not check the owner of an empty multi, or of a request that it cannot read.
func provesOwner(t *txn.Txn, res *treeResult) bool {
	if t.Type == proto.OpMulti { // the owner is checked for each part
		return len(res.Parts) > 0 && followsOwnerCheck(res.Parts[0].Code)
	}
	code := resultCode(t, res)
	return followsOwnerCheck(code) || claim.Is(t.Cxid) && code == claim.Granted
}

func followsOwnerCheck(code proto.Code) bool {
	return code != proto.ErrSessionMoved && code != proto.ErrMarshalling && code != proto.ErrBadArguments &&
		code != proto.ErrUnimplemented && code != proto.ErrEphemeralOnLocal
}
