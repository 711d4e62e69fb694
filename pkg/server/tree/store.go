package tree

import (
	"hash/maphash"
)

// store changes a memory. Functions that return a pointer to a record or an extra for a
// change copy its page first if a snapshot has it, so these pointers are valid until the next
// snapshot. Others may show an older copy after a change.
type store struct {
	*memory
	recordSlots, extraSlots, textSlots allocator
	bucketSlots, spillSlots            allocator
	hashed                             uint32 // znodes in the hash table

	longNumbers, aclNumbers, namesNumbers numbers
	longSizes                             longSizes

	adopts bool // see Tree.ApplyShared
}

func newStore(o Options) store {
	slots := func(size uint32) class { return class{size: size, slots: pageRecords} }
	const pages = 1<<32/pageRecords - 1
	s := store{
		memory:      &memory{epoch: 1, opts: o, seed: maphash.MakeSeed(), nbuckets: minBuckets},
		recordSlots: newAllocator(pages, slots(recordBytes)), extraSlots: newAllocator(pages, slots(extraBytes)),
		textSlots:   newAllocator(o.textPages(), textClasses()...),
		bucketSlots: newAllocator(pages, slots(bucketBytes)), spillSlots: newAllocator(pages, slots(bucketBytes)),
	}
	s.editBucket(0) // creates the page
	return s
}

// renew makes the memory writable in epoch: if it belongs to a snapshot, a copy of its tables
// replaces it.
func (s *store) renew(epoch uint32) {
	if s.epoch == epoch {
		return
	}
	m := *s.memory
	m.epoch = epoch
	m.records, m.extras, m.texts = m.records.copy(), m.extras.copy(), m.texts.copy()
	m.longs, m.access, m.names = m.longs.copy(), m.access.copy(), m.names.copy()
	m.buckets, m.spills = m.buckets.copy(), m.spills.copy()
	s.memory = &m
}

// edit returns the record of a znode for a change.
func (s *store) edit(i uint32) *record {
	return item(writable(&s.records, &s.recordSlots, i/pageRecords, s.epoch), i)
}

// editExtra returns the extra of a znode for a change. It creates it if there is none.
func (s *store) editExtra(i uint32) *extra {
	r := s.record(i)
	if r.extra != 0 {
		return item(writable(&s.extras, &s.extraSlots, r.extra/pageRecords, s.epoch), r.extra)
	}
	page, slot := s.extraSlots.take(0, s.epoch)
	x := &writable(&s.extras, &s.extraSlots, page, s.epoch)[slot]
	*x = extra{pzxid: r.czxid}
	s.edit(i).extra = page*pageRecords + slot
	return x
}

// add creates a record with a text and, if needed, an extra. It is not linked to any other.
func (s *store) add(name string, data []byte, keep bool, p *Persisted, acl uint32) uint32 {
	page, slot := s.recordSlots.take(0, s.epoch)
	i := page*pageRecords + slot
	*s.edit(i) = record{text: s.addText(name, data, keep)}
	s.setPersisted(i, p, acl)
	return i
}

func (s *store) setPersisted(i uint32, p *Persisted, acl uint32) {
	r := s.edit(i)
	r.czxid, r.mzxid, r.ctime, r.mtime, r.version, r.acl = p.Czxid, p.Mzxid, p.Ctime, p.Mtime, p.Version, acl
	if r.extra != 0 || p.Pzxid != p.Czxid || p.Owner != 0 || p.Cversion != 0 || p.Aversion != 0 {
		x := s.editExtra(i)
		x.owner, x.pzxid, x.cversion, x.aversion = p.Owner, p.Pzxid, p.Cversion, p.Aversion
	}
}

// drop frees everything that belongs to a znode. Nothing may refer to it any more.
func (s *store) drop(i uint32) {
	r := s.record(i)
	if r.extra != 0 {
		if x := s.extra(r.extra); x.names != 0 {
			s.dropNames(x.names)
		}
		dropSlot(&s.extras, &s.extraSlots, r.extra/pageRecords, r.extra%pageRecords, s.epoch)
	}
	s.dropText(r.text)
	dropSlot(&s.records, &s.recordSlots, i/pageRecords, i%pageRecords, s.epoch)
}

// dropSlot frees a slot, and its page if that is empty.
func dropSlot[P any](t *table[*P], a *allocator, page, slot, epoch uint32) {
	if a.put(page, slot) {
		t.set(epoch, page, nil)
	}
}
