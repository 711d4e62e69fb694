package pipeline

import (
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/pkg/server/quorum"
)

// This file decides how long a connection may be held. Its client must learn of the trouble
// before the session can expire at a leader that this server does not hear. Such a leader is
//
//   - the old one, whose timer began no earlier than the last request that it is known to have
//     been told of, or
//   - a new one, whose timers began after the old one was last known to have a quorum.
//
// All times are on the pipeline's clock.

// contact has the latest times that were passed to [Pipeline.Contact]; 0 before that. The time of
// the quorum can be negative: the leader may have last counted it before this server started.
type contact struct{ touched, quorum atomic.Int64 }

// Contact notes what the consensus has proven. Without it, no connection is held. It is called
// from the goroutine that calls Term.
func (p *Pipeline) Contact(c quorum.Contact) {
	raise := func(known *atomic.Int64, t time.Time) {
		if at, was := int64(t.Sub(*p.start.Load())), known.Load(); !t.IsZero() && (was == 0 || at > was) {
			known.Store(at)
		}
	}
	raise(&p.contact.touched, c.Touched)
	raise(&p.contact.quorum, c.Quorum)
}

// A lease says since when the leader's timer for a session runs, at the earliest.
type lease struct {
	since    atomic.Int64
	pending  atomic.Int64 // a later touch; it counts when the leader has been told of it
	answered atomic.Int64 // when the client got its last answer
}

// begin starts the lease of a new connection, whose handshake will touch the session.
func (l *lease) begin(now time.Duration) {
	l.since.Store(int64(now))
	l.answered.Store(int64(now))
	l.restart(now)
}

// restart makes now the time of the pending touch.
func (l *lease) restart(now time.Duration) { l.pending.Store(int64(now)) }

// renewLease is called after the session was added to p.touched.
func (c *Conn) renewLease() {
	if pending := c.lease.pending.Load(); pending <= c.p.contact.touched.Load() {
		c.lease.since.Store(pending)
		c.lease.restart(c.p.clock())
	}
}

// resumeLease touches the session after a hold, as the handshake of a new connection would. The
// limit of the hold stays in force until the leader is known to have been told of that.
func (c *Conn) resumeLease(next *term) {
	p := c.p
	p.touched.Touch(c.Session(), int32(c.sessionTimeout.Load()))
	now := p.clock()
	c.lease.restart(now)
	time.AfterFunc(c.patienceEnd(c.lease.since.Load())-now, func() {
		if c.term.Load() == next && p.contact.touched.Load() < int64(now) {
			c.Close()
		}
	})
}

// patienceEnd returns when a client gives up on a server that has been silent since a time.
func (c *Conn) patienceEnd(since int64) time.Duration {
	return time.Duration(since) + c.SessionTimeout()*2/3
}

// holdLimit returns until when the connection may be held after a term. Clients give up on a
// silent server after two thirds of their session timeout, which leaves them one third to react.
// A hold leaves them the same. It also ends before the client may have given up: requests that it
// left behind must not be executed after those that it sends to another server.
func (c *Conn) holdLimit(cur *term) time.Duration {
	if c.p.contact.quorum.Load() == 0 {
		return 0
	}
	since := c.leaseStart(cur)
	c.lease.since.Store(since)
	return c.patienceEnd(min(since, c.lease.answered.Load()))
}

// leaseStart returns since when any leader's timer for the session runs, at the earliest.
func (c *Conn) leaseStart(cur *term) int64 {
	since := c.p.contact.quorum.Load()
	switch pending := c.lease.pending.Load(); {
	case cur.leading(), cur.local != nil && cur.local.Known(c.Session()): // this server has the timer
		return since
	case pending <= c.p.contact.touched.Load():
		return min(since, pending)
	}
	return min(since, c.lease.since.Load())
}
