package front

import (
	"context"
	"slices"
	"time"
)

const (
	superviseEvery = 50 * time.Millisecond // while answers wait, or the output exceeds its limit
	// raiseAfter is the time without a turn after which the level rises: slow clients hold the
	// memory then, and must not keep the others waiting.
	raiseAfter = 500 * time.Millisecond
)

// A turn is the state of a connection's wait for memory.
type turn uint8

const (
	noTurn turn = iota
	turnAwaited
	turnGiven // the next large answer need not wait
	turnUsed
)

// A waiter is a connection whose next answer waits for memory.
type waiter struct {
	c      *conn
	resume func()
	since  time.Duration
}

// Scarce implements [pipeline.Delayer].
func (c *conn) Scarce() bool {
	q := c.s.output
	return q.nwaiting.Load() > 0 || c.s.outputBytes() > q.level.Load()
}

// Delay implements [pipeline.Delayer].
func (c *conn) Delay(urgent bool, resume func()) bool {
	q := c.s.output
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.turn == turnGiven {
		c.turn = turnUsed
		return false
	}
	if c.closing || c.failed || urgent && c.s.outputBytes() <= q.max {
		return false
	}
	c.turn = turnAwaited
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = append(q.waiting, waiter{c, resume, c.s.clock()})
	q.nwaiting.Add(1)
	q.signal()
	return true
}

// superviseOutput gives turns to the answers that wait, and enforces the limit, until ctx ends.
func (s *Server) superviseOutput(ctx context.Context) {
	q := s.output
	var tick <-chan time.Time // nil while there is nothing to do
	for {
		select {
		case <-ctx.Done():
			return
		case <-q.wake:
		case <-tick:
			tick = nil
			s.attendWaiters()
			s.closeStalled()
		}
		s.closeFarBehind()
		s.giveTurns()
		s.adjustLevel()
		if tick == nil && (q.nwaiting.Load() > 0 || q.level.Load() > q.step() || s.outputBytes() > q.max) {
			tick = time.After(superviseEvery)
		}
	}
}

// giveTurns resumes the oldest waiters while there is memory.
func (s *Server) giveTurns() {
	q := s.output
	for n := q.nwaiting.Load(); n > 0 && s.outputBytes() <= q.level.Load(); n-- {
		q.mu.Lock()
		w := q.waiting[0]
		q.waiting[0] = waiter{}
		q.waiting = q.waiting[1:]
		q.nwaiting.Add(-1)
		q.mu.Unlock()
		w.giveTurn()
		q.lastTurn = s.clock()
	}
}

// giveTurn lets the connection create an answer. Its reader continues afterwards, unless the next
// answer waits, too.
func (w waiter) giveTurn() {
	c := w.c
	c.mu.Lock()
	c.turn = turnGiven
	c.mu.Unlock()
	w.resume()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.turn != turnAwaited {
		c.turn = noTurn
		c.changed.Broadcast()
	}
}

// adjustLevel raises the level if the waiters get no turns, and lowers it when the memory is free
// again.
func (s *Server) adjustLevel() {
	q, now := s.output, s.clock()
	q.mu.Lock()
	defer q.mu.Unlock()
	switch level := q.level.Load(); {
	case s.outputBytes() <= level-3*q.step()/2:
		q.level.Store(max(level-q.step(), q.step()))
	case len(q.waiting) > 0 && now-max(q.lastTurn, q.waiting[0].since) >= raiseAfter:
		q.level.Store(min(level+q.step(), q.max))
		q.lastTurn = now
	}
}

// attendWaiters keeps the sessions of the waiters alive. A client gives up after two thirds of its
// session timeout without a byte, so after one third it gets its turn if the limit allows that.
func (s *Server) attendWaiters() {
	q, now := s.output, s.clock()
	q.mu.Lock()
	waiting := slices.Clone(q.waiting)
	q.mu.Unlock()
	for _, w := range waiting {
		waited, timeout := now-w.since, w.c.sessionTimeout()
		if waited >= w.c.retryAfter() && (waited < timeout || w.c.sentMore()) {
			w.c.keepAlive(now)
		}
		if w.c.ended() || waited > timeout/3 && s.outputBytes() <= q.max {
			q.mu.Lock()
			q.waiting = slices.DeleteFunc(q.waiting, func(other waiter) bool { return other.c == w.c })
			q.nwaiting.Store(int64(len(q.waiting)))
			q.mu.Unlock()
			w.giveTurn()
		}
	}
}

// ended reports whether the connection takes no more frames.
func (c *conn) ended() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.closing || c.failed
}
