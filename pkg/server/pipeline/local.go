package pipeline

import (
	"errors"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/quorum"
)

// checkSession returns an error if the session may not write. With local sessions, an
// unknown session may be a local one of another server.
//
// Source: LeaderSessionTracker.java (checkSession).
func (p *preparer) checkSession(w *write) error {
	if p.local != nil {
		if known := p.sessions.Known(w.Session); p.local.Known(w.Session) {
			// During an upgrade, the session is in both tables.
			if err := p.local.CheckOwner(w.Session, w.from); err != nil || !known {
				return err
			}
		} else if !known && w.Session>>56 != int64(p.self) {
			return nil
		}
	}
	return p.sessions.CheckOwner(w.Session, w.from)
}

// moved reports whether a client's write comes from a server that no longer owns the session. This is
// checked first: the owner could take any other error for the answer to a write with the same xid.
func (p *preparer) moved(w *write) bool {
	fromClient := w.Op != proto.OpCreateSession && (w.ownClient || w.from != p.self)
	return fromClient && errors.Is(p.checkSession(w), proto.ErrSessionMoved)
}

// checkCreator returns an error if the session may not create such a znode. An ephemeral
// znode needs a global session (PrepRequestProcessor.java, validateCreateRequest).
func (p *preparer) checkCreator(m createMode, w *write) error {
	switch {
	case !m.ephemeral:
		return p.checkSession(w)
	case w.noEphemerals:
		return proto.ErrEphemeralOnLocal
	}
	return p.sessions.CheckOwner(w.Session, w.from)
}

// upgrade turns a local session into a global one before a request that creates an
// ephemeral znode. If upgrades are disabled, it marks the request instead, which then
// fails.
//
// Source: QuorumZooKeeperServer.java (checkUpgradeSession).
func (c *Conn) upgrade(cur *term, req *request) error {
	id := c.session.Load()
	if !cur.local.Known(id) || !createsEphemeral(req) {
		return nil
	}
	if !c.p.cfg.LocalUpgrade {
		req.noEphemerals = true
		return nil
	}
	timeout, ok := cur.local.Upgrade(id, func(timeout int32) {
		if cur.leading() {
			cur.sessions.Add(id, timeout, c.p.monotonic())
		}
	})
	if !ok {
		return nil
	}
	c.p.log.Info("upgrading a local session to a global one", "session", sessionText(id))
	return c.submit(cur, write{Request: quorum.Request{Session: id, Op: proto.OpCreateSession, Body: jute.AppendInt(nil, timeout)}})
}

// createsEphemeral reports whether a create or multi creates ephemeral znodes. It ignores
// malformed requests, which fail later.
func createsEphemeral(req *request) bool {
	var ops []proto.MultiOp
	d := jute.NewDecoder(req.body)
	switch req.Op {
	case proto.OpCreate, proto.OpCreate2:
		if op, err := decodeWrite(req.Op, d); err == nil {
			ops = append(ops, op)
		}
	case proto.OpMulti:
		ops, _ = decodeMulti(d)
	}
	for _, op := range ops {
		r, ok := op.Body.(*proto.CreateRequest)
		if !ok || op.Op != proto.OpCreate && op.Op != proto.OpCreate2 {
			continue
		}
		if m, err := parseMode(r.Flags); err == nil && m.ephemeral {
			return true
		}
	}
	return false
}
