package tree

import (
	"bufio"
	"bytes"
	"flag"
	"fmt"
	"io"
	"math/rand"
	"runtime"
	"runtime/metrics"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

const benchNodes = 1_000_000

// bigTree returns a tree with a thousand parents. Each has a thousand znodes with 100
// bytes.
func bigTree(b *testing.B) (*script, []string) {
	b.Helper()
	s := newScript()
	data := string(make([]byte, 100))
	paths := make([]string, 0, benchNodes)
	for i := range benchNodes / 1000 {
		parent := fmt.Sprintf("/service-%03d", i)
		s.create(parent, "")
		for j := range 1000 {
			path := fmt.Sprintf("%s/znode-%010d", parent, j)
			s.create(path, data)
			paths = append(paths, path)
		}
	}
	rand.New(rand.NewSource(1)).Shuffle(len(paths), func(i, j int) { paths[i], paths[j] = paths[j], paths[i] })
	return s, paths
}

func BenchmarkMillion(b *testing.B) {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	s, paths := bigTree(b)
	runtime.GC()
	runtime.ReadMemStats(&after)
	perNode := float64(after.HeapAlloc-before.HeapAlloc)/benchNodes - 16 - 32 // without the slice and the strings of paths

	b.Run("get", func(b *testing.B) {
		b.ReportAllocs()
		b.ReportMetric(perNode, "B/znode")
		for i := range b.N {
			if _, ok := s.Get(paths[i%len(paths)]); !ok {
				b.Fatal(paths[i%len(paths)])
			}
		}
	})
	set := &txn.SetData{Data: make([]byte, 100)}
	b.Run("setData", func(b *testing.B) {
		b.ReportAllocs()
		for i := range b.N {
			set.Path = paths[i%len(paths)]
			s.apply(proto.OpSetData, set)
		}
	})
	b.Run("setDataWithSnapshots", func(b *testing.B) { // one snapshot per 10000 changes
		b.ReportAllocs()
		var snap *Snapshot
		for i := range b.N {
			if i%10000 == 0 {
				snap = s.Snapshot()
			}
			set.Path = paths[i%len(paths)]
			s.apply(proto.OpSetData, set)
		}
		runtime.KeepAlive(snap)
	})
	b.Run("createDelete", func(b *testing.B) {
		b.ReportAllocs()
		c := &txn.Create{Path: "/service-500/new", Data: set.Data, ParentCVersion: -1}
		d := &txn.Delete{Path: c.Path}
		for range b.N {
			s.apply(proto.OpCreate, c)
			s.apply(proto.OpDelete, d)
		}
	})
	b.Run("snapshot", func(b *testing.B) {
		b.ReportAllocs()
		for range b.N {
			s.Snapshot()
		}
	})
	b.Run("write", func(b *testing.B) {
		b.ReportAllocs()
		for range b.N {
			n, err := s.Snapshot().WriteTo(io.Discard)
			testutil.Must(b, err)
			b.SetBytes(n)
		}
	})
	b.Run("read", func(b *testing.B) {
		var file bytes.Buffer
		_, err := s.Snapshot().WriteTo(&file)
		testutil.Must(b, err)
		measured(b, func() {
			for range b.N {
				_, err := Read(bufio.NewReaderSize(bytes.NewReader(file.Bytes()), 1<<16), Options{})
				testutil.Must(b, err)
			}
		})
	})
}

var big = flag.Bool("big", false, "BenchmarkScale also with 10 million znodes; needs 8 GB")

// BenchmarkScale creates trees of different sizes, with 100 bytes in each znode, and measures
// the cost of operations on them. The cost should not depend on the size.
func BenchmarkScale(b *testing.B) {
	sizes := []int{1000, 100_000, 1_000_000}
	if *big {
		sizes = append(sizes, 10_000_000)
	}
	data := make([]byte, 100)
	for _, size := range sizes {
		var s *script
		create := &txn.Create{Data: data, ParentCVersion: -1}
		fill := func(n int) {
			for range n {
				if s == nil || s.NodeCount() == size+1005 { // with the initial znodes and the parents
					s = newScript()
					for i := range 1000 {
						s.create(dirPath(i), "")
					}
				}
				create.Path = znodePath(s.NodeCount() - 1005)
				s.apply(proto.OpCreate, create)
			}
		}
		b.Run(fmt.Sprintf("create/%d", size), func(b *testing.B) {
			s = nil
			measured(b, func() { fill(b.N) })
		})
		for s == nil || s.NodeCount() < size+1005 {
			fill(1)
		}
		r := rand.New(rand.NewSource(1))
		b.Run(fmt.Sprintf("get/%d", size), func(b *testing.B) {
			measured(b, func() {
				for range b.N {
					if _, ok := s.Get(znodePath(r.Intn(size))); !ok {
						b.Fatal("not found")
					}
				}
			})
		})
		set := &txn.SetData{Data: data}
		b.Run(fmt.Sprintf("set/%d", size), func(b *testing.B) {
			measured(b, func() {
				for range b.N {
					set.Path = znodePath(r.Intn(size))
					s.apply(proto.OpSetData, set)
				}
			})
		})
		// Pages are copied when they change for the first time after a snapshot.
		b.Run(fmt.Sprintf("set after snapshot/%d", size), func(b *testing.B) {
			took, snap := make([]time.Duration, b.N), s.Snapshot()
			measured(b, func() {
				for i := range took {
					set.Path = znodePath(r.Intn(size))
					start := time.Now()
					s.apply(proto.OpSetData, set)
					took[i] = time.Since(start)
				}
			})
			runtime.KeepAlive(snap)
			slices.Sort(took)
			b.ReportMetric(float64(took[len(took)*99/100].Microseconds()), "p99-µs")
			b.ReportMetric(float64(took[len(took)-1].Microseconds()), "max-µs")
		})
	}
}

func dirPath(i int) string { return "/service-" + strconv.Itoa(i%1000) }

func znodePath(i int) string {
	var b [40]byte
	p := strconv.AppendInt(append(b[:0], "/service-"...), int64(i%1000), 10)
	return string(strconv.AppendInt(append(p, "/znode-"...), int64(1_000_000_000+i/1000), 10))
}

// measured reports the CPU time of f for each operation, and the share of it that the garbage
// collector used.
func measured(b *testing.B, f func()) {
	b.Helper()
	b.ReportAllocs()
	runtime.GC()
	gc, cpu := collectorTime(), cpuTime(b)
	b.ResetTimer()
	f()
	b.StopTimer()
	cpu = cpuTime(b) - cpu
	b.ReportMetric(float64(cpu)/float64(b.N), "cpu-ns/op")
	b.ReportMetric(100*(collectorTime()-gc)/cpu.Seconds(), "gc-%")
}

// collectorTime returns the CPU time in seconds that the garbage collector has used until its
// last run, except that of otherwise idle processors. The runtime derives it from elapsed time,
// so it is too high on a busy machine.
func collectorTime() float64 {
	s := []metrics.Sample{{Name: "/cpu/classes/gc/total:cpu-seconds"}, {Name: "/cpu/classes/gc/mark/idle:cpu-seconds"}}
	metrics.Read(s)
	return s[0].Value.Float64() - s[1].Value.Float64()
}

// BenchmarkPrefetch reads znodes in random order, one after the other or with [Prefetch].
func BenchmarkPrefetch(b *testing.B) {
	sizes := []int{1000, 100_000, 1_000_000}
	if *big {
		sizes = append(sizes, 10_000_000)
	}
	for _, size := range sizes {
		s := newScript()
		for i := range 1000 {
			s.create(dirPath(i), "")
		}
		create := &txn.Create{Data: make([]byte, 100), ParentCVersion: -1}
		for i := range size {
			create.Path = znodePath(i)
			s.apply(proto.OpCreate, create)
		}
		r, paths, data := rand.New(rand.NewSource(1)), make([]string, 2*prefetched), make([]byte, 0, 100)
		for _, name := range []string{"one by one", "together"} {
			b.Run(fmt.Sprintf("%d/%s", size, name), func(b *testing.B) {
				for i := range b.N {
					if i %= len(paths); i == 0 {
						for j := range paths {
							paths[j] = znodePath(r.Intn(size))
						}
						if name == "together" {
							Prefetch(s.Tree, paths)
						}
					}
					n, ok := s.Get(paths[i])
					if !ok {
						b.Fatal(paths[i])
					}
					data = append(data[:0], n.SharedData()...)
				}
			})
		}
	}
}
