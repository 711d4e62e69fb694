package tree

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// checkChildren compares all functions that list the children of n with want, which must be
// sorted.
func checkChildren(t testing.TB, n *Node, want []string) {
	t.Helper()
	answer := jute.AppendStrings(nil, want)
	if size := n.ChildrenSize(); size != len(answer) {
		t.Errorf("ChildrenSize is %d, want %d", size, len(answer))
	}
	if got := n.AppendChildren([]byte("before")); string(got) != "before"+string(answer) {
		t.Errorf("AppendChildren of %d children gives\n%q, want\n%q", len(want), got, answer)
	}
	if got := n.ChildNames([]string{"z"}); !slices.Equal(got[1:], want) || got[0] != "z" {
		t.Errorf("ChildNames gives %q, want %q", got, want)
	}
}

// TestChildrenAreSorted creates and deletes children in small and large directories, and
// lists them after one or many changes. The lists of older snapshots must not change.
func TestChildrenAreSorted(t *testing.T) {
	testutil.NoRace(t)
	type past struct {
		dir  *Node
		want []string
	}
	for seed := range int64(12) {
		r := rand.New(rand.NewSource(seed))
		s, names := newScript(), map[string]bool{}
		s.create("/dir", "")
		most := []int{6, 12, 40, 400}[seed%4]
		var pasts []past
		for range 3000 {
			name := fmt.Sprintf("%c%d\u00e9", 'a'+r.Intn(3), r.Intn(most))
			if names[name] {
				s.delete("/dir/" + name)
				delete(names, name)
			} else {
				s.create("/dir/"+name, "")
				names[name] = true
			}
			n, _ := s.Get("/dir")
			switch r.Intn(60) {
			case 0, 1, 2:
				checkChildren(t, n, slices.Sorted(maps.Keys(names)))
			case 3:
				s.Snapshot()
				pasts = append(pasts, past{n, slices.Sorted(maps.Keys(names))})
			}
			if t.Failed() {
				t.Fatalf("seed %d", seed)
			}
		}
		for _, p := range pasts {
			checkChildren(t, p.dir, p.want)
		}
	}
}

// TestSortNames sorts names that have a common prefix, or are a prefix of another name.
func TestSortNames(t *testing.T) {
	r := rand.New(rand.NewSource(1))
	for range 300 {
		begin := []string{"", "member-00000", "\x00"}[r.Intn(3)]
		var want []string
		var all []sortedName
		for range r.Intn(30) {
			name := begin
			for range r.Intn(12) {
				name += string(rune([]byte{0, 1, 'a', 'b', 0x7f}[r.Intn(5)]))
			}
			want, all = append(want, name), append(all, sortedName{name: []byte(name)})
		}
		slices.Sort(want)
		sortNames(all)
		for i := range all {
			if string(all[i].name) != want[i] {
				t.Fatalf("%q is at %d of %q", all[i].name, i, want)
			}
		}
	}
}

// TestChildrenWhileWriting lists children on several goroutines while the directory
// changes, like the pipeline. It is meant to run with the race detector.
func TestChildrenWhileWriting(t *testing.T) {
	s := newScript()
	s.create("/dir", "")
	for i := range 100 {
		s.create(fmt.Sprintf("/dir/%03d", i), "")
	}
	var mu sync.RWMutex
	var wg sync.WaitGroup
	done := make(chan struct{})
	for range 3 {
		wg.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
				}
				mu.RLock()
				n, _ := s.Get("/dir")
				answer, want := n.AppendChildren(nil), jute.AppendStrings(nil, n.ChildNames(nil))
				s.Snapshot()
				mu.RUnlock()
				if later := n.AppendChildren(nil); !bytes.Equal(answer, want) || !bytes.Equal(later, want) {
					t.Errorf("%q, after the snapshot %q, want %q", answer, later, want)
					return
				}
			}
		})
	}
	for i := range 1000 {
		path := fmt.Sprintf("/dir/%03d", i*7%200)
		mu.Lock()
		if _, there := s.Get(path); there {
			s.delete(path)
		} else {
			s.create(path, "")
		}
		mu.Unlock()
	}
	close(done)
	wg.Wait()
}

// BenchmarkChildren measures getChildren for directories of different sizes, and creates in
// these directories.
func BenchmarkChildren(b *testing.B) {
	for _, size := range []int{10, 1000, 100000} {
		s := newScript()
		s.create("/dir", "")
		for i := range size {
			s.create(fmt.Sprintf("/dir/member-%010d", i*7919%size), "")
		}
		var reply []byte
		list := func() {
			n, _ := s.Get("/dir")
			reply = n.AppendChildren(reply[:0])
		}
		c := &txn.Create{Path: "/dir/member-new", ParentCVersion: -1}
		d := &txn.Delete{Path: c.Path}
		create := func() {
			s.apply(proto.OpCreate, c)
			s.apply(proto.OpDelete, d)
		}
		for _, what := range []struct {
			name string
			do   func()
		}{
			{"create", create}, // each create is followed by a delete
			{"list", list},
			{"create after list", create},
			{"list and create", func() { list(); create() }},
			{"first list", func() { n, _ := s.Get("/dir"); n.forgetNames(); list() }},
		} {
			b.Run(fmt.Sprintf("%s/%d", what.name, size), func(b *testing.B) {
				b.ReportAllocs()
				before := cpuTime(b)
				for b.Loop() {
					what.do()
				}
				b.ReportMetric(float64(cpuTime(b)-before)/float64(b.N), "cpu-ns/op")
			})
		}
	}
}

// forgetNames drops the listing of the children, if there is one.
func (n Node) forgetNames() {
	if i := n.extra().names; i != 0 {
		n.m.names.at(i).listing.Store(nil)
	}
}

// cpuTime returns the CPU time that this process has used. Unlike the elapsed time, it
// hardly depends on the load of the machine.
func cpuTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	testutil.Must(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
