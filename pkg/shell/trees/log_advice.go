package trees

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/past"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/plaintext"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

// mostAdvice is for how many deletions the command that undoes them is shown.
const mostAdvice = 3

// A deletion is a run of deletes, with the earlier attempts to delete the same tree.
type deletion struct {
	spans       spans
	top         string
	znodes      int
	began, seen time.Time
	final       *run
	sessions    []past.Zxid // of the spans
	routine     bool
}

// continues reports whether the deletion goes on with the work of an earlier run.
func (d *deletion) continues(r *run) bool {
	if r.last >= d.spans[0].first || !zpath.Inside(r.top, d.top) && (!d.final.unfinished() || !zpath.Inside(d.top, r.top)) {
		return false
	}
	// A pause after a complete subtree looks like the end of a command.
	paused := r.session == d.sessions[0] && !r.busy && d.began.Sub(r.seen) <= runPause
	return r.unfinished() || paused
}

// deletions returns the deletions, the largest first, and of equal ones the latest. Routine cleanup comes last.
func (f *runFinder) deletions() []*deletion {
	var all, recent []*deletion
	slices.SortFunc(f.deletes, func(a, b *run) int { return cmp.Compare(b.last, a.last) })
	for _, r := range f.deletes {
		routine := f.isRoutine(r)
		recent = slices.DeleteFunc(recent, func(d *deletion) bool { return d.began.Sub(r.seen) > retryPause })
		i := slices.IndexFunc(recent, func(d *deletion) bool { return !routine && d.continues(r) })
		d := &deletion{top: r.top, seen: r.seen, final: r, routine: routine}
		if i >= 0 {
			d = recent[i]
		} else if all = append(all, d); !routine && (r.withTop && (r.parent || r.count > 1) || r.unfinished()) {
			recent = slices.Insert(recent, 0, d)
		}
		d.spans, d.znodes, d.began = slices.Insert(d.spans, 0, span{r.first, r.last}), d.znodes+r.lasting, r.began
		if d.sessions = slices.Insert(d.sessions, 0, r.session); zpath.Inside(d.top, r.top) {
			d.top = r.top
		}
	}
	slices.SortStableFunc(all, func(a, b *deletion) int { return cmp.Or(falseFirst(a.routine, b.routine), b.znodes-a.znodes) })
	return all
}

// An editFinder finds the set and the setAcl that are most likely mistakes: the latest of the sessions that made fewest.
type editFinder struct {
	last  map[editor]*lastEdit
	alive map[string]int64 // the czxids of the written znodes that still exist
}

type editor struct {
	session past.Zxid
	op      past.Op
}

// A lastEdit is the last series of set or of setAcl of a session.
type lastEdit struct {
	run
	number int    // among those of the session
	path   string // of its last znode
	czxid  int64
}

// continues reports whether a change belongs to the same command: a transaction, an import or a recursive setAcl.
func (e *lastEdit) continues(c past.Change) bool {
	imports := c.InMulti && e.count >= foldFrom && c.Old.Stat.Mzxid < int64(e.first)
	return c.Zxid == e.last || c.Path != e.path && c.Time.Sub(e.seen) <= donePause && (c.Op == past.SetACL || imports)
}

func (f *editFinder) add(c past.Change) {
	if c.Op == past.Delete {
		delete(f.alive, c.Path)
	}
	if c.Old == nil || c.New == nil || isFirstWrite(c) || zpath.Inside(c.Old.Path, tree.SystemPath) ||
		c.Op == past.SetACL && (isClosed(c.Old.ACL) || slices.ContainsFunc(c.Old.ACL, isTemporary)) {
		return
	}
	if f.last == nil {
		f.last, f.alive = map[editor]*lastEdit{}, map[string]int64{}
	}
	who := editor{c.Session, c.Op}
	e := cmp.Or(f.last[who], &lastEdit{})
	if !e.continues(c) {
		*e = lastEdit{number: e.number + 1}
	}
	e.add(c)
	e.path, e.czxid = c.Path, c.Old.Stat.Czxid
	f.last[who], f.alive[c.Path] = e, e.czxid
}

// suspect returns an edit of a kind, or nil.
func (f *editFinder) suspect(op past.Op) (best *lastEdit) {
	for _, e := range f.last {
		if czxid, ok := f.alive[e.path]; ok && czxid == e.czxid && e.op == op &&
			(best == nil || cmp.Or(e.number-best.number, cmp.Compare(best.last, e.last)) < 0) {
			best = e
		}
	}
	return best
}

func commandLine(flags []string, words ...string) string {
	return "  zkctl znode " + plaintext.Of(shellquote.Words(append(words, flags...)...))
}

func undoLine(top string, list spans, flags []string) string {
	return commandLine(flags, "restore", top, "--undo", list.String())
}

// advise prints the commands that undo the changes. Those before cut were not read.
func (t *logTable) advise(w io.Writer, a command.Args, flags []string, cut cutoff) {
	list := t.deletions()
	for _, d := range list[:min(len(list), mostAdvice)] {
		if !a.Has("R") && d.final.parent { // the deletes of the children were not read
			fmt.Fprintf(w, "\n%s has had children. To see when they were deleted, and how to undo that:\n%s\n", plaintext.Of(d.top), commandLine(flags, "log", "-R", d.top))
			continue
		}
		how := pick(len(d.spans) > 1, fmt.Sprintf(", in %d attempts", len(d.spans)), "") + pick(d.routine, ", probably as routine cleanup", "")
		fmt.Fprintf(w, "\nTo bring back %s deleted at %s (after %v%s):\n%s\n",
			humanize.Count(d.znodes, "znode"), command.Clock(d.began), d.spans[0].first-1, how, undoLine(d.top, d.spans, flags))
		switch {
		case !a.Has("R") || d.began.Sub(cut.time) >= donePause:
		case cut.byFiles:
			fmt.Fprintln(w, "These deletes may have begun before the oldest files. If znodes are still missing, restore them with --backup.")
		default:
			fmt.Fprintln(w, "These deletes may have begun before --since. Check with an earlier point first.")
		}
	}
	if len(list) > mostAdvice {
		fmt.Fprintln(w, "\nThere are more deletes. A longer path, --since or --until shows their commands.")
	}
	for _, op := range []past.Op{past.SetACL, past.SetData} {
		if e := t.edits.suspect(op); e != nil {
			fmt.Fprintf(w, "\nTo take back the %s at %s (for another one, use its path and zxid):\n%s\n", op, command.Clock(e.began), undoLine(e.top, spans{{e.first, e.last}}, flags))
		}
	}
}
