package pipeline

import (
	"github.com/zkctl/zkctl/internal/tuning"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// smallAnswer is the size in bytes up to which an answer never waits for those of other clients.
const smallAnswer = 32 << 10

// A Delayer is an [Output] whose memory is limited together with that of other outputs.
type Delayer interface {
	// Scarce reports whether large answers may have to wait. It is cheap.
	Scarce() bool
	// Delay reports whether a large answer must wait. If so, it calls resume once, from another
	// goroutine, when it is this output's turn. An urgent answer waits only at the limit.
	Delay(urgent bool, resume func()) bool
}

func (c *Conn) scarce() bool { return c.delayer != nil && c.delayer.Scarce() }

// mustWait reports whether the connection's next read must wait, for its own client or for
// memory. The output will then call c.resume. p.mu and c.mu are locked.
func (c *Conn) mustWait(req *request) bool {
	limits := c.p.cfg.Tuning
	switch {
	case req.pinned:
		return false
	case c.full():
		limits.Reach(tuning.Output)
		return true
	case !c.scarce() || c.answerCost(req) <= limits.Value(tuning.SmallAnswer, smallAnswer):
		return false
	}
	limits.Reach(tuning.SmallAnswer)
	if !c.delayer.Delay(c.holdsWrites, c.resume) { // held writes keep memory that others may wait for
		return false
	}
	limits.Reach(tuning.TotalOutput)
	c.stall()
	return true
}

// queueIfMustWait queues a read that has no request before it, if it must wait; p.mu is locked.
func (c *Conn) queueIfMustWait(req *request) bool {
	if c.p.throttle == nil && !c.scarce() { // without a throttle, the reader waits while the output is full
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed.Load() || !c.mustWait(req) {
		return false
	}
	req.keepBody()
	c.push(req)
	return true
}

// answerCost estimates how many bytes the answer to a read would keep in memory, beyond what
// other unsent answers keep. It has no effect on the session. p.mu is locked.
func (c *Conn) answerCost(req *request) (size int) {
	if req.refused != proto.OK {
		return 0
	}
	d := jute.NewDecoder(req.body)
	switch req.Op {
	case proto.OpGetData, proto.OpGetChildren, proto.OpGetChildren2:
		return c.partCost(req.Op, d.String())
	case proto.OpMultiRead:
		for _, op := range proto.DecodeMulti(d) {
			if r, ok := op.Body.(*proto.PathWatch); ok && size <= smallAnswer {
				size += multiHeaderSize + c.partCost(op.Op, r.Path)
			}
		}
	case proto.OpGetEphemerals:
		for _, path := range c.ephemerals(d.String()) {
			size += 4 + len(path)
		}
	case proto.OpGetACL:
		if n, ok := c.p.tree.Find(d.String()); ok {
			size = len(proto.AppendACLs(nil, n.ACL()))
		}
	}
	return size
}

// partCost is answerCost for one getData or getChildren.
func (c *Conn) partCost(op proto.Op, path string) int {
	n, ok := c.p.tree.Find(path)
	if !ok {
		return 0
	}
	size := partSize(op, n)
	if size >= minShared && c.p.shared.has(sharedKey{path, op != proto.OpGetData}) {
		return proto.StatSize
	}
	return size
}

// KeepSession counts as a request for the expiry of the session. An output calls it while it
// does not read the requests of a client that is alive. Call it without a lock.
func (c *Conn) KeepSession() {
	if c.SessionTimeout() > 0 && !c.closed.Load() {
		c.touch(&request{RequestHeader: proto.RequestHeader{Op: proto.OpPing}, received: c.p.clock()})
	}
}
