package pipeline

import (
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/quorum"
)

// A transaction names only the session and the xid of its request, and some clients, such as
// kazoo, restart their xids with each connection. A write that such a client left on another server
// could be taken for a new one. So the first write of a resumed session waits for a sync. After
// that, the earlier writes have been applied here, or the leader refuses them because the session
// has moved. Clients that only read cause no sync.

// A resumeState says whether writes of the session's earlier connections may be under way.
type resumeState uint8

const (
	settled   resumeState = iota // none is
	unsettled                    // some may be
	settling                     // some may be, and the sync has been submitted
)

// markResumed is called before the handshake of a resumed global session ends.
func (c *Conn) markResumed() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.resumed = unsettled
}

// delayLastWrite makes the write at the end of the queue wait for the sync. It reports whether the
// caller must submit that sync; c.mu is locked.
func (c *Conn) delayLastWrite() (first bool) {
	c.queue[len(c.queue)-1].held = true
	first, c.resumed = c.resumed == unsettled, settling
	return first
}

// submitSettlingSync submits the sync. The client gets no answer to it.
func (c *Conn) submitSettlingSync(cur *term) error {
	r := quorum.Request{Session: c.Session(), Op: proto.OpSync, Body: jute.AppendString(nil, "/")}
	return c.submit(cur, write{Request: r, settles: true})
}

// settle is called when the sync is complete. It runs like applied.
func (c *Conn) settle() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.submitDelayed()
}

// submitDelayed submits the writes that wait for the sync; c.mu is locked. During a hold, they wait
// for the next term instead.
func (c *Conn) submitDelayed() {
	if c.resumed != settling || c.termless.Load() {
		return
	}
	c.resumed = settled
	for i := range c.queue {
		if req := &c.queue[i]; req.held {
			req.held = false
			c.submitAgain(c.term.Load(), req) // fails only if the term has ended, which closes the connection
		}
	}
}
