package metrics

import (
	"maps"
	"math"
	"math/bits"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
)

// A Counter only grows, until it is reset. It is safe for concurrent use.
type Counter struct{ n atomic.Int64 }

// Add adds n.
func (c *Counter) Add(n int64) { c.n.Add(n) }

// Inc adds 1.
func (c *Counter) Inc() { c.n.Add(1) }

// Load returns the value.
func (c *Counter) Load() int64 { return c.n.Load() }

func (c *Counter) reset() { c.n.Store(0) }

// A Summary sums up a series of values: minimum, maximum, mean, count and sum since the last
// reset, and quantiles of the last minutes. Observe takes a few atomic operations and
// allocates no memory. A Summary is safe for concurrent use, but results that are read while
// values are added may be inconsistent with each other.
type Summary struct {
	count, sum atomic.Int64
	min        atomic.Int64 // the bitwise complement of the minimum, so that 0 means none
	max        atomic.Int64
	windows    [2]window
	current    atomic.Uint32 // the window to which values are added
	turned     atomic.Int64  // when that window became current, in ns since the Unix epoch; 0 means never
}

// A window counts values by size. Each value below linear has its own bucket. Each power of
// two above it is divided into several buckets.
type window struct{ buckets [buckets]atomic.Uint32 }

const (
	linear    = 16 // smaller values are counted exactly
	linearLog = 4
	partsLog  = 3  // 8 buckets for a power of two: the error of quantiles is at most 1/16
	greatest  = 40 // greater powers of two share the last bucket
	buckets   = linear + (greatest-linearLog+1)<<partsLog

	// turn is how long a window is current. Quantiles cover one to two of these
	// periods.
	turn = 5 * time.Minute
)

func bucketOf(v int64) int {
	if v < linear {
		return int(max(v, 0))
	}
	power := bits.Len64(uint64(v)) - 1
	if power > greatest {
		return buckets - 1
	}
	part := int(v>>(power-partsLog)) & (1<<partsLog - 1)
	return linear + (power-linearLog)<<partsLog + part
}

// middle returns the value that represents a bucket.
func middle(bucket int) int64 {
	if bucket < linear {
		return int64(bucket)
	}
	power := (bucket-linear)>>partsLog + linearLog
	part := int64(bucket-linear) & (1<<partsLog - 1)
	width := int64(1) << (power - partsLog)
	return int64(1)<<power + part*width + width/2
}

// Observe adds a value. A negative one, which is possible after a change of the clock,
// counts as 0.
func (s *Summary) Observe(v int64) { s.ObserveN(v, 1) }

// ObserveN adds the same value n times.
func (s *Summary) ObserveN(v int64, n int) {
	if n <= 0 {
		return
	}
	v = max(v, 0)
	s.count.Add(int64(n))
	if v > 0 {
		s.sum.Add(v * int64(n))
	}
	for m := s.min.Load(); (m == 0 || ^v > m) && !s.min.CompareAndSwap(m, ^v); m = s.min.Load() {
	}
	for m := s.max.Load(); v > m && !s.max.CompareAndSwap(m, v); m = s.max.Load() {
	}
	s.windows[s.current.Load()&1].buckets[bucketOf(v)].Add(uint32(n))
}

// Since adds the time since start in ms.
func (s *Summary) Since(start time.Time) { s.Observe(time.Since(start).Milliseconds()) }

// Min returns the minimum, 0 without values.
func (s *Summary) Min() int64 {
	if m := s.min.Load(); m < 0 {
		return ^m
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

// Quantiles returns the quantiles qs, each from 0 to 1, of the values of the last minutes;
// NaN without values.
func (s *Summary) Quantiles(qs ...float64) []float64 {
	s.turnAt(time.Now())
	var counts [buckets]uint64
	var total uint64
	for i := range counts {
		counts[i] = uint64(s.windows[0].buckets[i].Load()) + uint64(s.windows[1].buckets[i].Load())
		total += counts[i]
	}
	return lists.Map(qs, func(q float64) float64 { return quantile(counts[:], total, q) })
}

func quantile(counts []uint64, total uint64, q float64) float64 {
	if total == 0 {
		return math.NaN()
	}
	rank := max(uint64(math.Ceil(q*float64(total))), 1)
	var seen uint64
	for b, n := range counts {
		if seen += n; seen >= rank {
			return float64(middle(b))
		}
	}
	return float64(middle(len(counts) - 1))
}

// turnAt changes the current window, and clears it, if the other one has been current for
// long enough. Readers call it, so that adding a value does not need the time.
func (s *Summary) turnAt(now time.Time) {
	began := s.turned.Load()
	if began != 0 && now.UnixNano()-began < int64(turn) || !s.turned.CompareAndSwap(began, now.UnixNano()) || began == 0 {
		return
	}
	next := (s.current.Load() + 1) & 1
	s.windows[next].clear()
	s.current.Store(next)
}

func (w *window) clear() {
	for i := range w.buckets {
		w.buckets[i].Store(0)
	}
}

func (s *Summary) reset() {
	s.count.Store(0)
	s.sum.Store(0)
	s.min.Store(0)
	s.max.Store(0)
	s.windows[0].clear()
	s.windows[1].clear()
}

// maxKeys limits the size of a set, as clients choose some of the keys.
const maxKeys = 1000

// A keyed set has one instrument for each key. Finding one takes no lock.
type keyed[T any] struct {
	mu  sync.Mutex
	all atomic.Pointer[map[string]*T]
}

// get returns the instrument of a key, and creates it if necessary. It returns nil if there
// are too many keys.
func (k *keyed[T]) get(key string) *T {
	if m := k.all.Load(); m != nil {
		if x := (*m)[key]; x != nil {
			return x
		}
	}
	return k.add(key)
}

func (k *keyed[T]) add(key string) *T {
	k.mu.Lock()
	defer k.mu.Unlock()
	next := make(map[string]*T)
	if m := k.all.Load(); m != nil {
		if x := (*m)[key]; x != nil {
			return x
		}
		if len(*m) >= maxKeys {
			return nil
		}
		maps.Copy(next, *m)
	}
	x := new(T)
	next[strings.Clone(key)] = x
	k.all.Store(&next)
	return x
}

func (k *keyed[T]) each(visit func(key string, x *T)) {
	if m := k.all.Load(); m != nil {
		for key, x := range *m {
			visit(key, x)
		}
	}
}

// A CounterSet has one counter for each key, with at most 1000 keys. Further keys are not
// counted. It is safe for concurrent use.
type CounterSet struct{ keys keyed[Counter] }

// Add adds n to the counter of a key.
func (s *CounterSet) Add(key string, n int64) {
	if c := s.keys.get(key); c != nil {
		c.Add(n)
	}
}

// Values returns all counters by key.
func (s *CounterSet) Values() map[string]int64 {
	out := make(map[string]int64)
	s.keys.each(func(key string, c *Counter) { out[key] = c.Load() })
	return out
}

func (s *CounterSet) reset() { s.keys.each(func(_ string, c *Counter) { c.reset() }) }

// A SummarySet has one summary for each key, with the same limit as a CounterSet. It is
// safe for concurrent use.
type SummarySet struct{ keys keyed[Summary] }

// Observe adds a value to the summary of a key.
func (s *SummarySet) Observe(key string, v int64) {
	if x := s.keys.get(key); x != nil {
		x.Observe(v)
	}
}

func (s *SummarySet) reset() { s.keys.each(func(_ string, x *Summary) { x.reset() }) }
