package pipeline

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/inplace"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// A hold keeps the connections of a term that has ended, for the next term. Meanwhile:
//
//   - Nothing is written to them. The tree may contain transactions that are never committed,
//     and a client must not take an answer as proof that its session is alive.
//   - Transactions are applied as usual. The events and answers that they cause wait in a
//     heldOutput. They are dropped with the connection if the tree is cut back or replaced.
//   - New requests wait in the connection's queue, and count as outstanding.
//
// A server that serves in a later epoch has applied all transactions of earlier epochs that
// will ever be committed. So a write without an outcome can then be submitted again.
type hold struct {
	from  *term
	began time.Time
	conns []*Conn
	of    int // the number of clients, including those that were closed at once

	restart  *inplace.State   // nil unless it began in the former program of this process
	numbered map[uint32]*Conn // until Start: by inplace.Session.Number
}

// A Release describes the end of a hold.
type Release struct {
	// Clients is the number of clients that were connected when the last term ended, and Kept
	// the number of those that are still connected.
	Clients, Kept int
	// Took is how long they have waited.
	Took time.Duration
	// Restart means that they have waited through a restart. Why then has the known reasons for closed connections.
	Restart bool
	Why     string
}

// holdConns holds the connections of a term that is about to end, and closes those that cannot
// be held. All committed transactions have been applied.
func (p *Pipeline) holdConns(cur *term) {
	h := &hold{from: cur, began: time.Now()}
	p.mu.Lock()
	var closing []*Conn
	all := p.conns.list()
	slices.SortFunc(all, func(a, b *Conn) int { return cmp.Compare(a.Session(), b.Session()) }) // so that a simulation can be repeated
	for _, c := range all {
		if c.SessionTimeout() > 0 {
			h.of++
		}
		if c.beginHold(cur) {
			h.conns = append(h.conns, c)
		} else {
			closing = append(closing, c)
		}
	}
	p.hold.Store(h)
	p.mu.Unlock()
	cur.end()
	for _, c := range closing {
		c.Close()
	}
	for _, c := range h.conns {
		if p.conns.hasEarlier(c.Session()) { // their transactions could be taken for those of c
			c.Close()
		}
	}
	p.m.Guards.ConnectionsHeld.Add(int64(len(h.conns)))
}

// beginHold holds the connection, and reports false if that is not possible; p.mu is locked.
func (c *Conn) beginHold(cur *term) bool {
	if c.SessionTimeout() == 0 || c.term.Load() != cur {
		return false
	}
	id := c.Session()
	if cur.leading() && errors.Is(cur.sessions.CheckOwner(id, c.p.cfg.Self), proto.ErrSessionMoved) {
		return false
	}
	now, limit := c.p.clock(), c.holdLimit(cur)
	left := min(c.p.holdTime(), limit-now)
	c.mu.Lock()
	defer c.mu.Unlock()
	if left <= 0 || c.closed.Load() {
		return false
	}
	out := &heldOutput{p: c.p, deadline: limit}
	end := func() { c.endLate(out) }
	out.timer = time.AfterFunc(left, func() {
		if fired := c.p.clock(); fired > now+left+lateTimer { // the election has stood still with this process
			time.AfterFunc(min(c.p.cfg.HoldTime, limit-fired), end)
		} else {
			end()
		}
	})
	c.held.Store(out)
	c.termless.Store(true)
	return true
}

// endLate closes the connection unless its hold has ended.
func (c *Conn) endLate(out *heldOutput) {
	if out.drop() {
		c.Close()
	}
}

// closeHeld ends a hold, if there is one, and closes its connections.
func (p *Pipeline) closeHeld(why string) {
	h := p.hold.Swap(nil)
	if h == nil || h.of == 0 {
		return
	}
	for _, c := range h.conns {
		c.Close()
	}
	if p.leaving.Load() { // the next program reports on them
		return
	}
	p.m.Guards.ConnectionsNotKept.Add(int64(h.of))
	p.log.Info("clients were not kept connected", "clients", h.of, "why", why)
	if h.restart != nil && p.cfg.Released != nil {
		p.cfg.Released(Release{Clients: h.of, Took: time.Since(h.began), Restart: true, Why: why})
	}
}

// release ends a hold, if there is one, and continues with its connections in a term that has
// begun.
func (p *Pipeline) release(next *term) {
	switch {
	case next.ReadOnly:
		p.closeHeld("no leader was found")
	case next.leading() && p.cfg.LeaderIdle:
		p.closeHeld("this server leads, and leaderServes=no")
	}
	h := p.hold.Swap(nil)
	if h == nil || h.of == 0 {
		return
	}
	r := Release{Clients: h.of, Restart: h.restart != nil}
	if r.Restart {
		r.Why = h.restart.Losses()
	}
	for _, c := range h.conns {
		if c.endHold(h.from, next) && c.enter(next) {
			r.Kept++
		} else {
			c.Close()
		}
	}
	r.Took = time.Since(h.began)
	p.m.Guards.ConnectionsKept.Add(int64(r.Kept))
	p.m.Guards.ConnectionsNotKept.Add(int64(r.Clients - r.Kept))
	p.log.Info("clients were kept connected", "kept", r.Kept, "of", r.Clients, "waited", r.Took)
	if p.cfg.Released != nil {
		p.cfg.Released(r)
	}
}

// endHold sends what was held, and answers the reads that precede all writes without an outcome.
// It reports false if the connection must be closed instead.
func (c *Conn) endHold(from, next *term) bool {
	c.p.mu.Lock()
	defer c.p.mu.Unlock()
	id := c.Session()
	_, global := c.p.tree.SessionTimeout(id)
	local := !global && from.local != nil && (from.local.Alive(id) || next.Epoch > from.Epoch && from.local.Upgrading(id))
	disowned := global && next.OwnersByLink && next.Epoch == from.Epoch // only a handshake may move the session
	if !global && !local || disowned || c.skipped.Load() {
		return false
	}
	c.mu.Lock()
	ok := !c.closed.Load() && c.outcomesKnown(from, next) && c.held.Load().flush(c.out)
	if ok {
		c.held.Store(nil)
		c.holdsWrites = true
		for i := range c.queue {
			c.queue[i].held = c.queue[i].open()
		}
	}
	c.mu.Unlock()
	if ok {
		if local {
			next.local.Add(id, int32(c.sessionTimeout.Load()), c.p.monotonic())
		}
		c.advance()
	}
	return ok
}

// outcomesKnown reports whether the writes and syncs that have no outcome will never get one
// unless they are submitted again; c.mu is locked.
func (c *Conn) outcomesKnown(from, next *term) bool {
	first := slices.IndexFunc(c.queue, func(req request) bool { return !req.held && req.open() })
	if first < 0 {
		return next.Epoch >= from.Epoch
	}
	overtaken := slices.ContainsFunc(c.queue[first:], func(req request) bool { return req.outcome != nil })
	return next.Epoch > from.Epoch && !overtaken
}

// enter moves the connection to the next term, and submits the writes and syncs that have no
// outcome. It reports false if the connection must be closed instead.
func (c *Conn) enter(next *term) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	unknown := func(req request) bool { return req.open() && c.p.checkForOldLeader(&req) != proto.OK }
	if c.closed.Load() || c.p.cfg.CompatibleWith != "" && !next.leading() && slices.ContainsFunc(c.queue, unknown) {
		return false
	}
	id := c.Session()
	local := func() bool { return next.local != nil && next.local.Known(id) }
	if !next.leading() && !local() {
		c.resumeLease(next)
	}
	for i := range c.queue {
		req := &c.queue[i]
		if req.answeredHere && !local() { // an earlier write has made the session global
			c.p.stats.queued(req, -1)
			req.answeredHere, req.held = false, true
			c.p.stats.queued(req, 1)
		}
		if req.open() && next.local != nil && c.upgrade(next, req) != nil {
			return false
		}
	}
	c.term.Store(next)
	c.termless.Store(false)
	c.submitHeld()
	return true
}

// answerLostSyncs completes the syncs that a client sent before the write that is applied next.
// Their answers were lost with the leader, and the reads between them and the write must not see
// it. p.mu is locked.
func (p *Pipeline) answerLostSyncs(t *txn.Txn) {
	c := p.conns.get(t.ClientID)
	if c == nil {
		return
	}
	c.mu.Lock()
	earlier := c.queue[:max(c.find(&outcome{xid: t.Cxid}), 0)]
	for i := range earlier {
		if req := &earlier[i]; req.Op == proto.OpSync && req.open() {
			req.outcome = &outcome{xid: req.Xid, sync: true}
		}
	}
	c.mu.Unlock()
	c.advance()
}
