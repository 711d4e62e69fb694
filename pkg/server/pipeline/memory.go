package pipeline

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/internal/tuning"
)

// smallRequest is the size in bytes up to which requests need no reservation. Larger ones
// reserve their memory before they are read, and release it after they are answered. Small
// requests are limited by their number (globalOutstandingLimit).
const smallRequest = 4 << 10

const (
	// defaultRequestMemory is the default of Config.RequestMemory.
	defaultRequestMemory = 64 << 20
	// arrivalGrace is how long the reading of a request may take while other requests
	// wait for memory.
	arrivalGrace = time.Second
)

// A reservation is the memory of one request. It is released once.
type reservation struct {
	m     *memory
	n     int64
	large int64 // how much of it counts for maxLarge
	frame *reusedFrame
}

// release releases the memory; r may be nil.
func (r *reservation) release() {
	if r != nil {
		r.m.release(r.n)
		r.m.largeUsed.Add(-r.large)
		r.frame.done()
	}
}

// memory counts the bytes of all large requests, from before they are read until they are
// answered. Requests that exceed the limit wait, first come, first served.
type memory struct {
	limit  int64
	tuning *tuning.Limits
	used   atomic.Int64

	// Apache's limit on the total size of large requests. A client that exceeds it is
	// disconnected, and does not wait (ZooKeeperServer.java,
	// checkRequestSizeWhenReceivingMessage).
	largeThreshold int   // size above which a request is large; less than 1 disables the limit
	maxLarge       int64 // bytes
	largeUsed      atomic.Int64

	evict func(wanted int64) // closes connections whose requests arrive too slowly

	nwaiting atomic.Int32 // len(waiting)
	mu       sync.Mutex
	waiting  []*memoryWaiter
}

type memoryWaiter struct {
	n     int64
	ready chan struct{} // closed when the memory is reserved
}

func (m *memory) isLarge(n int) bool { return m.largeThreshold > 0 && n > m.largeThreshold }

// tryTake reserves n bytes if they are free. A request that is larger than the limit is
// accepted when no other memory is in use.
func (m *memory) tryTake(n int64) bool {
	used := m.used.Add(n)
	if used <= m.limit || used == n {
		return true
	}
	m.used.Add(-n)
	return false
}

// take reserves n bytes. It waits for them until closed is closed.
func (m *memory) take(n int64, closed <-chan struct{}) error {
	if m.nwaiting.Load() == 0 && m.tryTake(n) {
		return nil
	}
	m.tuning.Reach(tuning.RequestMemory)
	w := &memoryWaiter{n: n, ready: make(chan struct{})}
	m.mu.Lock()
	m.waiting = append(m.waiting, w)
	m.nwaiting.Add(1)
	m.grant()
	m.mu.Unlock()
	tick := time.NewTicker(arrivalGrace)
	defer tick.Stop()
	for {
		select {
		case <-w.ready:
			return nil
		case <-closed:
			m.abandon(w)
			return errStopped
		case <-tick.C:
			m.makeRoom(w)
		}
	}
}

// grant reserves memory for waiting requests; m.mu is locked.
func (m *memory) grant() {
	for len(m.waiting) > 0 && m.tryTake(m.waiting[0].n) {
		close(m.waiting[0].ready)
		m.waiting = slices.Delete(m.waiting, 0, 1)
		m.nwaiting.Add(-1)
	}
}

// abandon removes a waiter, and releases memory that it may have received in the meantime.
func (m *memory) abandon(w *memoryWaiter) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if i := slices.Index(m.waiting, w); i >= 0 {
		m.waiting = slices.Delete(m.waiting, i, i+1)
		m.nwaiting.Add(-1)
	} else {
		m.used.Add(-w.n)
	}
	m.grant()
}

// makeRoom evicts slow requests for all waiters if w is the first of them: it has waited
// for at least arrivalGrace.
func (m *memory) makeRoom(w *memoryWaiter) {
	m.mu.Lock()
	var wanted int64
	if len(m.waiting) > 0 && m.waiting[0] == w {
		for _, x := range m.waiting {
			wanted += x.n
		}
	}
	m.mu.Unlock()
	if wanted > 0 {
		m.evict(wanted)
	}
}

func (m *memory) release(n int64) {
	m.used.Add(-n)
	if m.nwaiting.Load() > 0 {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.grant()
	}
}

var errLargeRequests = errors.New("the large requests in progress exceed largeRequestMaxBytes")

// An arrival is a large request that is being read.
type arrival struct {
	memory *reservation
	since  time.Time
	abort  func() // closes the connection at once
}

// ReserveAbove returns the size in bytes above which [Conn.Reserve] must be called before a
// request is read.
func (p *Pipeline) ReserveAbove() int {
	if t := p.memory.largeThreshold; t > 0 {
		return min(t, smallRequest)
	}
	return smallRequest
}

// RequestBytes returns how many bytes large requests use, and the limit.
func (p *Pipeline) RequestBytes() (used, limit int64) { return p.memory.used.Load(), p.memory.limit }

// Reserve reserves memory for the next request, of n bytes, and may have to wait for it.
// Call it from the goroutine that will call Connect or Request. The pipeline takes over the
// frame that is then passed to it. If the frame does not arrive while other requests wait
// for memory, abort is called, which must end the reading. An error closes the connection.
func (c *Conn) Reserve(n int, abort func()) error {
	m := &c.p.memory
	if m.isLarge(n) && m.largeUsed.Load()+int64(n) > m.maxLarge {
		return c.rejectLarge(n)
	}
	if err := m.take(int64(n), c.done); err != nil {
		return err
	}
	c.arriving.Store(&arrival{memory: &reservation{m: m, n: int64(n)}, since: time.Now(), abort: abort})
	return nil
}

func (c *Conn) rejectLarge(n int) error {
	c.p.stats.Guards.LargeRequestsRejected.Add(1)
	return fmt.Errorf("a request of %d bytes: %w", n, errLargeRequests)
}

// Unreserve releases the memory of a request that was not passed on. The goroutine that
// called Reserve calls it when it ends.
func (c *Conn) Unreserve() { c.arrived().release() }

// arrived returns the reservation of the frame that has arrived, and nil if there is none.
func (c *Conn) arrived() *reservation {
	if c.arriving.Load() == nil {
		return nil
	}
	return c.arriving.Swap(nil).memory
}

// countLarge counts a request that has arrived if it is large.
func (c *Conn) countLarge(req *request) error {
	m := &c.p.memory
	n := len(req.body)
	if req.memory == nil || !m.isLarge(n) {
		return nil
	}
	if m.largeUsed.Add(int64(n)) > m.maxLarge {
		m.largeUsed.Add(-int64(n))
		return c.rejectLarge(n)
	}
	req.memory.large = int64(n)
	return nil
}

// evictArrivals closes the connections whose requests have been arriving for longest, until
// wanted bytes will be free, or until the remaining ones are within arrivalGrace.
func (p *Pipeline) evictArrivals(wanted int64) {
	var slow []*arrival
	for _, c := range p.conns.list() {
		if a := c.arriving.Load(); a != nil && time.Since(a.since) > arrivalGrace {
			slow = append(slow, a)
		}
	}
	slices.SortFunc(slow, func(a, b *arrival) int { return a.since.Compare(b.since) })
	for _, a := range slow {
		if wanted <= 0 {
			return
		}
		wanted -= a.memory.n
		p.stats.Guards.ArrivalsClosed.Add(1)
		a.abort()
	}
	if len(slow) > 0 {
		p.log.Warn("closed connections whose large requests arrived too slowly while others waited for memory", "bytes used", p.memory.used.Load())
	}
}
