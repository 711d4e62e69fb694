package trees

import (
	"cmp"
	"path"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/past"
	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

const (
	// runPause is the longest pause within a run. After the top of its tree was deleted, it is donePause.
	runPause  = 30 * time.Second
	donePause = time.Second
	// retryPause is the longest pause between two attempts of a recursive delete.
	retryPause = 10 * time.Minute
	// keptRuns is how many runs of deletes are remembered at least.
	keptRuns = 5000
	// routineFrom is how often a session must go on writing after deletes for these to count as its cleanup.
	routineFrom = 3
)

// A run is a series of creates or of deletes by one session, which changes nothing else meanwhile. Other sessions may.
type run struct {
	runKey
	op          past.Op
	first, last past.Zxid
	began, seen time.Time
	top         string // the deepest znode that has all of them in its tree
	withTop     bool   // top is one of them
	count       int
	lasting     int  // how many of them were not ephemeral
	parent      bool // one of them has had children
	ended       bool
	batched     bool // it has used a multi
	refused     bool // its last delete failed, because the znode had children
	busy        bool // its session went on with other changes
}

// A runKey names the runs of which only one is open at a time.
type runKey struct {
	session past.Zxid
	cause   string
	steps   bool // of a counter; its creates and deletes alternate
}

func keyOf(c past.Change) runKey {
	return runKey{session: c.Session, cause: causeOf(c), steps: path.Base(c.Path) == stepName}
}

// over reports whether the run cannot go on at a time.
func (r *run) over(now time.Time) bool {
	pause := runPause
	if r.op == past.Delete && r.withTop && !r.refused {
		pause = donePause
	}
	return r.ended || now.Sub(r.seen) > pause
}

func (r *run) add(c past.Change) {
	if r.count == 0 {
		r.op, r.first, r.began, r.top = c.Op, c.Zxid, c.Time, c.Path
	}
	for !zpath.Inside(c.Path, r.top) {
		r.top, r.withTop = path.Dir(r.top), false
	}
	r.count, r.last, r.seen, r.withTop = r.count+1, c.Zxid, c.Time, r.withTop || c.Path == r.top
	r.batched, r.refused = r.batched || c.InMulti, false
	if c.Old != nil && c.Old.Kind != tree.Ephemeral {
		r.lasting, r.parent = r.lasting+1, r.parent || c.Old.Counter != 0
	}
}

// unfinished reports whether the run looks like a recursive delete that has failed or was interrupted.
func (r *run) unfinished() bool {
	return !r.busy && (r.refused || r.batched && !r.withTop && r.count >= foldFrom)
}

// isFirstWrite reports whether a change sets the data of a znode in the transaction that has created it.
func isFirstWrite(c past.Change) bool {
	return c.Op == past.SetData && c.Old.Stat.Czxid == int64(c.Zxid)
}

// A runFinder divides changes into runs.
type runFinder struct {
	open       map[runKey]*run
	deletes    []*run             // that have ended, and can be undone
	lastDelete map[past.Zxid]*run // of them, by session
	cleanups   map[past.Zxid]int  // the number of busy ones, by session
}

// runOf adds a change to its run. The result is nil if changes of its kind have none.
func (f *runFinder) runOf(c past.Change) *run {
	if f.open == nil {
		f.open, f.lastDelete, f.cleanups = map[runKey]*run{}, map[past.Zxid]*run{}, map[past.Zxid]int{}
	}
	key := keyOf(c)
	r := f.open[key]
	switch {
	case c.Op == past.NotEmpty:
		if r = cmp.Or(r, f.lastDelete[c.Session]); r != nil && c.Time.Sub(r.seen) <= runPause {
			r.refused = true
		}
		return nil
	case isFirstWrite(c):
		return r
	case r != nil && (r.over(c.Time) || r.op != c.Op && !key.steps):
		r.busy = !r.over(c.Time)
		f.finish(r)
		r = nil
	}
	if c.Op != past.Create && c.Op != past.Delete {
		return nil
	}
	if r == nil {
		r = &run{runKey: key}
		f.open[key] = r
	}
	r.add(c)
	return r
}

func (f *runFinder) finish(r *run) {
	if r.ended {
		return
	}
	r.ended = true
	delete(f.open, r.runKey)
	if r.op != past.Delete || r.lasting == 0 || r.cause != "" || r.steps {
		return
	}
	if r.busy {
		f.cleanups[r.session]++
	}
	if len(f.deletes) == 2*keptRuns {
		slices.SortFunc(f.deletes, func(a, b *run) int {
			return cmp.Or(falseFirst(f.isRoutine(a), f.isRoutine(b)), falseFirst(!a.unfinished(), !b.unfinished()), b.lasting-a.lasting, cmp.Compare(b.first, a.first))
		})
		f.deletes = f.deletes[:keptRuns]
		clear(f.lastDelete)
	}
	f.deletes, f.lastDelete[r.session] = append(f.deletes, r), r
}

func (f *runFinder) finishAll() {
	for _, r := range f.open {
		f.finish(r)
	}
}

// isRoutine reports whether a run looks like the cleanup of an application: that deletes often, and no large trees.
func (f *runFinder) isRoutine(r *run) bool {
	return f.cleanups[r.session] >= routineFrom && (!r.withTop || r.count < foldFrom)
}

func falseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
