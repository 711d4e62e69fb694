package tree

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand"
	"runtime"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// checkLinks follows the lists of siblings and of owners in both directions.
func checkLinks(t testing.TB, tr *Tree) {
	t.Helper()
	tr.node(tr.root).walk(nil, func(path []byte, n Node) bool {
		older := uint32(0)
		n.each(func(c Node) bool {
			if c.r.parent != n.ref || c.r.older != older {
				t.Errorf("%s/%s has parent %d and sibling %d, want %d and %d", path, c.Name(), c.r.parent, c.r.older, n.ref, older)
			}
			older = c.ref
			return true
		})
		if n.extra().newest != older {
			t.Errorf("the newest child of %s is %d, want %d", path, n.extra().newest, older)
		}
		return true
	})
	lists := []owned{tr.containers, tr.ttls}
	for _, o := range tr.ephemerals {
		lists = append(lists, o)
	}
	for _, o := range lists {
		prev, n := uint32(0), 0
		for i := range tr.owned(o) {
			if !tr.recordSlots.inUse(i/pageRecords, i%pageRecords) || tr.node(i).extra().prev != prev {
				t.Fatalf("znode %d in a list of an owner is free, or does not follow %d", i, prev)
			}
			prev, n = i, n+1
		}
		if n != o.n {
			t.Errorf("%d znodes in a list of an owner, want %d", n, o.n)
		}
	}
}

// settle compacts until nothing is left to do, and returns how much has moved.
func settle(t *testing.T, tr *Tree, u Urgency) (moved int) {
	t.Helper()
	for steps := 0; tr.NeedsCompaction(u); steps++ {
		n, _ := tr.Compact(u)
		if moved += n; n > stepCost/moveCost+5 || steps > 100_000 {
			t.Fatalf("step %d has moved %d things", steps, n)
		}
	}
	return moved
}

func streamOf(t *testing.T, s *Snapshot) []byte {
	t.Helper()
	var b bytes.Buffer
	_, err := s.WriteTo(&b)
	testutil.Must(t, err)
	return b.Bytes()
}

// thin creates n znodes below ten parents, and deletes nine of ten at random.
func (s *script) thin(n int, create func(path string)) {
	path := func(i int) string { return fmt.Sprintf("/p%d/n%d", i%10, i) }
	for i := range 10 {
		s.create(fmt.Sprintf("/p%d", i), "")
	}
	for i := range n {
		create(path(i))
	}
	for _, i := range rand.New(rand.NewSource(1)).Perm(n)[n/10:] {
		s.delete(path(i))
	}
}

// growInSteps lets n values grow from 200 to 1800 bytes. At each step, one of twenty stops.
func (s *script) growInSteps(n int) {
	order := rand.New(rand.NewSource(1)).Perm(n)
	for i := range n {
		s.create(fmt.Sprint("/n", i), "")
	}
	for size := 200; size <= 1800; size += 100 {
		data := strings.Repeat("x", size)
		stopped := make(map[int]bool)
		for _, i := range order[len(order):cap(order)] {
			stopped[i] = true
		}
		for i := range n {
			if !stopped[i] {
				s.set(fmt.Sprint("/n", i), data, 1)
			}
		}
		order = order[:len(order)-n/20]
	}
}

// TestCompaction leaves most of the pages free in several ways. A compaction must free them, and
// change neither the tree nor an earlier snapshot.
func TestCompaction(t *testing.T) {
	testutil.NoRace(t)
	for name, load := range map[string]func(*script){
		"values grow in steps": func(s *script) { s.growInSteps(3000) },
		"most values are deleted": func(s *script) {
			s.thin(10_000, func(path string) { s.create(path, strings.Repeat("x", 1000)) })
		},
		"most tiny ephemerals are deleted": func(s *script) {
			s.thin(100_000, func(path string) {
				s.session = 1 + s.zxid%50
				s.apply(proto.OpCreate, &txn.Create{Path: path, Ephemeral: true, ParentCVersion: -1})
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScript()
			load(s)
			before, snap := s.Usage(), s.Snapshot()
			want := streamOf(t, snap)
			moved := settle(t, s.Tree, Relaxed)
			after := s.Usage()
			most := after.Live*8/7 + 1<<20
			if moved == 0 || after.Live != before.Live || after.Held > most || before.Held < 2*most {
				t.Errorf("%+v before and %+v after %d moves, want at most %d bytes held", before, after, moved, most)
			}
			if !bytes.Equal(streamOf(t, snap), want) || !bytes.Equal(streamOf(t, s.Snapshot()), want) {
				t.Error("the compaction has changed the snapshot or the tree")
			}
			check(t, s.Tree)
		})
	}
}

// TestCompactionOfLongData: data that is not in pages must not keep the spans of the runtime.
func TestCompactionOfLongData(t *testing.T) {
	inSpans := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapInuse)
	}
	s, data := newScript(), make([]byte, 3000)
	empty := inSpans()
	s.thin(20_000, func(path string) { s.apply(proto.OpCreate, &txn.Create{Path: path, Data: data, ParentCVersion: -1}) })
	before := inSpans() - empty
	settle(t, s.Tree, Relaxed)
	if after, live := inSpans()-empty, s.Usage().Live; before < 4*live || after > 2*live {
		t.Errorf("%d bytes in spans before and %d after the compaction, for %d live bytes", before, after, live)
	}
	check(t, s.Tree)
}

// TestCompactionWhileWriting changes a tree of many pages between the steps, and takes snapshots.
// The same tree without compaction is the model.
func TestCompactionWhileWriting(t *testing.T) {
	r := rand.New(rand.NewSource(1))
	got, want := newScript(), newScript()
	var snaps [][2]*Snapshot
	moved := 0
	for step := range 40_000 {
		path := fmt.Sprint("/p", r.Intn(12))
		for range min(r.Intn(20), 1+r.Intn(2)) {
			path += fmt.Sprint("/", r.Intn(400>>strings.Count(path[1:], "/")>>strings.Count(path[1:], "/")))
		}
		if r.Intn(50) == 0 {
			path += strings.Repeat("n", nameMax)
		}
		data := bytes.Repeat([]byte{byte(step)}, r.Intn(1<<r.Intn(13)))
		op, body := proto.OpSetData, txn.Body(&txn.SetData{Path: path, Data: data})
		switch k, grows := r.Intn(10), step%20_000 < 12_000; {
		case k < 7 && grows || k == 0:
			op = []proto.Op{proto.OpCreate, proto.OpCreateContainer, proto.OpCreateTTL}[r.Intn(3)]
			body = &txn.Create{Path: path, Data: data, Ephemeral: r.Intn(2) == 0, TTL: 5, ParentCVersion: -1}
		case k < 8 && len(path) > len("/p10"):
			op, body = proto.OpDelete, &txn.Delete{Path: path}
		}
		got.apply(op, body)
		want.apply(op, body)
		if step%10 == 0 {
			got.renew(got.current.Load())
			if !got.sweep.running {
				got.beginSweep(r.Intn(4) == 0)
			}
			got.step(stepCost)
			moved += got.sweep.moved
		}
		if step%4000 == 3999 {
			snaps = append(snaps, [2]*Snapshot{got.Snapshot(), want.Snapshot()})
			check(t, got.Tree)
		}
	}
	for i, pair := range snaps {
		if !bytes.Equal(streamOf(t, pair[0]), streamOf(t, pair[1])) {
			t.Errorf("snapshot %d differs", i)
		}
	}
	if moved == 0 || got.recordSlots.numbers.last < 5 {
		t.Errorf("%d moves in %d pages of records", moved, got.recordSlots.numbers.last)
	}
}

// TestCompactionEnds: parents that cannot move keep their pages, and start no further compaction.
func TestCompactionEnds(t *testing.T) {
	testutil.NoRace(t)
	s := newScript()
	const parents = 300
	for p := range parents {
		s.create(fmt.Sprint("/", p), "")
		for c := range pageRecords - 1 {
			s.create(fmt.Sprint("/", p, "/", c), "")
		}
	}
	for p := range parents {
		for c := movableChildren + 1; c < pageRecords-1; c++ {
			s.delete(fmt.Sprint("/", p, "/", c))
		}
	}
	if settle(t, s.Tree, Tight) == 0 {
		t.Error("nothing has moved")
	}
}

// TestCapacity keeps a small tree at MaxPaged, with values that leave most of their pages free.
// Nothing calls Compact, as during the replay of a log.
func TestCapacity(t *testing.T) {
	testutil.NoRace(t)
	o := Options{Capacity: 16 << 20}
	s := &script{Tree: New(o)}
	for size := 500; size <= 2000; size += 300 {
		data, n := strings.Repeat("x", size), 0
		for ; s.Usage().Paged < s.Usage().MaxPaged; n++ {
			s.create(fmt.Sprint("/", size, "-", n), data)
		}
		for i := range n {
			if i%8 != 0 {
				s.delete(fmt.Sprint("/", size, "-", i))
			}
		}
	}
	check(t, s.Tree)
	stream := streamOf(t, s.Snapshot())
	if _, err := Read(bytes.NewReader(stream), o); err != nil {
		t.Error(err)
	}
	if _, err := Read(bytes.NewReader(stream), Options{Capacity: 1 << 20}); !errors.Is(err, errCapacity) {
		t.Errorf("a snapshot that is too large: %v", err)
	}
	if got := New(Options{}).Usage().MaxPaged; got>>20 != 24<<10-1 {
		t.Errorf("the default limit is %d", got)
	}
}
