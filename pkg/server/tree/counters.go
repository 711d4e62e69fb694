package tree

import (
	"cmp"
	"iter"
	"strings"
)

// highCounter is half of the numbers that sequential znodes can have.
const highCounter = 1 << 30

// isHigh reports whether a stored cversion has reached highCounter. Apache ZooKeeper before 3.6 lets it overflow.
func isHigh(cversion int32) bool { return cversion >= highCounter || cversion < -1 }

// noteCounter records a znode whose counter is high. Its entry stays after a deletion, because each one takes a billion
// creations.
func (t *Tree) noteCounter(path string) {
	if t.highCounters == nil {
		t.highCounters = make(map[string]struct{})
	}
	t.highCounters[strings.Clone(path)] = struct{}{}
}

// HighCounters returns the znodes that have used at least half of their sequence numbers, in no particular order. It
// does not walk the tree.
func (t *Tree) HighCounters() iter.Seq2[string, Node] {
	return func(yield func(string, Node) bool) {
		for path := range t.highCounters {
			if n, ok := t.find(path); ok && isHigh(n.StoredCVersion()) && !yield(cmp.Or(path, "/"), n) {
				return
			}
		}
	}
}
