package tree

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/test/need"
)

// used returns the number of slots that are not free.
func (a *allocator) used() int {
	n := 0
	for page := range a.numbers.last {
		p := a.pages.at(page + 1)
		free := 0
		for i := range a.words {
			for w := a.free.at((page+1)*a.words + i); w != 0; w &= w - 1 {
				free++
			}
		}
		if free != int(p.left) {
			return -1
		}
		n += int(a.classes[p.class].slots) - free
	}
	return n
}

// pagesOf returns the number of pages in a table.
func pagesOf[P any](t table[*P]) int {
	n := 0
	for _, c := range t.chunks {
		for _, p := range c.items {
			if p != nil {
				n++
			}
		}
	}
	return n
}

// checkMemory compares the slots in use with what the znodes need.
func checkMemory(t testing.TB, tr *Tree) {
	t.Helper()
	extras, longs, names := 0, 0, 0
	textBytes, longBytes := 0, 0
	tr.node(tr.root).walk(nil, func(_ []byte, n Node) bool {
		if n.r.extra != 0 {
			extras++
		}
		if n.extra().names != 0 {
			names++
		}
		text := tr.text(n.r.text)
		textBytes += int(tr.textSlots.classes[classOfSize(textSize(text))].size)
		if name, data := longsOf(text); name != 0 || data != 0 {
			longBytes += len(tr.longs.at(name)) + len(tr.longs.at(data))
		}
		for _, at := range []int{0, 2} { // lengths of name and data
			if binary.LittleEndian.Uint16(tr.text(n.r.text)[at:]) == longText {
				longs++
			}
		}
		return true
	})
	checkLinks(t, tr)
	inUse := func(n numbers) int { return int(n.last) - len(n.free) }
	for _, c := range []struct {
		what      string
		got, want int
	}{
		{"records", tr.recordSlots.used(), tr.nodes},
		{"extras", tr.extraSlots.used(), extras},
		{"texts", tr.textSlots.used(), tr.nodes},
		{"znodes in the hash table", int(tr.hashed), tr.nodes - 1},
		{"long names and data", inUse(tr.longNumbers), longs},
		{"bytes of texts", int(tr.textSlots.live), textBytes},
		{"bytes of longs", int(tr.longSizes.live), longBytes},
		{"bytes in pages of records", int(tr.recordSlots.held), pagesOf(tr.records) * pageRecords * int(recordBytes)},
		{"pages of texts", int(tr.textSlots.pageCount()), pagesOf(tr.texts)},
		{"lists of names", inUse(tr.namesNumbers), names},
	} {
		if c.got != c.want {
			t.Errorf("%d %s, want %d", c.got, c.what, c.want)
		}
	}
}

// TestAllocator takes and frees slots of several sizes in random order. Snapshots keep the
// contents of the pages. At the end, no page may be left but those that are used next.
func TestAllocator(t *testing.T) {
	testutil.NoRace(t)
	type ref struct{ page, slot uint32 }
	type page [64]int
	type past struct {
		pages table[*page]
		want  map[ref]int
	}
	for seed := range int64(10) {
		r := rand.New(rand.NewSource(seed))
		const pageLimit = 1500 // about 1,000 are in use at the peak; without reuse, about 3,000 would be needed
		a := newAllocator(pageLimit, class{slots: 64}, class{slots: 20}, class{slots: 3}, class{slots: 1})
		pages, epoch, model := table[*page]{}, uint32(1), map[ref]int{}
		var pasts []past
		var live []ref // the keys of model, in an order that depends only on the seed
		for step := range 20000 {
			if r.Intn(500) == 0 {
				pasts = append(pasts, past{pages, maps.Clone(model)})
				pages = pages.copy()
				epoch++
			}
			if grow := step%4000 < 2500; r.Intn(10) < 3 == grow {
				if len(live) > 0 {
					i := r.Intn(len(live))
					x := live[i]
					live[i], live = live[len(live)-1], live[:len(live)-1]
					if delete(model, x); a.put(x.page, x.slot) {
						pages.set(epoch, x.page, nil)
					}
				}
				continue
			}
			number, slot := uint8(r.Intn(len(a.classes))), ref{}
			slot.page, slot.slot = a.take(number, epoch)
			if _, used := model[slot]; used || slot.slot >= a.classes[number].slots {
				t.Fatalf("seed %d step %d: slot %v of class %d is in use: %v", seed, step, slot, number, used)
			}
			writable(&pages, &a, slot.page, epoch)[slot.slot], model[slot] = step, step
			live = append(live, slot)
			if a.used() != len(model) {
				t.Fatalf("seed %d step %d: %d slots are used, want %d", seed, step, a.used(), len(model))
			}
		}
		for i, p := range append(pasts, past{pages, model}) {
			for x, want := range p.want {
				if got := p.pages.at(x.page)[x.slot]; got != want {
					t.Fatalf("seed %d snapshot %d: slot %v has %d, want %d", seed, i, x, got, want)
				}
			}
		}
		for x := range model {
			if a.put(x.page, x.slot) {
				pages.set(epoch, x.page, nil)
			}
		}
		if n := pagesOf(pages); n != len(a.classes) || a.used() != 0 {
			t.Errorf("seed %d: %d pages with %d slots in use are left", seed, n, a.used())
		}
	}
}

// TestLookup adds and removes znodes, many of them with equal hashes. The hash table grows and
// shrinks. Snapshots keep its old contents.
func TestLookup(t *testing.T) {
	type past struct {
		m    *memory
		want map[uint32]uint32
	}
	compare := func(m *memory, want map[uint32]uint32) {
		t.Helper()
		for ref, hash := range want {
			n := 0
			for found := range m.withHash(hash) {
				if found == ref {
					n++
				}
			}
			if n != 1 {
				t.Fatalf("znode %d with hash %x is there %d times, of %d", ref, hash, n, len(want))
			}
		}
	}
	s, model := newStore(Options{}), map[uint32]uint32{} // hashes by znode
	r := rand.New(rand.NewSource(1))
	var pasts []past
	last := uint32(0)
	for _, size := range []int{20000, 300, 5000, 0} {
		for len(model) != size {
			if r.Intn(4000) == 0 {
				pasts = append(pasts, past{s.memory, maps.Clone(model)})
				s.renew(s.epoch + 1)
			}
			if len(model) < size == (r.Intn(5) > 0) || len(model) == 0 {
				hash := r.Uint32()
				if r.Intn(20) == 0 {
					hash %= 50
				}
				last++
				model[last] = hash
				s.enter(hash, last)
				continue
			}
			for ref, hash := range model { // any
				s.leave(hash, ref)
				delete(model, ref)
				break
			}
		}
		compare(s.memory, model)
		if size == 20000 && s.nbuckets < 20000/bucketLoad {
			t.Errorf("%d buckets for %d znodes", s.nbuckets, size)
		}
	}
	for _, p := range pasts {
		compare(p.m, p.want)
	}
	if s.nbuckets != minBuckets || pagesOf(s.buckets) != 1 || s.spillSlots.used() != 0 {
		t.Errorf("the empty table has %d buckets on %d pages, and %d more", s.nbuckets, pagesOf(s.buckets), s.spillSlots.used())
	}
}

// TestEqualHashes creates two znodes whose paths have the same hash, and deletes one.
func TestEqualHashes(t *testing.T) {
	s, paths := newScript(), make(map[uint32]string)
	for i := 0; ; i++ {
		path := fmt.Sprintf("/lock-%d", i)
		first, found := paths[s.hashOf(path)]
		if !found {
			paths[s.hashOf(path)] = path
			continue
		}
		s.create(first, "first")
		if _, ok := s.Get(path); ok {
			t.Errorf("%s exists, but only %s was created", path, first)
		}
		s.create(path, "second")
		for path, want := range map[string]string{first: "first", path: "second"} {
			if n, ok := s.Get(path); !ok || string(n.Data()) != want {
				t.Errorf("%s exists: %v, want data %q", path, ok, want)
			}
		}
		s.delete(first)
		if _, ok := s.Get(first); ok {
			t.Errorf("%s exists after its deletion", first)
		}
		if n, ok := s.Get(path); !ok || string(n.Data()) != "second" {
			t.Errorf("%s is lost after the deletion of %s", path, first)
		}
		check(t, s.Tree)
		return
	}
}

// TestSizes stores names and data of all lengths around the limits, replaces the data, and
// deletes everything. Snapshots are alive meanwhile.
func TestSizes(t *testing.T) {
	testutil.NoRace(t)
	need.Integration(t)
	lengths := []int{0, 1, 3, 4, 5, 11, 12, 13, 100, nameMax - 5, nameMax - 4, nameMax, nameMax + 1, textMax - 9, textMax - 6, textMax - 5, textMax - 4, textMax, textMax + 1, 5 * textPage}
	s := newScript()
	pages := func() int { return pagesOf(s.records) + pagesOf(s.extras) + pagesOf(s.texts) }
	least := pages()
	name := func(n int) string { return strings.Repeat("n", n) }
	var snaps []*Snapshot
	var dumps []string
	keep := func() { snaps, dumps = append(snaps, s.Snapshot()), append(dumps, dump(s.Tree)) }
	for _, n := range lengths[1:] {
		for _, d := range lengths {
			s.create("/"+name(n)+fmt.Sprint(d), strings.Repeat("x", d))
		}
	}
	keep()
	for i, n := range lengths[1:] {
		for j, d := range lengths {
			path := "/" + name(n) + fmt.Sprint(d)
			data := strings.Repeat("y", lengths[(i+j)%len(lengths)])
			s.set(path, data, 1)
			if z, ok := s.Get(path); !ok || z.Name() != path[1:] || string(z.Data()) != data || z.Version() != 1 {
				t.Fatalf("name of %d bytes, data of %d: %v", n, len(data), ok)
			}
			if j == 3 {
				keep()
			}
		}
	}
	roundTrip(t, s.Tree)
	s.apply(proto.OpSetData, &txn.SetData{Path: "/" + name(1) + "0"})
	check(t, s.Tree)
	for _, n := range lengths[1:] {
		for _, d := range lengths {
			s.delete("/" + name(n) + fmt.Sprint(d))
		}
	}
	check(t, s.Tree)
	for i, snap := range snaps {
		if got := dumpSnapshot(snap); got != dumps[i] {
			t.Errorf("snapshot %d has changed", i)
		}
	}
	most := least + len(s.textSlots.classes) + 2 // each class may keep a page
	if n := pages(); n > most {
		t.Errorf("%d pages are left, want at most %d", n, most)
	}
}
