package quorum

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/zkctl/zkctl/pkg/server/workqueue"
)

// inbox queues events from other goroutines for the loop, in order. Its methods are safe for
// concurrent use.
//
// The loop's state belongs to whoever holds turn: usually the goroutine of the loop, but a
// helper processes events, too (see package workqueue).
type inbox struct {
	wake    chan struct{} // has a value when there may be something to take
	turn    sync.Mutex
	process func(events []func()) // with turn locked
	unsent  []*link               // have packets to be written when turn is unlocked
	helpers *workqueue.Helpers

	filled atomic.Bool // events is not empty; written with mu locked

	mu     sync.Mutex
	room   *sync.Cond // the readers of links wait on it while the inbox is full
	events []func()
	spare  []func() // an empty slice to replace events
	load   int      // number of events, where a burst counts with all its packets
	closed bool
}

// inboxRoom is the load from which on readers of links wait.
const inboxRoom = 8192

// Helped is an optional part of a [Machine]: it has the helpers that the consensus shares
// with it.
type Helped interface {
	Helpers() *workqueue.Helpers
}

// helpersOf returns the helpers of a machine, or new ones.
func helpersOf(m Machine) *workqueue.Helpers {
	if h, ok := m.(Helped); ok {
		return h.Helpers()
	}
	return new(workqueue.Helpers)
}

func newInbox(helpers *workqueue.Helpers, process func(events []func())) *inbox {
	b := &inbox{wake: make(chan struct{}, 1), helpers: helpers, process: process}
	b.room = sync.NewCond(&b.mu)
	return b
}

// put adds an event without waiting; it returns false after the loop has ended.
func (b *inbox) put(event func()) bool { return b.add(event, 1, false, true) }

// putSoon is put for an event that nobody waits for while it is a helper.
func (b *inbox) putSoon(event func()) bool { return b.add(event, 1, false, false) }

// putWhenRoom waits for room and adds an event for n packets like putSoon; it returns false
// after the loop has ended.
func (b *inbox) putWhenRoom(n int, event func()) bool { return b.add(event, n, true, false) }

func (b *inbox) add(event func(), load int, wait, wake bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for wait && !b.closed && b.load >= inboxRoom {
		b.signal() // this goroutine may be the helper on which others rely
		b.room.Wait()
	}
	if b.closed {
		return false
	}
	b.events, b.load = append(b.events, event), b.load+load
	if len(b.events) == 1 {
		b.filled.Store(true)
	}
	if wake || !b.helpers.Here() {
		b.signal()
	}
	return true
}

// signal makes the loop look for events.
func (b *inbox) signal() {
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

// Help implements [workqueue.Stage].
func (b *inbox) Help(bool) bool {
	if b.empty() || !b.turn.TryLock() {
		return false
	}
	did := b.work()
	b.unlock()
	return did
}

// leave replaces [workqueue.Helpers.Leave] for a helper whose absence looks like a failure of this
// server. It processes the events, and wakes the machine's goroutines for the rest: one transaction
// can take seconds to prepare or apply, or wait that long for the tree.
func (b *inbox) leave() {
	b.Help(false)
	b.helpers.Pause()
}

// flushLater makes unlock write the packets that are queued on a link; turn is locked.
func (b *inbox) flushLater(l *link) {
	if !slices.Contains(b.unsent, l) {
		b.unsent = append(b.unsent, l)
	}
}

// unlock unlocks turn, and writes what the processed events have queued on links.
func (b *inbox) unlock() {
	var few [8]*link // usually all
	n := copy(few[:], b.unsent)
	for _, l := range b.unsent[n:] {
		l.out.signal()
	}
	for _, l := range b.unsent {
		l.pace.flushed()
	}
	clear(b.unsent)
	b.unsent = b.unsent[:0]
	b.turn.Unlock()
	for _, l := range few[:n] {
		l.flush()
	}
}

// Wake implements [workqueue.Stage].
func (b *inbox) Wake() {
	if !b.empty() && b.turn.TryLock() { // whoever has the turn looks again afterwards
		b.turn.Unlock()
		b.signal()
	}
}

// pause unlocks turn and calls wait, unless there are more events.
func (b *inbox) pause(wait func()) {
	b.unlock()
	if b.empty() {
		wait()
	}
	b.turn.Lock()
}

func (b *inbox) empty() bool { return !b.filled.Load() }

// work processes the queued events; turn is locked. It reports whether there were any.
func (b *inbox) work() bool {
	events := b.take()
	if len(events) == 0 {
		return false
	}
	b.process(events)
	clear(events)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.spare == nil && !b.closed {
		b.spare = events[:0]
	}
	return true
}

// take removes and returns all events.
func (b *inbox) take() []func() {
	b.mu.Lock()
	defer b.mu.Unlock()
	events := b.events
	b.events, b.spare = b.spare, nil
	b.filled.Store(false)
	if b.load >= inboxRoom {
		b.room.Broadcast()
	}
	b.load = 0
	return events
}

// close refuses all further events and drops those not taken.
func (b *inbox) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed, b.events = true, nil
	b.filled.Store(false)
	b.room.Broadcast()
}
