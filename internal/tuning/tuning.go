// Package tuning lets tests run a server with small buffers, queues and batches, and counts how
// often each of them is full. No result of a request may depend on these values.
package tuning

import (
	"log/slog"
	"math/rand/v2"
	"os"
	"strconv"
	"sync/atomic"
	"time"
)

// KeepFor is how long a connection keeps memory that a burst has needed. There may be very many idle
// connections, and a busy one can afford to allocate that seldom.
const KeepFor = 500 * time.Millisecond

// A Limit names a size or a number at which a server takes another path.
type Limit string

// The limits.
const (
	Batch         Limit = "batch"          // transactions that are prepared or applied together
	PinnedReads   Limit = "pinned-reads"   // reads that must be answered because a later write is under way
	Window        Limit = "window"         // bytes of a leader's outstanding proposals
	RequestMemory Limit = "request-memory" // bytes of large requests
	Throttle      Limit = "throttle"       // requests in progress, with request_throttle_max_requests
	Outstanding   Limit = "outstanding"    // requests above which connections are not read
	Output        Limit = "output"         // unsent bytes of one connection
	TotalOutput   Limit = "total-output"   // unsent bytes of all connections
	SmallAnswer   Limit = "small-answer"   // bytes up to which an answer does not wait for TotalOutput
	Poller        Limit = "poller"         // writing clients from which a poller reads them
)

// Limits replace the usual values. A nil *Limits replaces none, and counts nothing.
type Limits struct {
	entries map[Limit]*entry
	log     *slog.Logger // may be nil
}

type entry struct {
	value   int
	reached atomic.Int64
}

// New returns limits with the given values.
func New(values map[Limit]int) *Limits {
	l := &Limits{entries: map[Limit]*entry{}}
	for limit, value := range values {
		l.entries[limit] = &entry{value: value}
	}
	return l
}

// SeedVariable is the environment variable with which a test gives a server a seed for [Small].
const SeedVariable = "ZKCTL_TEST_LIMITS"

// Small returns small values for all limits. Only odd seeds have a throttle, which disables the poller.
func Small(seed uint64) map[Limit]int {
	r := rand.New(rand.NewPCG(seed, 0))
	return map[Limit]int{
		Batch: 1 + r.IntN(3), PinnedReads: 1 + r.IntN(8), Window: 1 + r.IntN(16<<10), RequestMemory: 32<<10 + r.IntN(32<<10),
		Throttle: int(seed%2) * (4 + r.IntN(8)), Outstanding: 16 + r.IntN(16), Output: 17<<10 + r.IntN(3<<10),
		TotalOutput: 8<<10 + r.IntN(8<<10), SmallAnswer: r.IntN(1 << 10), Poller: 1,
	}
}

// FromEnvironment returns the limits for the seed in SeedVariable, or nil. They log their counts.
func FromEnvironment(log *slog.Logger) *Limits {
	seed, err := strconv.ParseUint(os.Getenv(SeedVariable), 10, 64)
	if err != nil {
		return nil
	}
	log.Warn("this server is slow, because it has the small limits of a test", SeedVariable, seed)
	l := New(Small(seed))
	l.log = log
	return l
}

// Value returns the value of a limit, or usual if it is not replaced.
func (l *Limits) Value(limit Limit, usual int) int {
	if l == nil || l.entries[limit] == nil {
		return usual
	}
	return l.entries[limit].value
}

// Reach counts that a limit was reached.
func (l *Limits) Reach(limit Limit) {
	if l == nil || l.entries[limit] == nil {
		return
	}
	if n := l.entries[limit].reached.Add(1); l.log != nil && n&(n-1) == 0 {
		go l.log.Info("limit reached", "limit", string(limit), "times", n) // the caller may hold locks
	}
}

// Reached returns how often each limit was reached.
func (l *Limits) Reached() map[Limit]int {
	counts := map[Limit]int{}
	for limit, e := range l.entries {
		counts[limit] = int(e.reached.Load())
	}
	return counts
}
