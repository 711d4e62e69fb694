package pipeline

import (
	"bytes"

	"github.com/zkctl/zkctl/internal/tuning"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/quorum"
)

// A read must not see a later write of its session, and a write cannot be stopped once it is
// submitted. So a write pins the queued reads before it: they are answered in their turn, even if the
// output is full. If they could need too much memory for that, the write is held until they have been
// answered, and so are all writes after it.

// maxPinned limits the weight of the pinned reads of all connections.
const maxPinned = 4096

// pinReadsBefore pins the reads between the write at index i and the write before it. It reports false
// if the write must be held instead; c.mu is locked.
func (c *Conn) pinReadsBefore(i int) bool {
	first, weight := i, int64(0)
	for first > 0 && c.queue[first-1].reads() && !c.queue[first-1].pinned {
		first--
		weight += c.queue[first].weight()
	}
	reads, limits := c.queue[first:i], c.p.cfg.Tuning
	switch {
	case len(reads) == 0, c.closed.Load():
		return true
	case c.stalled, c.scarce():
		return false
	case int(c.p.pinned.Load()+weight) > limits.Value(tuning.PinnedReads, maxPinned):
		limits.Reach(tuning.PinnedReads)
		return false
	}
	for j := range reads {
		c.pin(&reads[j])
	}
	return true
}

func (c *Conn) pin(req *request) {
	req.pinned = true
	c.p.pinned.Add(req.weight())
}

// weight estimates the memory of a large answer to a read, in units of minShared. The real size is not
// known before the earlier writes are applied. A longer value is not copied.
func (req *request) weight() int64 {
	switch req.Op {
	case proto.OpMultiRead:
		return maxPinned / 4
	case proto.OpGetChildren, proto.OpGetChildren2, proto.OpGetEphemerals, proto.OpGetACL, proto.OpWhoAmI:
		return 64
	}
	return 1
}

// submitHeld submits the held writes and syncs, up to one that must still wait; c.mu is locked. During
// a hold, they wait for the next term. If the term has just ended, they are lost with it like any other.
func (c *Conn) submitHeld() {
	if !c.holdsWrites || c.termless.Load() {
		return
	}
	cur := c.term.Load()
	for i := range c.queue {
		req := &c.queue[i]
		if !req.held || !req.open() {
			continue
		}
		if !c.pinReadsBefore(i) {
			return
		}
		req.held = false
		body := req.body
		if req.memory != nil { // the preparer of the last term may have given the frame back
			body = bytes.Clone(body)
		}
		_ = c.submit(cur, c.writeOf(req, body))
	}
	c.holdsWrites = false
}

// writeOf returns a request in the form that the leader prepares.
func (c *Conn) writeOf(req *request, body []byte) write {
	r := quorum.Request{Session: c.Session(), Cxid: req.Xid, Op: req.Op, Body: body, Auth: req.auth}
	return write{Request: r, noEphemerals: req.noEphemerals, ownClient: true}
}
