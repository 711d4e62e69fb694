package simulation

import (
	"strings"

	"github.com/zkctl/zkctl/internal/tuning"
)

// chooseLimits gives two of three seeds small buffers, queues and batches, and clients that fill them.
func (w *world) chooseLimits(seed int64) {
	values := map[tuning.Limit]int{}
	if w.tight = w.rnd.Intn(3) > 0; w.tight {
		values = map[tuning.Limit]int{
			tuning.Batch: 1 + w.rnd.Intn(3), tuning.PinnedReads: w.rnd.Intn(4), tuning.Window: 1 + w.rnd.Intn(1000),
			tuning.Output: w.rnd.Intn(400), tuning.TotalOutput: w.rnd.Intn(800), tuning.SmallAnswer: w.rnd.Intn(150),
		}
		if seed%8 == 7 {
			values[tuning.Throttle] = 2 + w.rnd.Intn(6)
		}
	}
	w.limits = tuning.New(values)
}

// sawLimits records how often the servers have reached each limit.
func (w *world) sawLimits() {
	for limit, n := range w.limits.Reached() {
		w.reached["limit: "+string(limit)] += n
	}
}

// padding gives the values of a client different sizes.
func (c *client) padding() string {
	if !c.tight {
		return ""
	}
	return strings.Repeat("-", []int{0, 20, 150}[c.sent%3])
}

// leavesRequests reports whether the client moves to another server while it waits for answers.
func (c *client) leavesRequests() bool {
	return c.tight && !c.healing && !c.operator && c.connected() && len(c.conn.waiting()) > 0 && c.rnd.Intn(16) == 0
}

const unlimited = 1 << 30

// Full implements pipeline.Backpressure. Frames count until the client reads them, which it seldom does.
func (s *sink) Full(resume func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.unread <= s.at.limits.Value(tuning.Output, unlimited) {
		return false
	}
	s.resume = resume
	return true
}

// Scarce implements pipeline.Delayer.
func (s *sink) Scarce() bool {
	return int(s.at.unread.Load()) > s.at.limits.Value(tuning.TotalOutput, unlimited)
}

// Delay implements pipeline.Delayer. It is a connection's turn when its client reads.
func (s *sink) Delay(_ bool, resume func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.turn {
		s.turn = false
		return false
	}
	s.resume, s.turn = resume, true
	return true
}

// count changes the number of unread bytes; s.mu is locked.
func (s *sink) count(n int) {
	s.unread += n
	s.at.unread.Add(int64(n))
}

// makeRoom lets the server go on with answers that have waited, and reports whether there were any.
func (s *sink) makeRoom() bool {
	s.mu.Lock()
	resume := s.resume
	s.resume = nil
	s.mu.Unlock()
	if resume != nil {
		resume()
		s.at.collect()
	}
	return resume != nil
}
