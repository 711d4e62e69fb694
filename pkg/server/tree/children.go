package tree

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math/bits"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/zkctl/zkctl/pkg/server/jute"
)

// Clients get the names of children sorted by bytes, so that the answer does not depend on
// the server or its history. Few names are sorted for each answer. If there are many, the
// first reader creates a listing, which later readers share.

// fewChildren is the highest number of children without a listing.
const fewChildren = 8

// childNames is where readers put the listing of a znode with many children. A change of the
// children in a later epoch replaces it, because readers of the snapshot may still use it.
type childNames struct {
	epoch    uint32
	listing  atomic.Pointer[listing]
	renewing sync.Mutex // locked by the reader that creates a listing
}

// listing holds the names of the children at the time it was made, and the changes since
// then. Readers replace a listing and never write to it. A change of the tree, which
// excludes readers, may append to changed.
type listing struct {
	names   []byte   // sorted, each as a jute string
	ends    []int    // where each of them ends
	changed []string // created or deleted since then, in order; possibly both
}

// noteChild records that a child was added or removed, in constant time. x is the extra of
// the parent, for a change. The listing is dropped when it is no longer needed, or when so
// much has changed since the last read that sorting again costs no more than an update.
func (s *store) noteChild(x *extra, name string) {
	if x.names == 0 {
		if x.children > fewChildren {
			x.names = s.namesNumbers.take()
			s.names.set(s.epoch, x.names, &childNames{epoch: s.epoch})
		}
		return
	}
	if x.children <= fewChildren/2 {
		s.dropNames(x.names)
		x.names = 0
		return
	}
	c := s.names.at(x.names)
	l := c.listing.Load()
	if c.epoch != s.epoch {
		c = &childNames{epoch: s.epoch}
		if l != nil {
			l = &listing{names: l.names, ends: l.ends, changed: slices.Clip(l.changed)}
			c.listing.Store(l)
		}
		s.names.set(s.epoch, x.names, c)
	}
	switch {
	case l == nil:
	case len(l.changed) > int(x.children)/4:
		c.listing.Store(nil)
	default:
		l.changed = append(l.changed, name)
	}
}

func (s *store) dropNames(i uint32) {
	s.names.set(s.epoch, i, nil)
	s.namesNumbers.put(i)
}

// listing returns an up-to-date listing of many children; names is that of the extra.
func (n Node) listing(names uint32) *listing {
	c := n.m.names.at(names)
	if l := c.listing.Load(); l != nil && len(l.changed) == 0 {
		return l
	}
	return n.renewListing(c)
}

// renewListing creates a listing. Concurrent readers wait for it, and share it.
func (n Node) renewListing(c *childNames) *listing {
	c.renewing.Lock()
	defer c.renewing.Unlock()
	l := c.listing.Load()
	if l == nil {
		l = n.sorted()
	} else if len(l.changed) > 0 {
		l = n.merge(l)
	}
	c.listing.Store(l)
	return l
}

// sorted makes a listing by sorting all names.
func (n Node) sorted() *listing {
	all, size := make([]sortedName, 0, n.NumChildren()), 0
	n.each(func(c Node) bool {
		name := n.m.name(c.r)
		all = append(all, sortedName{name: name})
		size += 4 + len(name)
		return true
	})
	sortNames(all)
	l := newListing(size, len(all))
	for i := range all {
		l.add(all[i].name)
	}
	return l
}

// few appends the sorted names of few children to names.
func (n Node) few(names [][]byte) [][]byte {
	for i := n.extra().oldest; i != 0; {
		r := n.m.record(i)
		name := n.m.name(r)
		at := len(names)
		names = append(names, name)
		for ; at > 0 && bytes.Compare(names[at-1], name) > 0; at-- {
			names[at] = names[at-1]
		}
		names[at] = name
		i = r.newer
	}
	return names
}

// sortedName is a name with, as a number, the eight bytes that are most likely to differ
// from those of the other names.
type sortedName struct {
	word uint64
	name []byte
}

// sortNames sorts names by their bytes. Most lists have names with a common prefix, such as
// those of sequential znodes, so the bytes after it are compared first.
func sortNames(all []sortedName) {
	if len(all) == 0 {
		return
	}
	alike := all[0].name
	for i := range all {
		n := min(len(alike), len(all[i].name))
		for !bytes.Equal(alike[:n], all[i].name[:n]) {
			n--
		}
		alike = alike[:n]
	}
	for i := range all {
		all[i].word = bits.ReverseBytes64(word(all[i].name[len(alike):]))
	}
	slices.SortFunc(all, func(a, b sortedName) int {
		if a.word != b.word {
			return cmp.Compare(a.word, b.word)
		}
		return bytes.Compare(a.name, b.name)
	})
}

// word is the first up to eight bytes of s, little endian.
func word(s []byte) uint64 {
	if len(s) >= 8 {
		return binary.LittleEndian.Uint64(s)
	}
	var b [8]byte
	copy(b[:], s)
	return binary.LittleEndian.Uint64(b[:])
}

// merge creates a listing from an older one and the changes since then. It copies all
// names, but compares only a few.
func (n Node) merge(old *listing) *listing {
	changed, size := slices.Clone(old.changed), len(old.names)
	slices.Sort(changed)
	changed = slices.Compact(changed)
	for _, name := range changed {
		size += 4 + len(name)
	}
	l, from := newListing(size, len(old.ends)+len(changed)), 0
	path := []byte(n.m.path(n.ref) + "/")
	parent := len(path)
	for _, name := range changed {
		to, there := old.find(name)
		l.addRange(old, from, to)
		if from = to; there {
			from++
		}
		path = append(path[:parent], name...)
		if c, ok := n.m.find(view(path)); ok {
			l.add(n.m.name(c.r))
		}
	}
	l.addRange(old, from, len(old.ends))
	return l
}

func newListing(size, names int) *listing {
	return &listing{names: make([]byte, 0, size), ends: make([]int, 0, names)}
}

func (l *listing) add(name []byte) {
	l.names = jute.AppendBuffer(l.names, name)
	l.ends = append(l.ends, len(l.names))
}

// addRange adds the names of old from one index up to another.
func (l *listing) addRange(old *listing, from, to int) {
	start := old.start(from)
	shift := len(l.names) - start
	l.names = append(l.names, old.names[start:old.start(to)]...)
	for _, end := range old.ends[from:to] {
		l.ends = append(l.ends, end+shift)
	}
}

// start returns the offset at which the name with index i begins.
func (l *listing) start(i int) int {
	if i == 0 {
		return 0
	}
	return l.ends[i-1]
}

// name returns the name with index i.
func (l *listing) name(i int) []byte { return l.names[l.start(i)+4 : l.ends[i]] }

// find returns the index of name, or the one that it would have, and whether it exists.
func (l *listing) find(name string) (int, bool) {
	i := sort.Search(len(l.ends), func(i int) bool { return string(l.name(i)) >= name })
	return i, i < len(l.ends) && string(l.name(i)) == name
}

// AppendChildren appends the names of the children as a jute vector of strings,
// in the order of their bytes.
func (n Node) AppendChildren(b []byte) []byte {
	x := n.extra()
	b = jute.AppendInt(b, x.children)
	if x.names != 0 {
		return append(b, n.listing(x.names).names...)
	}
	var few [fewChildren][]byte
	for _, name := range n.few(few[:0]) {
		b = jute.AppendBuffer(b, name)
	}
	return b
}

// SharedChildren returns what [Node.AppendChildren] appends after the count, without a copy, or
// nil if there are only few children. The bytes never change, and the caller may keep them.
func (n Node) SharedChildren() []byte {
	if names := n.extra().names; names != 0 {
		return n.listing(names).names
	}
	return nil
}

// ChildrenCached reports whether the sorted names of the children are cached. cacheable is
// false for a short list, which needs no sorting.
func (n Node) ChildrenCached() (cached, cacheable bool) {
	x := n.extra()
	if x.names == 0 {
		return false, false
	}
	l := n.m.names.at(x.names).listing.Load()
	return l != nil && len(l.changed) == 0, true
}

// ChildrenSize returns the number of bytes that [Node.AppendChildren] appends.
func (n Node) ChildrenSize() int {
	size := 4
	if names := n.extra().names; names != 0 {
		return size + len(n.listing(names).names)
	}
	n.each(func(c Node) bool { size += 4 + len(n.m.name(c.r)); return true })
	return size
}

// ChildNames appends the names of the children to dst, in the order of their
// bytes.
func (n Node) ChildNames(dst []string) []string {
	l := n.sorted()
	text := string(l.names)
	dst = slices.Grow(dst, len(l.ends))
	for i, end := range l.ends {
		dst = append(dst, text[l.start(i)+4:end])
	}
	return dst
}
