package server

import (
	"context"
	"io/fs"
	"math"
	"os"
	"path/filepath"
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
	// usualFades is the number of checks in which a dip of the machine's memory becomes the usual state.
	usualFades = 1800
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
	readAt    int64     // the size of the tree when those limits were read
	rests     [10]int64 // the memory beside the tree, at the last checks
	state     memoryState
	collector collector
	allowance allowanceFile
	buffers   buffers
	woken     chan struct{}

	limit, live atomic.Int64 // for the gauges
	own         atomic.Int64 // the limit for this server's tree
	replaced    atomic.Int64 // how often the tree had been replaced at the last check
}

func newMemoryWatch(s *Server) *memoryWatch {
	_, set := s.cfg.Raw["memoryLimitInMb"]
	w := &memoryWatch{
		s: s, root: os.DirFS("/"), heap: readHeap, woken: make(chan struct{}, 1), buffers: buffersFor(s.cfg), allowance: allowanceFile{path: filepath.Join(s.cfg.DataDir, memlimit.AllowanceName)},
		state: memoryState{configured: s.cfg.MemoryLimitInMb << 20, guards: s.opts.OwnProcess && (!set || s.cfg.MemoryLimitInMb > 0)},
	}
	w.state.inFlight = 3 * w.buffers.requests
	w.replaced.Store(-1)   // the loaded tree is new, too
	if s.opts.OwnProcess { // loading the tree makes garbage, too
		w.readLimits()
		w.collector.limit(w.heap(), w.state.limit())
	}
	return w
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
			case <-w.woken:
				w.askLearners(ctx)
				w.limitTree()
			}
		}
		w.askLearners(ctx)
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
	compacting := false
	s.pipeline.View(func(t *tree.Tree) { st.tree, compacting = t.Usage(), t.NeedsCompaction(w.urgency()) })
	w.readLimits()
	h := w.heap()
	w.measureRest(h)
	w.limitTree()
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

// wake lets a new tree, or a new limit of a learner, count at once.
func (w *memoryWatch) wake() {
	select {
	case w.woken <- struct{}{}:
	default:
	}
}

// limitTree decides how large the tree may become.
func (w *memoryWatch) limitTree() {
	s, st := w.s, &w.state
	var replaced int64
	s.pipeline.View(func(t *tree.Tree) { st.tree = t.Usage(); _, replaced = s.pipeline.Applied() })
	if err := w.allowance.update(st, replaced != w.replaced.Load()); err != nil {
		s.log.Warn("a restart will raise the limit for the tree: make the file writable", "err", err)
	}
	st.refuses = s.peer == nil || s.peer.Status().Role == zab.Leading
	st.judge()
	s.pipeline.LimitTree(st.treeLimit())
	w.own.Store(st.ownLimit())
	w.replaced.Store(replaced)
}

// readLimits reads the limits of the system now and then, and each time while the tree grows fast.
func (w *memoryWatch) readLimits() {
	st := &w.state
	st.usual -= st.usual / usualFades
	if w.checks%limitsEvery == 0 || st.tree.Held-w.readAt > 1<<20 {
		st.cgroup, st.cgroupFile = memlimit.Cgroup(w.root)
		st.machine, st.total = memlimit.Machine(w.root), memlimit.Total(w.root)
		w.readAt = st.tree.Held
	}
	st.usual = max(st.usual, st.machine)
}

// askLearners finds the lowest limit of the servers that follow this one.
func (w *memoryWatch) askLearners(ctx context.Context) {
	st := &w.state
	if st.learnerLimit = 0; w.s.peer == nil || w.s.peer.Status().Role != zab.Leading {
		return
	}
	for _, l := range w.s.peer.Links(ctx) {
		if l.TreeLimit > 0 && lowest(l.TreeLimit, st.learnerLimit) == l.TreeLimit {
			st.learner, st.learnerLimit = l.Sid, l.TreeLimit
		}
	}
}

// toldLimit returns the limit for the tree that this server tells its leader, or 0. It has none for a tree that it has
// only just received.
func (w *memoryWatch) toldLimit() int64 {
	if _, replaced := w.s.pipeline.Applied(); replaced != w.replaced.Load() || w.own.Load() == math.MaxInt64 {
		return 0
	}
	return max(w.own.Load(), 1)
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
