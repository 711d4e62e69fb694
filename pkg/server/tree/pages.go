package tree

import (
	"math/bits"
	"slices"
)

const (
	chunkBits = 6
	chunkSize = 1 << chunkBits
)

// table is an array that snapshots can keep while it changes. It consists of chunks. A
// change copies a chunk of an older epoch first.
type table[T any] struct{ chunks []*chunk[T] }

type chunk[T any] struct {
	epoch uint32
	items [chunkSize]T
}

func (t *table[T]) at(i uint32) T { return *t.chunks[i>>chunkBits].item(i) }

// item returns an element of a table that snapshots do not have, for a change.
func (t *table[T]) item(i uint32) *T { return t.chunks[i>>chunkBits].item(i) }

// set replaces an element. The table grows if there is none with this index.
func (t *table[T]) set(epoch, i uint32, x T) {
	for int(i>>chunkBits) >= len(t.chunks) {
		t.chunks = append(t.chunks, &chunk[T]{epoch: epoch})
	}
	at := &t.chunks[i>>chunkBits]
	if (*at).epoch != epoch {
		c := **at
		c.epoch = epoch
		*at = &c
	}
	(*at).items[i%chunkSize] = x
}

// copy returns a table with the same contents that may be changed in a new epoch.
func (t *table[T]) copy() table[T] { return table[T]{slices.Clone(t.chunks)} }

// numbers hands out indexes of a table, from 1 on, and reuses those that were returned.
type numbers struct {
	last uint32
	free []uint32
}

func (n *numbers) take() uint32 {
	if i := len(n.free) - 1; i >= 0 {
		x := n.free[i]
		n.free = n.free[:i]
		return x
	}
	n.last++
	return n.last
}

func (n *numbers) put(x uint32) { n.free = append(n.free, x) }

// pageSet has a bit for each page that was created or copied in an epoch.
type pageSet struct {
	epoch uint32
	bits  []uint64
}

func (s *pageSet) has(page, epoch uint32) bool {
	word := int(page / 64)
	return s.epoch == epoch && word < len(s.bits) && s.bits[word]>>(page%64)&1 != 0
}

func (s *pageSet) add(page, epoch uint32) {
	if s.epoch != epoch {
		clear(s.bits)
		s.epoch = epoch
	}
	word := int(page / 64)
	for word >= len(s.bits) {
		s.bits = append(s.bits, 0)
	}
	s.bits[word] |= 1 << (page % 64)
}

func (s *pageSet) remove(page uint32) {
	if word := int(page / 64); word < len(s.bits) {
		s.bits[word] &^= 1 << (page % 64)
	}
}

// allocator divides pages into slots of equal size, and knows which of them are free. It
// belongs to the writer of a tree. The pages themselves are in a table.
//
// Using a slot in a page of an older epoch means to copy the whole page. Therefore such a
// page gets new contents only if an eighth of it is free.
type allocator struct {
	classes []class
	numbers numbers
	limit   uint32          // highest number of a page
	pages   table[pageInfo] // never shared, so the epoch of its chunks does not matter
	words   uint32          // in free, for each page
	free    table[uint64]   // a bit for each slot
	owned   pageSet         // pages that no snapshot has

	space      // of the slots
	copied int // pages that writable has created or copied
}

// class is a size of slots.
type class struct {
	size    uint32 // of a slot, in bytes
	slots   uint32 // in a page
	current uint32 // the page whose slots are used next; 0 at first
	partial uint32 // the first of the other pages of which an eighth is free; 0 if there is none
}

type pageInfo struct {
	prev, next uint32 // in the list of partial pages
	left       uint16 // free slots
	class      uint8
}

// newAllocator returns an allocator for pages with these classes of slots, the smallest ones
// first.
func newAllocator(limit uint32, classes ...class) allocator {
	a := allocator{classes: classes, limit: limit, words: (classes[0].slots + 63) / 64}
	a.pages.set(0, 0, pageInfo{})
	return a
}

// enough is the number of free slots from which on a page of an older epoch is used again.
func (c *class) enough() uint32 { return max(c.slots/8, 1) }

// take reserves a slot. Before its first use, the caller must get the page from writable.
func (a *allocator) take(number uint8, epoch uint32) (page, slot uint32) {
	c := &a.classes[number]
	p := a.pages.item(c.current)
	if p.left == 0 || uint32(p.left) < c.enough() && !a.owned.has(c.current, epoch) {
		c.current = a.another(number)
		p = a.pages.item(c.current)
	}
	p.left--
	a.live += int64(c.size)
	first := c.current * a.words
	i := first
	for a.free.at(i) == 0 {
		i++
	}
	word := a.free.item(i)
	bit := bits.TrailingZeros64(*word)
	*word &^= 1 << bit
	return c.current, (i-first)*64 + uint32(bit)
}

// another returns a page with free slots: a partial one or a new one.
func (a *allocator) another(number uint8) uint32 {
	c := &a.classes[number]
	if page := c.partial; page != 0 {
		a.unlist(c, page)
		return page
	}
	page := a.numbers.take()
	if page > a.limit {
		panic(errCapacity) // a leader without this limit has accepted too much
	}
	a.held += int64(c.size * c.slots)
	a.owned.remove(page)
	a.pages.set(0, page, pageInfo{class: number, left: uint16(c.slots)})
	for i := range a.words {
		var free uint64
		if n := int(c.slots) - int(i*64); n > 0 {
			free = ^uint64(0) >> max(64-n, 0)
		}
		a.free.set(0, page*a.words+i, free)
	}
	return page
}

// put frees a slot. It reports whether the page has no used slots left. Its number is then
// free, too, and the caller must drop the page.
func (a *allocator) put(page, slot uint32) (empty bool) {
	p := a.pages.item(page)
	c := &a.classes[p.class]
	*a.free.item(page*a.words + slot/64) |= 1 << (slot % 64)
	p.left++
	a.live -= int64(c.size)
	if page == c.current {
		return false
	}
	left := uint32(p.left)
	if left == c.slots {
		if left > c.enough() {
			a.unlist(c, page)
		}
		a.numbers.put(page)
		a.held -= int64(c.size * c.slots)
		return true
	}
	if left == c.enough() {
		p.prev, p.next = 0, c.partial
		if c.partial != 0 {
			a.pages.item(c.partial).prev = page
		}
		c.partial = page
	}
	return false
}

// inUse reports whether a slot is reserved. The page must have existed at some time.
func (a *allocator) inUse(page, slot uint32) bool {
	return a.free.at(page*a.words+slot/64)>>(slot%64)&1 == 0
}

// isPartial reports whether a page is in the list of partial pages.
func (a *allocator) isPartial(page uint32) bool {
	p := a.pages.item(page)
	c := &a.classes[p.class]
	return page != c.current && uint32(p.left) >= c.enough()
}

// pageCount returns the number of pages that exist.
func (a *allocator) pageCount() uint32 { return a.numbers.last - uint32(len(a.numbers.free)) }

// unlist removes a page from the list of partial pages.
func (a *allocator) unlist(c *class, page uint32) {
	p := a.pages.item(page)
	if p.prev != 0 {
		a.pages.item(p.prev).next = p.next
	} else {
		c.partial = p.next
	}
	if p.next != 0 {
		a.pages.item(p.next).prev = p.prev
	}
}

// writable returns a page that may be changed in epoch: the one in the table, or a copy that
// replaces it there. It stays the same until the next epoch.
func writable[P any](t *table[*P], a *allocator, page, epoch uint32) *P {
	if a.owned.has(page, epoch) {
		return t.at(page)
	}
	a.copied++
	p := new(P)
	if int(page>>chunkBits) < len(t.chunks) {
		if old := t.at(page); old != nil {
			*p = *old
		}
	}
	t.set(epoch, page, p)
	a.owned.add(page, epoch)
	return p
}
