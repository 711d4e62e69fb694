// Package workqueue has queues whose items are handled by the goroutine that brings them,
// if it has time. A server does little for each request, so waking another goroutine, and
// often another thread, costs more than the work itself.
//
// Each queue has its own goroutine ([Queue.Run]), which handles the items whenever no other
// goroutine does. A goroutine that is about to add work calls [Helpers.Enter], and
// [Helpers.Leave] before it waits for anything else. In between, [Queue.PutSoon] wakes
// nobody, because Leave handles what is queued, and what follows from it in other queues.
//
// The handler of a queue never runs twice at the same time, whichever goroutine runs it.
package workqueue

import (
	"runtime"
	"sync"
	"sync/atomic"
)

// Helpers are the goroutines that will handle queued work before they wait again. The zero
// value is ready for use.
type Helpers struct {
	here    atomic.Int32
	patient atomic.Int32
	entered atomic.Uint32 // calls of Enter
	skip    atomic.Int32  // see yield
	stages  []Stage
}

// A Stage is a queue that helpers can work on.
type Stage interface {
	// Help handles the queued items on this goroutine, unless another one does so already.
	// It reports whether it handled any. Only a patient helper may wait for the disk.
	Help(patient bool) bool
	// Wake wakes the queue's own goroutine if items are queued that nobody handles.
	Wake()
}

// Add adds stages, in the order in which work usually passes through them. Call it before
// any goroutine enters.
func (h *Helpers) Add(s ...Stage) { h.stages = append(h.stages, s...) }

// Enter announces that this goroutine will call Leave soon, without waiting before. A
// patient one can also wait for the disk; that is only useful if the server has nothing
// else to do.
func (h *Helpers) Enter(patient bool) {
	h.here.Add(1)
	h.entered.Add(1)
	if patient {
		h.patient.Add(1)
	}
}

// Here reports whether any goroutine has entered.
func (h *Helpers) Here() bool { return h.here.Load() > 0 }

// Patient reports whether any goroutine has entered that can wait for the disk.
func (h *Helpers) Patient() bool { return h.patient.Load() > 0 }

// Leave handles the queued items of all stages until there are none, or until enough, which
// may be nil, returns true. It wakes the goroutines of the queues for the rest. Patient has
// the same value as for Enter.
func (h *Helpers) Leave(patient bool, enough func() bool) {
	if !patient {
		h.yield()
	}
	for again := true; again; {
		again = false
		for _, s := range h.stages {
			if enough != nil && enough() {
				again = false
				break
			}
			again = s.Help(patient) || again
		}
	}
	if patient {
		h.patient.Add(-1)
	}
	h.Pause()
}

// skipYields is the number of times that a lone helper does not yield, after that was useless.
const skipYields = 15

// yield lets other goroutines that are ready bring more work, since a batch costs less. But it also
// wakes a thread, so a server with little to do seldom tries it.
func (h *Helpers) yield() {
	if h.here.Load() == 1 && h.skip.Add(-1) >= 0 {
		return
	}
	before := h.entered.Load()
	runtime.Gosched()
	if h.entered.Load() == before && h.here.Load() == 1 {
		h.skip.Store(skipYields)
	} else {
		h.skip.Store(0)
	}
}

// Pause lets a helper wait, until Resume.
func (h *Helpers) Pause() {
	h.here.Add(-1)
	for _, s := range h.stages { // what was queued before the line above has woken nobody
		s.Wake()
	}
}

// Resume continues after Pause.
func (h *Helpers) Resume() { h.here.Add(1) }

// A Queue has many senders and one handler, which gets all waiting items at once. Whoever
// fills it must limit its length.
type Queue[T any] struct {
	helpers *Helpers
	handle  func([]T)
	after   func(more bool)

	filled atomic.Bool // items is not empty; written with mu locked

	mu     sync.Mutex
	work   sync.Cond // Run must look again
	items  []T
	spare  []T  // an empty slice to replace items
	busy   bool // handle runs
	closed bool
}

// New returns a queue. After each call of handle, the same goroutine calls after, which may
// be nil; more reports whether further items are queued. Another goroutine may already
// handle those. The queue is not a stage of the helpers until it is added there; helpers may
// be nil.
func New[T any](helpers *Helpers, handle func([]T), after func(more bool)) *Queue[T] {
	if helpers == nil {
		helpers = new(Helpers)
	}
	q := &Queue[T]{helpers: helpers, handle: handle, after: after}
	q.work.L = &q.mu
	return q
}

// Put adds an item and makes sure that it is handled, even if all helpers wait for this one.
// It reports false if the queue is closed.
func (q *Queue[T]) Put(item T) bool { return q.put(item, true) }

// PutSoon is Put for an item that nobody waits for while it is a helper.
func (q *Queue[T]) PutSoon(item T) bool { return q.put(item, false) }

func (q *Queue[T]) put(item T, wake bool) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return false
	}
	q.items = append(q.items, item)
	if len(q.items) == 1 {
		q.filled.Store(true)
	}
	if !q.busy && (wake || !q.helpers.Here()) {
		q.work.Signal()
	}
	return true
}

// Clear drops all items.
func (q *Queue[T]) Clear() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.items = nil
	q.filled.Store(false)
}

// Close makes Run return after the remaining items were handled.
func (q *Queue[T]) Close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.work.Broadcast()
}

// Run handles items until Close. One goroutine calls it.
func (q *Queue[T]) Run() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for {
		for q.busy || len(q.items) == 0 && !q.closed {
			q.work.Wait()
		}
		if len(q.items) == 0 {
			return
		}
		q.once()
	}
}

// Help implements [Stage].
func (q *Queue[T]) Help(bool) bool {
	if !q.filled.Load() {
		return false
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.busy || len(q.items) == 0 || q.closed {
		return false
	}
	q.once()
	return true
}

// once handles the items that are queued; q.mu is locked, but not meanwhile.
func (q *Queue[T]) once() {
	items := q.items
	q.items, q.spare, q.busy = q.spare, nil, true
	q.filled.Store(false)
	q.mu.Unlock()
	q.handle(items)
	clear(items)
	q.mu.Lock()
	q.busy = false
	if cap(items) <= keep {
		q.spare = items[:0]
	}
	more := len(q.items) > 0
	if more || q.closed {
		q.work.Signal()
	}
	if q.after != nil {
		q.mu.Unlock()
		q.after(more)
		q.mu.Lock()
	}
}

// keep is the greatest capacity of a slice that is used again.
const keep = 4096

// Wake implements [Stage].
func (q *Queue[T]) Wake() {
	if !q.filled.Load() {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.busy && len(q.items) > 0 {
		q.work.Signal()
	}
}
