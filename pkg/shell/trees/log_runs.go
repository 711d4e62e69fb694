package trees

import (
	"cmp"
	"fmt"
	"io"
	"path"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/past"
	"github.com/zkctl/zkctl/internal/quote"
	"github.com/zkctl/zkctl/pkg/plaintext"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

const (
	// runPause is the longest pause within a run. After the top of its tree was deleted, it is donePause.
	runPause  = 30 * time.Second
	donePause = time.Second
	// mostAdvice is for how many runs of deletes the command that undoes them is shown.
	mostAdvice = 3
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
	if r.op == past.Delete && r.withTop {
		pause = donePause
	}
	return r.ended || now.Sub(r.seen) > pause
}

func (r *run) add(c past.Change) {
	if r.count == 0 {
		r.op, r.first, r.began, r.top = c.Op, c.Zxid, c.Time, c.Path
	}
	for !inside(c.Path, r.top) {
		r.top, r.withTop = path.Dir(r.top), false
	}
	r.count, r.last, r.seen, r.withTop = r.count+1, c.Zxid, c.Time, r.withTop || c.Path == r.top
	if c.Old != nil && c.Old.Kind != tree.Ephemeral {
		r.lasting, r.parent = r.lasting+1, r.parent || c.Old.Counter != 0
	}
}

// undoable has the runs that have deleted most, and of equal ones the latest.
type undoable []*run

func (u *undoable) consider(r *run) {
	if r.op != past.Delete || r.lasting == 0 || r.cause != "" || r.steps {
		return
	}
	*u = append(*u, r)
	slices.SortFunc(*u, func(a, b *run) int { return cmp.Or(cmp.Compare(b.lasting, a.lasting), cmp.Compare(b.first, a.first)) })
	*u = (*u)[:min(len(*u), mostAdvice)]
}

// advise prints the commands that undo the deletes. Changes before cut were not read.
func (u undoable) advise(w io.Writer, a command.Args, flags []string, cut cutoff) {
	line := func(words ...string) string {
		return "  zkctl znode " + plaintext.Of(quote.Words(append(words, flags...)...))
	}
	for _, r := range slices.SortedFunc(slices.Values(u), func(a, b *run) int { return cmp.Compare(a.first, b.first) }) {
		if !a.Has("R") && r.parent { // the state before this delete would lack the children
			fmt.Fprintf(w, "\n%s has had children. To see when they were deleted, and how to undo that:\n%s\n", plaintext.Of(r.top), line("log", "-R", r.top))
			continue
		}
		fmt.Fprintf(w, "\nTo bring back %s deleted at %s:\n%s\n",
			humanize.Count(r.lasting, "znode"), command.Clock(r.began), line("restore", r.top, "--at", (r.first-1).String()))
		switch {
		case !a.Has("R") || r.began.Sub(cut.time) >= donePause:
		case cut.byFiles:
			fmt.Fprintln(w, "These deletes may have begun before the oldest files. If znodes are still missing, restore them with --backup.")
		default:
			fmt.Fprintln(w, "These deletes may have begun before --since. Check with an earlier point first.")
		}
	}
}
