package server

import (
	"context"
	"io/fs"
	"os"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/internal/memlimit"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/metrics"
	"github.com/zkctl/zkctl/pkg/server/periodic"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

const (
	// memoryInterval is the time between two checks of the memory. An idle server wakes up at
	// these moments anyway, to measure its pauses.
	memoryInterval = time.Second
	// limitsEvery is the number of checks after which the limits of the system are read again.
	limitsEvery = 10
	// compactionRest is the time between two steps of a compaction, so that it has the tree for
	// less than a tenth of the time.
	compactionRest = time.Millisecond
)

// A memoryWatch compacts the tree, and compares the memory of the server with its limits.
type memoryWatch struct {
	s         *Server
	root      fs.FS       // has the limits of the system
	heap      func() heap // reads the memory of the process
	checks    int
	rests     [10]int64 // the memory beside the tree, at the last checks
	state     memoryState
	collector collector

	limit, live atomic.Int64 // for the gauges
}

func newMemoryWatch(s *Server) *memoryWatch {
	return &memoryWatch{s: s, root: os.DirFS("/"), heap: readHeap, state: memoryState{configured: s.cfg.MemoryLimitInMb << 20}}
}

// run checks the memory and compacts the tree until ctx ends.
func (w *memoryWatch) run(ctx context.Context) error {
	rest := time.NewTimer(0)
	for {
		for end := time.Now().Add(periodic.Until(memoryInterval)); time.Now().Before(end); {
			wait := time.Until(end)
			if w.s.pipeline.Compact(w.urgency()) {
				wait = compactionRest
			}
			rest.Reset(wait)
			select {
			case <-ctx.Done():
				return nil
			case <-rest.C:
			}
		}
		w.check()
	}
}

func (w *memoryWatch) urgency() tree.Urgency {
	if w.state.low || w.state.pagesLow {
		return tree.Tight
	}
	return tree.Relaxed
}

// check measures the memory, and passes the results to the pipeline, the conditions and the collector.
func (w *memoryWatch) check() {
	s, st := w.s, &w.state
	if w.checks%limitsEvery == 0 {
		st.cgroup, st.cgroupFile = memlimit.Cgroup(w.root)
		st.machine = memlimit.Machine(w.root)
	}
	compacting := false
	s.pipeline.View(func(t *tree.Tree) { st.tree, compacting = t.Usage(), t.NeedsCompaction(w.urgency()) })
	h := w.heap()
	w.measureRest(h)
	st.refuses = s.peer == nil || s.peer.Status().Role == zab.Leading
	st.judge()
	s.pipeline.LimitTree(st.treeLimit())
	w.limit.Store(st.limit())
	w.live.Store(st.tree.Live + st.rest)
	for _, code := range [...]condition.Code{condition.MemoryFull, condition.MemoryLow} {
		if text, do := st.describe(code); text != "" {
			s.conditions.Set(code, text, do)
		} else {
			s.conditions.Clear(code)
		}
	}
	if s.opts.OwnProcess {
		w.collector.limit(h, st.limit())
		if !compacting && !s.pipeline.WritesSnapshot() {
			w.collector.collect(h, st.tree.Held, st.low)
		}
	}
}

// measureRest finds the memory beside the tree. It takes the least of the last checks, so that a short
// peak refuses no writes.
func (w *memoryWatch) measureRest(h heap) {
	st, i := &w.state, w.checks%len(w.rests)
	w.rests[i] = max(h.used-st.tree.Held, 0)
	if w.checks > 0 && (h.cycles == w.collector.seen || w.s.pipeline.WritesSnapshot()) {
		// The heap is as of the last collection, but the tree is current. And the pages of a
		// snapshot are soon free.
		w.rests[i] = w.rests[(w.checks-1)%len(w.rests)]
	}
	w.collector.seen = h.cycles
	w.checks++
	st.rest = w.rests[i]
	for _, rest := range w.rests[:min(w.checks, len(w.rests))] {
		st.rest = min(st.rest, rest)
	}
}

func (w *memoryWatch) gauges(g *metrics.Gauges) {
	var u tree.Usage
	w.s.pipeline.View(func(t *tree.Tree) { u = t.Usage() })
	g.Int("tree_live_bytes", u.Live)
	g.Int("tree_held_bytes", u.Held)
	g.Int("memory_live_bytes", w.live.Load())
	g.Int("memory_held_bytes", w.heap().held)
	if limit := w.limit.Load(); limit > 0 {
		g.Int("memory_limit_bytes", limit)
	}
}
