package tree

import "errors"

// Usage is the memory of a tree in bytes. It does not include sessions, sorted lists of children,
// and pages that only snapshots have.
type Usage struct {
	// Live is what the znodes and their ACLs need. It is nearly equal for equal trees.
	Live int64
	// Held is Live and the free space between the znodes. [Tree.Compact] reduces it.
	Held int64
	// Paged is the part of Live for names and for data of up to 2 KB.
	Paged int64
	// MaxPaged is the value of Paged from which a leader must refuse writes that add to the tree.
	// It is three quarters of [Options.Capacity]. The rest is for the free space in pages, which
	// differs between servers.
	MaxPaged int64
}

// Usage returns the memory of the tree, in constant time.
func (t *Tree) Usage() Usage {
	fixed := int64(t.nbuckets)*int64(bucketBytes) + t.acls.bytes
	u := Usage{Live: fixed, Held: fixed, Paged: t.textSlots.live, MaxPaged: int64(t.textSlots.limit) * textPage / 4 * 3}
	for _, s := range t.spaces() {
		u.Live += s.live
		u.Held += s.held
	}
	return u
}

// space counts the bytes of one kind of memory.
type space struct {
	live, held int64
	settled    int64 // the free bytes that the last compaction has left
}

func (s *store) spaces() [5]*space {
	return [...]*space{&s.recordSlots.space, &s.extraSlots.space, &s.textSlots.space, &s.spillSlots.space, &s.longSizes.space}
}

// errCapacity is the reason why a tree cannot take another znode.
var errCapacity = errors.New("the znodes exceed the limit of 32 GiB for names and for data of up to 2 KB: delete znodes on the servers that still have them")

// textPages returns the highest number of a page with texts. A text has at least 16 bytes, so
// the numbers of records, extras and longs cannot run out before those of these pages.
func (o Options) textPages() uint32 {
	const most = 1<<32/pageUnits - 1
	if o.Capacity <= 0 {
		return most
	}
	return uint32(min(o.Capacity/textPage, most))
}

// The Go runtime puts objects of up to sharedMax bytes into spans with others of about the same
// size. A span stays in memory until all of them are garbage.
const (
	sharedMax = 32 << 10
	spanLongs = 11  // the most longs in a span
	bandWidth = 256 // bytes
)

// longSizes counts the bytes of longs. The runtime does not tell how full its spans are. So
// the free space is estimated from how much the longs of each band of sizes have shrunk.
type longSizes struct {
	space
	bands [sharedMax/bandWidth + 1]band
}

type band struct {
	live, held int64
	moving     bool // the current compaction copies these longs
}

func (l *longSizes) add(size int)    { l.change(size, int64(size)) }
func (l *longSizes) remove(size int) { l.change(size, -int64(size)) }

func (l *longSizes) change(size int, by int64) {
	l.live += by
	b := l.band(size)
	if b == nil {
		l.held += by
		return
	}
	b.live += by
	l.hold(b, min(max(b.held, b.live), b.live*spanLongs))
}

// band returns the band of a size; nil for longs that have spans of their own.
func (l *longSizes) band(size int) *band {
	if size > sharedMax {
		return nil
	}
	return &l.bands[size/bandWidth]
}

func (l *longSizes) hold(b *band, held int64) {
	l.held += held - b.held
	b.held = held
}

// beginMoving chooses the bands of which an eighth is free, and reports whether there are any.
func (l *longSizes) beginMoving() (some bool) {
	for i := range l.bands {
		b := &l.bands[i]
		if b.moving = b.held-b.live > b.held/8; b.moving {
			l.hold(b, b.live) // longs that are dropped from now on count as free again
			some = true
		}
	}
	return some
}
