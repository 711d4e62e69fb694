package pipeline

import (
	"bytes"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/tuning"
	"github.com/zkctl/zkctl/pkg/server/internal/claim"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// A request is a client's request with its state. In a connection's queue, it waits for its
// outcome, or for that of an earlier request.
type request struct {
	proto.RequestHeader
	body         []byte
	received     time.Duration // on the pipeline's clock
	delay        time.Duration // of a read: from its receipt until it is executed; 0 if that is at once
	outcome      *outcome      // nil for a read, and while it is not known
	memory       *reservation  // nil for a small request
	refused      proto.Code    // the answer, if the request is not executed
	refusedEarly bool          // refused before it was sent to the leader
	answeredHere bool          // this server answers it, although requests of its kind go to the leader
	noEphemerals bool          // it must not create ephemeral znodes: its session is local and stays local
	held         bool          // it waits for the end of a hold, or is a write that is not submitted yet
	pinned       bool          // it is a read that cannot wait; see order.go
	auth         []proto.ID    // of a write: the identities with which it was sent
}

// keepBody makes the body valid after the call that received it. The body of a large
// request has its own memory already.
func (req *request) keepBody() {
	if req.memory == nil {
		req.body = bytes.Clone(req.body)
	}
}

// reads reports whether the request is answered without the leader.
func (req *request) reads() bool {
	return req.refused != proto.OK || req.answeredHere || kindOf(req.Op) == readOp
}

// awaitsTxn reports whether the request was sent to the leader and waits for its
// transaction.
func (req *request) awaitsTxn() bool {
	return !req.reads() && kindOf(req.Op) == writeOp && req.Op != proto.OpSync
}

// open reports whether the request is a write or sync that has no outcome yet.
func (req *request) open() bool {
	return req.outcome == nil && !req.reads() && kindOf(req.Op) == writeOp
}

// matches reports whether o is the outcome of this request.
func (req *request) matches(o *outcome) bool {
	return req.Xid == o.xid && req.open() && !req.held && (req.Op == proto.OpSync) == o.sync
}

// The greatest capacities of an empty queue that are kept: for [tuning.KeepFor], and for ever.
const keepQueue, smallQueue = 128, 4

// An outcome is the result of the write or sync xid; t and res are nil for a sync.
type outcome struct {
	xid  int32
	sync bool
	t    *txn.Txn
	res  *treeResult
}

// detach returns a copy for an answer that waits while later transactions are applied.
func (o outcome) detach() *outcome {
	if !o.sync {
		o.t, o.res = o.t.Detach(), new(*o.res)
		o.res.Events = nil
	}
	return &o
}

// push queues a request; c.mu is locked.
func (c *Conn) push(req *request) {
	if len(c.queue) == 0 {
		c.p.stats.sessions.Add(1)
	}
	c.p.stats.queued(req, 1)
	req.held = c.held.Load() != nil
	c.queue = c.queueMemory.Append(c.queue, *req)
	req.memory = nil // the copy in the queue has it
	if !c.stalled {
		c.p.stats.outstanding.Add(1)
	}
}

// drop removes requests from the queue without an answer; c.mu is locked.
func (c *Conn) drop(which func(*request) bool) {
	kept := c.queue[:0]
	for i := range c.queue {
		req := &c.queue[i]
		if !which(req) {
			kept = append(kept, *req)
			continue
		}
		req.memory.release()
		c.p.dequeued(req)
	}
	if len(c.queue) > 0 && len(kept) == 0 {
		c.p.stats.sessions.Add(-1)
	}
	clear(c.queue[len(kept):])
	c.queue = kept
}

// dropQueue removes the remaining requests of a closed connection.
func (c *Conn) dropQueue() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drop(func(*request) bool { return true })
}

// awaitsTxns reports whether the connection has requests that wait for transactions of its
// term.
func (c *Conn) awaitsTxns() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	cur := c.term.Load()
	return cur != nil && !cur.over() &&
		slices.ContainsFunc(c.queue, func(req request) bool { return req.awaitsTxn() })
}

// applied handles transaction t, which belongs to the connection's session. It reports
// whether this connection, which may be closed, requested it. It runs in the apply
// goroutine with p.mu locked for writing. t and res are only valid during the call.
func (c *Conn) applied(t *txn.Txn, res *treeResult) bool {
	if t.Type == proto.OpCreateSession {
		c.sessionMade()
		return true
	}
	return c.finish(outcome{xid: t.Cxid, t: t, res: res})
}

// synced answers the sync xid. It runs like applied.
func (c *Conn) synced(xid int32) { c.finish(outcome{xid: xid, sync: true}) }

// finish assigns an outcome to the oldest request that it matches, and answers all requests
// that need not wait any longer. The outcome of a write may be known before that of an
// earlier sync: its reply then waits for the sync.
func (c *Conn) finish(o outcome) bool {
	if claim.Is(o.xid) && c.claimed(&o) {
		return true
	}
	c.mu.Lock()
	i := c.find(&o)
	if i < 0 {
		c.mu.Unlock()
		return false
	}
	if c.p.cfg.Audit != nil && !o.sync {
		defer c.audited(new(c.queue[i]), o.t, o.res)
	}
	if c.closed.Load() {
		c.countStale(&c.queue[i])
		c.drop(func(req *request) bool { return req == &c.queue[i] })
		c.mu.Unlock()
		return true
	}
	if i == 0 {
		c.answering = o
		c.queue[i].outcome = &c.answering
	} else {
		c.queue[i].outcome = o.detach()
	}
	c.p.m.Applying.Queue.Observe(int64(len(c.queue)))
	c.p.m.Applying.Sessions.Observe(c.p.stats.sessions.Load())
	c.mu.Unlock()
	if i == 0 {
		c.p.countDrained(c.advance())
		c.answering = outcome{}
	}
	return true
}

// refuseWrite answers a write for which there is no transaction. It runs like applied.
func (c *Conn) refuseWrite(xid int32, code proto.Code) {
	c.mu.Lock()
	i := c.find(&outcome{xid: xid})
	switch {
	case i < 0:
	case c.closed.Load():
		c.drop(func(req *request) bool { return req == &c.queue[i] })
	default:
		c.p.stats.queued(&c.queue[i], -1)
		c.queue[i].refused = code // it counts as a read now
		c.pin(&c.queue[i])
		c.p.stats.queued(&c.queue[i], 1)
	}
	c.mu.Unlock()
	if i == 0 {
		c.advance()
	}
}

// find returns the index of the request to which o belongs, or -1; c.mu is locked.
func (c *Conn) find(o *outcome) int {
	for i := range c.queue {
		if c.queue[i].matches(o) {
			return i
		}
	}
	return -1
}

// advance answers requests from the head of the queue until one has no outcome yet. It
// returns how many of them were reads.
func (c *Conn) advance() (reads int) {
	for {
		req, ok := c.next()
		switch {
		case !ok:
			return reads
		case req.outcome == nil:
			reads++
			req.delay = c.p.clock() - req.received
			c.answer(&req)
		case req.outcome.sync:
			c.replySync(&req)
		default:
			c.replyWrite(&req, req.outcome.t, req.outcome.res)
		}
		req.memory.release()
	}
}

// next removes and returns the first request if it can be answered.
func (c *Conn) next() (request, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed.Load() || len(c.queue) == 0 {
		return request{}, false
	}
	req := c.queue[0]
	if req.held && req.open() {
		c.submitHeld()
	}
	if req.outcome == nil && (!req.reads() || req.held || c.mustWait(&c.queue[0])) {
		return request{}, false
	}
	c.queue[0] = request{}
	c.queue = c.queue[1:]
	if len(c.queue) == 0 {
		if len(c.queueMemory) > keepQueue {
			c.queue, c.queueMemory = nil, nil
		} else if len(c.queueMemory) > smallQueue && !c.shrinking {
			c.shrinking = true
			time.AfterFunc(tuning.KeepFor, c.shrink)
		}
		c.p.stats.sessions.Add(-1)
	}
	c.p.dequeued(&req)
	if c.paused && !c.mustPause() {
		c.progress.Broadcast()
	}
	return req, true
}

// shrink gives the memory of an empty queue back.
func (c *Conn) shrink() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.shrinking = false; len(c.queue) == 0 {
		c.queue, c.queueMemory = nil, nil
	}
}

// dequeued counts a request that was removed from its queue.
func (p *Pipeline) dequeued(req *request) {
	if req.pinned {
		p.pinned.Add(-req.weight())
	}
	p.stats.queued(req, -1)
	p.requestsDone(1)
}

// requestsDone counts n requests that are no longer outstanding.
func (p *Pipeline) requestsDone(n int64) {
	p.stats.outstanding.Add(-n)
	if p.throttle != nil {
		p.throttle.wake()
	}
}
