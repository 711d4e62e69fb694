package quorum

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/pkg/server/zab"
)

// A learner may apply more slowly than its leader commits. It then stops reading from the leader while too much waits to be
// applied. So it slows down a leader that needs its acknowledgements, and is dropped by one that does not.

const (
	proposalOverhead = 128 // bytes of memory beside the data
	backlogMarks     = 64  // within the limit
	backlogPause     = 2 * time.Millisecond
)

// An applier is a [Machine] that tells how far it has come, and how often its state was replaced.
type applier interface{ Applied() (zxid, replaced int64) }

// A backlog counts the bytes that were committed, and may not be applied yet.
type backlog struct {
	machine applier // nil if there is no limit
	limit   int64

	committed, applied atomic.Int64 // bytes since the start
	marked             int64        // committed at the last mark; it belongs to the loop

	mu       sync.Mutex
	marks    []backlogMark
	replaced int64
}

type backlogMark struct {
	zxid      zab.Zxid
	committed int64
}

// add counts proposals that the loop passes to the machine.
func (b *backlog) add(ps []zab.Proposal) {
	if b.machine == nil {
		return
	}
	size := len(ps) * proposalOverhead
	for i := range ps {
		size += len(ps[i].Data)
	}
	if committed := b.committed.Add(int64(size)); committed-b.marked > b.limit/backlogMarks {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.marks, b.marked = append(b.marks, backlogMark{ps[len(ps)-1].Zxid, committed}), committed
	}
}

// full reports whether too much waits. It asks the machine only after each limit of bytes.
func (b *backlog) full() bool {
	if b.committed.Load()-b.applied.Load() <= b.limit {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	zxid, replaced := b.machine.Applied()
	for len(b.marks) > 0 && (b.marks[0].zxid <= zab.Zxid(zxid) || replaced != b.replaced) { // a new state may never reach it
		b.applied.Store(b.marks[0].committed)
		b.marks = b.marks[1:]
	}
	b.replaced = replaced
	return b.committed.Load()-b.applied.Load() > b.limit
}

// awaitMachine waits while the backlog is full. It returns false if the link or the loop has ended.
func (r *linkReader) awaitMachine() bool {
	for r.p.backlog.full() {
		if !r.pause() || r.l.out.isClosed() || !pause(r.p.ctx, backlogPause) {
			return false
		}
	}
	return true
}
