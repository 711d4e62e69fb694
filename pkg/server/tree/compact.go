package tree

import "math"

// Compaction visits all records in the order of their numbers, and then all buckets. It moves
// what it finds in partial pages to the current page of its class. So each partial page either
// becomes the current one and is filled, or is emptied and dropped. Afterwards, less than an
// eighth of the pages is free. No slot needs a reference back to its znode.
//
// A move is a change like any other: it copies the pages that snapshots have.

// Urgency determines how much free space starts a compaction.
type Urgency uint8

// The urgencies.
const (
	Relaxed Urgency = iota // a third of one kind of memory is free
	Tight                  // an eighth is free; for a server that is short of memory
	Forced                 // always, and everything moves; for tests with small trees
)

// leastFree is the number of free bytes that are not worth a compaction. It is more than the
// current pages of all classes have.
const leastFree = 4 << 20

// The costs of the work in a step, in about nanoseconds.
const (
	stepCost  = 60_000
	visitCost = 15
	moveCost  = 200
	pageCost  = 10_000 // to create or copy one
	bytesCost = 4      // so many bytes are copied for a cost of 1
)

// sweep is the position of a compaction.
type sweep struct {
	running bool
	forced  bool
	longs   bool   // some of them are to be moved
	record  uint32 // the next one
	records uint32 // the last page to visit
	bucket  uint32 // the next one
	pinned  int64  // at least the bytes of partial pages with a record that cannot move
	cost    int    // of the current step, without pages
	moved   int    // in the current step
	path    []byte // reused by moveRecord
}

// NeedsCompaction reports whether [Tree.Compact] has work to do. Readers may call it.
func (t *Tree) NeedsCompaction(u Urgency) bool {
	if t.sweep.running || u == Forced {
		return true
	}
	for _, s := range t.spaces() {
		if s.wasteful(u) {
			return true
		}
	}
	return false
}

// wasteful reports whether enough is free for a compaction. What the last one could not free does
// not start another.
func (s *space) wasteful(u Urgency) bool {
	free, enough := s.held-s.live, s.held/3
	if u == Tight {
		enough = s.held / 8
	}
	settled := min(s.settled, 2*s.live) // see movableChildren
	return free > enough && free-settled > max(enough/4, leastFree)
}

// Compact does one step of a compaction, which takes about a tenth of a millisecond. It returns
// the number of things that it has moved, and reports whether more steps are needed. It does not
// change what readers and snapshots see, but it is a change for the owner's lock. Transactions
// may be applied between the steps.
func (t *Tree) Compact(u Urgency) (moved int, more bool) {
	if !t.NeedsCompaction(u) {
		return 0, false
	}
	t.renew(t.current.Load())
	if !t.sweep.running {
		t.beginSweep(u == Forced)
	}
	t.step(stepCost)
	return t.sweep.moved, t.sweep.running
}

func (t *Tree) beginSweep(forced bool) {
	t.sweep = sweep{running: true, forced: forced, record: pageRecords, records: t.recordSlots.numbers.last}
	t.sweep.longs = t.longSizes.beginMoving() || forced
}

// step continues the compaction until the work has cost budget.
func (t *Tree) step(budget int) {
	w := &t.sweep
	w.cost, w.moved = 0, 0
	for before := t.copiedPages(); w.cost+(t.copiedPages()-before)*pageCost < budget; w.cost += visitCost {
		switch page := w.record / pageRecords; {
		case page == 0 || page > w.records: // the number is 0 after the highest page
			if w.bucket >= t.nbuckets {
				t.endSweep()
				return
			}
			t.compactBucket(w.bucket)
			w.bucket++
		case t.records.at(page) == nil:
			w.record = (page + 1) * pageRecords
		default:
			if t.recordSlots.inUse(page, w.record%pageRecords) {
				t.compactZnode(w.record)
			}
			w.record++
		}
	}
}

func (t *Tree) endSweep() {
	t.sweep.running, t.sweep.path = false, nil
	for _, s := range t.spaces() {
		// More than this is from changes during the compaction, and the next one can free it.
		most := s.held / 8
		if s == &t.recordSlots.space {
			most += t.sweep.pinned
		}
		s.settled = min(s.held-s.live, most)
	}
}

func (s *store) copiedPages() int {
	return s.recordSlots.copied + s.extraSlots.copied + s.textSlots.copied + s.bucketSlots.copied + s.spillSlots.copied
}

// due reports whether the slots of a page are to be moved.
func (t *Tree) due(a *allocator, page uint32) bool { return t.sweep.forced || a.isPartial(page) }

// count notes that something of this size was moved.
func (w *sweep) count(size int) {
	w.moved++
	w.cost += moveCost + size/bytesCost
}

func (t *Tree) compactZnode(i uint32) {
	if t.sweep.longs {
		t.compactLongs(t.text(t.record(i).text))
		t.sweep.cost += moveCost / 2 // the text is not in the processor's cache
	}
	if t.due(&t.textSlots, t.record(i).text/pageUnits) {
		t.sweep.count(t.moveText(i))
	}
	if x := t.record(i).extra; x != 0 && t.due(&t.extraSlots, x/pageRecords) {
		t.moveExtra(i)
		t.sweep.count(int(extraBytes))
	}
	if !t.due(&t.recordSlots, i/pageRecords) || i == t.root {
		return
	}
	children := t.node(i).NumChildren()
	if children > movableChildren {
		t.sweep.pinned += int64(pageRecords * recordBytes)
		return
	}
	t.sweep.count(t.moveRecord(i))
	t.sweep.cost += (2 + children) * moveCost // for the references to it
}

// compactLongs replaces the longs of a text by copies. The runtime puts these into the free
// space of some spans, and frees the other spans.
func (t *Tree) compactLongs(text []byte) {
	name, data := longsOf(text)
	for _, i := range [...]uint32{name, data} {
		if i == 0 {
			continue
		}
		size := len(t.longs.at(i))
		if b := t.longSizes.band(size); b != nil && (b.moving || t.sweep.forced) {
			t.moveLong(i)
			t.sweep.count(size)
		}
	}
}

// compactBucket moves the spills of a bucket.
func (t *Tree) compactBucket(i uint32) {
	before := uint32(0) // the previous spill
	for next := t.bucket(i).more; next != 0; before, next = next, t.spill(next).more {
		if !t.due(&t.spillSlots, next/pageRecords) {
			continue
		}
		next = t.moveSpill(next)
		if before == 0 {
			t.editBucket(i).more = next
		} else {
			t.editSpill(before).more = next
		}
		t.sweep.count(int(bucketBytes))
	}
}

// crowded reports whether the pages for texts are about to run out, although many of them are
// partial. That takes a tree near its capacity that was not compacted, as during the replay of a log.
func (t *Tree) crowded() bool {
	a := &t.textSlots
	return a.pageCount() > a.limit-a.limit/16 && a.held-a.live > a.held/6
}

// makeRoom does a whole compaction at once.
func (t *Tree) makeRoom() {
	t.beginSweep(false)
	t.step(math.MaxInt)
}
