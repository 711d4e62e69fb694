package pipeline

import (
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/internal/tuning"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/workqueue"
)

// A throttle limits the number of requests that are processed at the same time, as
// config.RequestThrottle describes. One goroutine lets the waiting requests pass in the
// order in which they were received.
//
// Source: RequestThrottler.java, Request.java (isStale).
type throttle struct {
	config.RequestThrottle
	p      *Pipeline
	queue  *workqueue.Queue[throttledRequest]
	length atomic.Int64  // of the queue
	freed  chan struct{} // receives a value after a request was answered; buffered
	stop   chan struct{}
}

type throttledRequest struct {
	c   *Conn
	req request
}

// newThrottle returns nil if there is no limit.
func newThrottle(c config.RequestThrottle, p *Pipeline) *throttle {
	if c.MaxRequests <= 0 {
		return nil
	}
	t := &throttle{RequestThrottle: c, p: p, freed: make(chan struct{}, 1), stop: make(chan struct{})}
	t.queue = workqueue.New(nil, t.pass, nil)
	return t
}

// put queues a request, and keeps its body.
func (t *throttle) put(c *Conn, req *request) {
	req.keepBody()
	t.length.Add(1)
	c.throttled.Add(1)
	if !t.queue.Put(throttledRequest{c, *req}) {
		t.removed(c)
		req.memory.release()
	}
}

func (t *throttle) removed(c *Conn) {
	t.length.Add(-1)
	c.throttled.Add(-1)
}

// wake makes the throttle check its limit after a request was answered.
func (t *throttle) wake() {
	select {
	case t.freed <- struct{}{}:
	default:
	}
}

func (t *throttle) close() {
	close(t.stop)
	t.queue.Close()
}

// pass handles the items of t.queue.
func (t *throttle) pass(items []throttledRequest) {
	for i := range items {
		t.process(items[i].c, &items[i].req)
		t.removed(items[i].c)
		items[i].c.recheckPause()
	}
}

// process waits until a request may pass, and dispatches it, or drops it.
func (t *throttle) process(c *Conn, req *request) {
	if c.dropRequests || !t.waitForRoom(c, req) {
		req.memory.release()
		return
	}
	guards := t.p.stats.Guards
	if stale(&t.RequestThrottle, c, req) {
		guards.StaleRequests.Add(1)
	}
	waited := t.p.clock() - req.received
	guards.ThrottleQueueTime.Observe(waited.Milliseconds())
	if t.OpWaitTime > 0 && waited > t.OpWaitTime && req.Op != proto.OpPing && req.Op != proto.OpCloseSession {
		guards.ThrottledOps.Add(1)
		req.refused = proto.ErrThrottled
	}
	if err := c.dispatch(req); err != nil {
		c.Close()
	}
}

// waitForRoom waits until fewer than MaxRequests are in progress. It reports false if the
// request must be dropped; later requests of the same connection are then dropped, too.
func (t *throttle) waitForRoom(c *Conn, req *request) bool {
	guards := t.p.stats.Guards
	stall := time.NewTimer(t.StallTime)
	defer stall.Stop()
	for {
		if t.DropStale && stale(&t.RequestThrottle, c, req) {
			guards.StaleRequestsDropped.Add(1)
			c.dropRequests = true
			c.Close()
			return false
		}
		if t.p.stats.Outstanding() < int64(t.MaxRequests) {
			return true
		}
		t.p.cfg.Tuning.Reach(tuning.Throttle)
		guards.ThrottleWaits.Add(1)
		stall.Reset(t.StallTime)
		select {
		case <-t.freed:
		case <-stall.C:
		case <-t.stop:
			return false
		}
	}
}

// stale reports whether the client cannot be interested in the answer any more.
func stale(t *config.RequestThrottle, c *Conn, req *request) bool {
	if req.Op == proto.OpCloseSession {
		return false
	}
	return t.StaleConnectionCheck && c.closed.Load() ||
		t.StaleLatencyCheck && c.p.clock()-req.received > c.SessionTimeout()
}

// Crowded reports whether more than limit requests are in progress or in the throttle.
func (p *Pipeline) Crowded(limit int) bool {
	return p.stats.Outstanding() > int64(limit) || p.throttle != nil && p.throttle.length.Load() > int64(limit)
}
