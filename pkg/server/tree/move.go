package tree

import (
	"bytes"
	"encoding/binary"
)

// movableChildren is the most children of a record that moves, because each of them refers to it.
// A record with more keeps its page, but its children fill half as much themselves.
const movableChildren = pageRecords / 2

// moveText gives the text of a znode another slot, and returns its size.
func (s *store) moveText(i uint32) int {
	r := s.edit(i)
	old := s.text(r.text)
	size := textSize(old)
	text, b := s.newText(size)
	copy(b, old[:size])
	s.dropTextSlot(r.text)
	r.text = text
	return size
}

// longsOf returns the indexes of the long name and the long data of a text; 0 if it has none.
func longsOf(text []byte) (name, data uint32) {
	if binary.LittleEndian.Uint16(text) == longText {
		name = binary.LittleEndian.Uint32(text[textHead:])
	}
	if binary.LittleEndian.Uint16(text[2:]) == longText {
		data = binary.LittleEndian.Uint32(text[dataStart(text):])
	}
	return name, data
}

// moveLong replaces a long by a copy. Readers that have the old one can keep it.
func (s *store) moveLong(i uint32) { s.longs.set(s.epoch, i, bytes.Clone(s.longs.at(i))) }

// moveSlot copies an element of a page to another slot, frees the old one, and returns the new number.
func moveSlot[T record | extra | bucket](t *table[*[pageRecords]T], a *allocator, from, epoch uint32) uint32 {
	page, slot := a.take(0, epoch)
	writable(t, a, page, epoch)[slot] = *item(t.at(from/pageRecords), from)
	dropSlot(t, a, from/pageRecords, from%pageRecords, epoch)
	return page*pageRecords + slot
}

// moveExtra gives the extra of a znode another slot.
func (s *store) moveExtra(i uint32) {
	r := s.edit(i)
	r.extra = moveSlot(&s.extras, &s.extraSlots, r.extra, s.epoch)
}

// moveSpill returns the new number of a spill. The caller must update the reference to it.
func (s *store) moveSpill(i uint32) uint32 { return moveSlot(&s.spills, &s.spillSlots, i, s.epoch) }

// moveRecord gives a znode other than the root another number, and updates all references to it.
// It returns the length of its path.
func (t *Tree) moveRecord(from uint32) int {
	t.sweep.path = t.appendPath(t.sweep.path[:0], from)
	to := moveSlot(&t.records, &t.recordSlots, from, t.epoch)
	t.renumber(t.hashOf(view(t.sweep.path)), from, to)
	r := t.record(to)
	if r.older != 0 {
		t.edit(r.older).newer = to
	} else {
		t.editExtra(r.parent).oldest = to
	}
	if r.newer != 0 {
		t.edit(r.newer).older = to
	} else {
		t.editExtra(r.parent).newest = to
	}
	x := *t.node(to).extra()
	for child := x.oldest; child != 0; child = t.record(child).newer {
		t.edit(child).parent = to
	}
	t.relink(&x, to)
	if t.parent.ref == from {
		t.parent.ref = to
	}
	return len(t.sweep.path)
}

// renumber replaces the number of a znode in the hash table.
func (s *store) renumber(hash, from, to uint32) {
	b := s.editBucket(s.bucketOf(hash))
	for b.find(from) < 0 {
		b = s.editSpill(b.more)
	}
	b.refs[b.find(from)] = to
}

// relink replaces the number of the znode with this extra in the list of its owner.
func (t *Tree) relink(x *extra, to uint32) {
	if x.next != 0 {
		t.editExtra(x.next).prev = to
	}
	if x.prev != 0 {
		t.editExtra(x.prev).next = to
		return
	}
	switch t.opts.KindOf(x.owner) {
	case Ephemeral:
		t.ephemerals[x.owner] = owned{first: to, n: t.ephemerals[x.owner].n}
	case Container:
		t.containers.first = to
	case TTL:
		t.ttls.first = to
	}
}
