package front

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/internal/tuning"
)

// Unsent output is limited for each connection (softQueue, hardQueue) and for all together
// (Config.MaxQueued). The total counts what only the output keeps in memory: large values and
// lists of children are free while the tree has them, and count once after their znode has changed.
//
//   - Above a quarter of the limit, memory is scarce. Large answers are created in turn, as others
//     are sent, and requests wait at a smaller queue. See turns.go.
//   - At the limit, connections that make no progress are closed. See slowreaders.go.
//   - Events cannot wait. Connections that fall far behind with them are closed, too.
const (
	defaultQueued    = 256 << 20
	crowdedSoftQueue = softQueue / 8 // replaces softQueue above half of the limit
	minCounted       = 16 << 10      // smaller queues do not count for the total, and never wait
)

// An outputLimit counts the bytes that are queued for all clients.
type outputLimit struct {
	max    int64
	bytes  atomic.Int64  // in the connections' own buffers
	excess atomic.Int64  // the part of bytes that is batch.excess
	level  atomic.Int64  // the total above which large answers wait
	wake   chan struct{} // makes superviseOutput check; buffered

	nwaiting atomic.Int64 // len(waiting)
	mu       sync.Mutex   // locked after conn.mu
	waiting  []waiter     // the oldest first

	lastTurn time.Duration // or when the level changed; only for superviseOutput
}

func newOutputLimit(limit int64) *outputLimit {
	if limit <= 0 {
		limit = defaultQueued
	}
	q := &outputLimit{max: limit, wake: make(chan struct{}, 1)}
	q.level.Store(q.step())
	return q
}

// step returns the lowest level, and the amount by which it rises.
func (q *outputLimit) step() int64 { return q.max / 4 }

func (q *outputLimit) signal() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// outputBytes returns the total.
func (s *Server) outputBytes() int64 { return s.output.bytes.Load() + s.p.OutdatedBytes() }

// mustPause reports whether the client's next request must not be read yet; c.mu is locked.
func (c *conn) mustPause() bool {
	if c.closing || c.failed {
		return false
	}
	unsent := max(c.queued.size(), (c.queued.size()+c.sending.size())/2)
	return c.turn != noTurn || unsent > minCounted && (unsent > c.s.cfg.Tuning.Value(tuning.Output, softQueue) || c.s.outputBytes() > c.s.output.step())
}

// outputFull reports whether the connection's own buffers are so large that even the reads that
// were received already must wait; c.mu is locked.
func (c *conn) outputFull() bool {
	unsent := max(len(c.queued.buf), (len(c.queued.buf)+len(c.sending.buf))/2)
	soft := c.s.cfg.Tuning.Value(tuning.Output, softQueue)
	return unsent > soft || unsent > crowdedSoftQueue && c.s.outputBytes() > c.s.output.max/2
}

// Full implements [pipeline.Backpressure].
func (c *conn) Full(resume func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closing || c.failed || !c.outputFull() {
		return false
	}
	c.resume = resume
	c.startWriter()
	return true
}

// updateCounted updates the connection's share of the total; c.mu is locked.
func (c *conn) updateCounted() {
	q := c.s.output
	now, excess := int64(len(c.queued.buf)+len(c.sending.buf)), int64(c.queued.excess+c.sending.excess)
	if now < minCounted {
		now = 0
	}
	if excess != c.countedExcess {
		q.excess.Add(excess - c.countedExcess)
		c.countedExcess = excess
	}
	q.bytes.Add(now - c.counted)
	shrunk := now <= c.counted
	c.counted = now
	if shrunk && q.nwaiting.Load() > 0 || c.s.outputBytes() > q.max {
		q.signal()
	}
}
