package pipeline

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/pkg/server/metrics"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// Stats are the counters of a pipeline since its start, or since the last
// [Pipeline.ResetStats], that are not in [metrics.Metrics]. The fields are safe for
// concurrent use.
type Stats struct {
	Received, Sent atomic.Int64 // packets from and to clients
	AuthFailed     atomic.Int64
	Responses      Sizes // of replies and events

	// PlainLocal and PlainRemote count connections without TLS, from this host and from
	// other hosts.
	PlainLocal, PlainRemote atomic.Int64

	Guards *metrics.Guards // counters of the limits

	outstanding atomic.Int64 // queued requests, without those that wait for their own client
	reads       atomic.Int64 // all queued reads
	writes      atomic.Int64 // all queued writes
	sessions    atomic.Int64 // connections with queued requests
}

// queued adds n to the number of queued requests of the same kind as req.
func (s *Stats) queued(req *request, n int64) {
	if req.reads() {
		s.reads.Add(n)
	} else {
		s.writes.Add(n)
	}
}

// ResetStats resets the counters and metrics (srst; ServerStats.java,
// StatResetCommand.java).
func (p *Pipeline) ResetStats() {
	p.stats.Received.Store(0)
	p.stats.Sent.Store(0)
	p.stats.Responses.reset()
	p.m.Reset()
}

// Outstanding returns the number of requests without an answer.
func (s *Stats) Outstanding() int64 { return s.outstanding.Load() }

// Sizes keeps the last, the smallest and the greatest of a series of sizes in bytes. Each
// is -1 before the first one (BufferStats.java).
type Sizes struct{ last, min, max atomic.Int64 }

func (s *Sizes) reset() {
	s.last.Store(-1)
	s.min.Store(-1)
	s.max.Store(-1)
}

func (s *Sizes) add(n int64) {
	s.last.Store(n)
	for m := s.min.Load(); (m < 0 || n < m) && !s.min.CompareAndSwap(m, n); m = s.min.Load() {
	}
	for m := s.max.Load(); n > m && !s.max.CompareAndSwap(m, n); m = s.max.Load() {
	}
}

// Last returns the last size.
func (s *Sizes) Last() int64 { return s.last.Load() }

// Min returns the smallest size.
func (s *Sizes) Min() int64 { return s.min.Load() }

// Max returns the greatest size.
func (s *Sizes) Max() int64 { return s.max.Load() }

// A Summary keeps minimum, maximum, count and sum of a connection's values. It is smaller
// than a [metrics.Summary], as there may be many connections.
type Summary struct{ min, max, sum, count atomic.Int64 }

func (s *Summary) reset() {
	s.min.Store(math.MaxInt64)
	s.max.Store(0)
	s.sum.Store(0)
	s.count.Store(0)
}

func (s *Summary) add(v int64) {
	s.count.Add(1)
	s.sum.Add(v)
	for m := s.min.Load(); v < m && !s.min.CompareAndSwap(m, v); m = s.min.Load() {
	}
	for m := s.max.Load(); v > m && !s.max.CompareAndSwap(m, v); m = s.max.Load() {
	}
}

// Min returns the minimum, 0 without values.
func (s *Summary) Min() int64 {
	if m := s.min.Load(); m != math.MaxInt64 {
		return m
	}
	return 0
}

// Max returns the maximum.
func (s *Summary) Max() int64 { return s.max.Load() }

// Count returns the number of values.
func (s *Summary) Count() int64 { return s.count.Load() }

// Sum returns the sum of the values.
func (s *Summary) Sum() int64 { return s.sum.Load() }

// Avg returns the mean, 0 without values.
func (s *Summary) Avg() float64 {
	if n := s.count.Load(); n > 0 {
		return float64(s.sum.Load()) / float64(n)
	}
	return 0
}

// connStat has the statistics of a connection for the word cons.
type connStat struct {
	recv, sent   atomic.Int64
	lastOp       atomic.Int32
	lastXid      atomic.Int32
	lastZxid     atomic.Int64
	lastResponse atomic.Int64 // ns on the pipeline's clock; 0 before the first one
	lastLatency  atomic.Int64
	latency      Summary
}

func (s *connStat) received(op proto.Op, xid int32) {
	s.recv.Add(1)
	s.lastOp.Store(int32(op))
	if xid >= 0 {
		s.lastXid.Store(xid)
	}
}

func (s *connStat) replied(req *request, zxid int64, took time.Duration) {
	s.sent.Add(1)
	s.lastZxid.Store(zxid)
	s.lastResponse.Store(int64(req.received + took))
	s.lastLatency.Store(took.Milliseconds())
	s.latency.add(took.Milliseconds())
}
