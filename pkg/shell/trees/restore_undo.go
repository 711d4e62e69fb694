package trees

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/past"
	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

// A span selects the changes from one zxid to another by the session that made the first of them.
type span struct{ first, last past.Zxid }

// spans are the value of --undo, sorted by their first zxids.
type spans []span

func (list spans) String() string {
	words := make([]string, len(list))
	for i, s := range list {
		words[i] = s.first.String() + pick(s.last == s.first, "", "-"+s.last.String())
	}
	return strings.Join(words, ",")
}

func parseSpans(text string) (list spans, err error) {
	for word := range strings.SplitSeq(text, ",") {
		var s span
		first, last, both := strings.Cut(word, "-")
		if s.first.UnmarshalText([]byte(first)) != nil || s.last.UnmarshalText([]byte(pick(both, last, first))) != nil || s.first <= 0 || s.last < s.first {
			return nil, command.Usagef("--undo %s: want zxids such as 0x1a or 0x1a-0x2f,0x31; zkctl znode log -R prints the whole command", text)
		}
		list = append(list, s)
	}
	slices.SortFunc(list, func(a, b span) int { return cmp.Compare(a.first, b.first) })
	return list, nil
}

func (s span) has(zxid past.Zxid) bool { return s.first <= zxid && zxid <= s.last }

func (list spans) has(zxid past.Zxid) bool {
	return slices.ContainsFunc(list, func(s span) bool { return s.has(zxid) })
}

// An undoneEdit is a znode before and after the selected writes of its data and of its ACL.
type undoneEdit struct {
	before, after *past.Znode
	data, acl     bool
}

// takenBack returns a deleted znode without the edit, which may be nil. Later writes of others stay.
func (e *undoneEdit) takenBack(deleted *past.Znode) *past.Znode {
	if e == nil || e.after.Stat.Czxid != deleted.Stat.Czxid {
		return deleted
	}
	z := *deleted
	if e.data && z.Stat.Mzxid == e.after.Stat.Mzxid {
		z.Data = e.before.Data
	}
	if e.acl && z.Stat.Aversion == e.after.Stat.Aversion {
		z.ACL = e.before.ACL
	}
	return &z
}

// A selection collects what the changes of --undo have destroyed.
type selection struct {
	root       string
	spans      spans
	sessions   map[past.Zxid]past.Zxid // by the first zxid of a span
	removed    map[string]*past.Znode
	parents    map[string]*past.Znode // that anybody has deleted
	edits      map[string]*undoneEdit
	ephemerals int
}

// selects reports whether a change is to be undone.
func (u *selection) selects(c past.Change) bool {
	selected := false
	for _, s := range u.spans {
		if c.Zxid == s.first {
			u.sessions[s.first] = c.Session
		}
		session, known := u.sessions[s.first]
		selected = selected || known && session == c.Session && s.has(c.Zxid)
	}
	return selected && zpath.Inside(c.Path, u.root) && path.Base(c.Path) != stepName
}

func (u *selection) add(c past.Change) {
	if c.Op == past.Delete && c.Old.Counter != 0 {
		u.parents[c.Path] = lastValue(u.parents[c.Path], c.Old)
	}
	if c.Op == past.Delete && c.Old.Kind == tree.Ephemeral { // it cannot come back, so its sets cannot be undone
		delete(u.edits, c.Path)
	}
	switch {
	case !u.selects(c) || c.Op == past.Create || isFirstWrite(c):
	case c.Op != past.Delete:
		e := cmp.Or(u.edits[c.Path], &undoneEdit{before: c.Old})
		e.after, e.data, e.acl = c.New, e.data || c.Op == past.SetData, e.acl || c.Op == past.SetACL
		u.edits[c.Path] = e
	case c.Old.Kind == tree.Ephemeral:
		u.ephemerals++
	default:
		u.removed[c.Path] = lastValue(u.removed[c.Path], u.edits[c.Path].takenBack(c.Old))
		delete(u.edits, c.Path)
	}
}

// lastValue chooses between two deleted znodes with the same path; earlier may be nil. An empty one that was never
// written is no value: clients create such znodes in place of missing parents.
func lastValue(earlier, later *past.Znode) *past.Znode {
	if earlier == nil {
		return later
	}
	if len(later.Data) == 0 && later.Stat.Version == 0 {
		return earlier
	}
	z := *later
	z.Stat.Version = max(z.Stat.Version, earlier.Stat.Version)
	return &z
}

// cuts reports whether only a part of a deletion is selected.
func (u *selection) cuts(d *deletion) bool {
	some, all := false, true
	for i, part := range d.spans {
		all = all && u.spans.has(part.first) && u.spans.has(part.last)
		some = some || slices.ContainsFunc(u.spans, func(s span) bool {
			return u.sessions[s.first] == d.sessions[i] && s.first <= part.last && part.first <= s.last
		})
	}
	return some && !all
}

// readSelection reads the changes of --undo. If possible, it begins early enough to see the start of their delete.
func (r *restore) readSelection(ctx context.Context, top string) (u *selection, later *sequel, err error) {
	hosts, err := r.s.Hosts()
	if err != nil {
		return nil, nil, err
	}
	first := past.AtZxid(r.undo[0].first)
	starts := []past.Point{first}
	if read, err := past.Changes(ctx, hosts, top, false, first, first, func(past.Change) error { return nil }); err == nil && !read.Until.Time.IsZero() {
		starts = []past.Point{{Time: read.Until.Time.Add(-retryPause)}, first}
	}
	for _, since := range starts {
		u = &selection{root: r.root, spans: r.undo, sessions: map[past.Zxid]past.Zxid{},
			removed: map[string]*past.Znode{}, parents: map[string]*past.Znode{}, edits: map[string]*undoneEdit{}}
		later, err = r.readSequel(ctx, top, since, first.Zxid-1, u.add)
		if _, seen := u.sessions[first.Zxid]; seen && err == nil {
			if since.Time.IsZero() && len(u.removed) > 0 {
				fmt.Fprintf(r.s.Err, "warning: the changes before %v cannot be read, so the delete may have begun earlier\n", first)
			}
			break
		}
	}
	return u, later, err
}

// readUndone reads the znodes that the changes of --undo have deleted or written.
func (r *restore) readUndone(ctx context.Context, top string) (*former, error) {
	u, later, err := r.readSelection(ctx, r.s.Whole(top))
	if err != nil {
		return nil, err
	}
	for _, s := range r.undo {
		if s.last > later.end {
			return nil, fmt.Errorf("%v is after the last transaction, %v; use the zxids that zkctl znode log -R prints", s.last, later.end)
		}
		if _, known := u.sessions[s.first]; !known || len(u.removed)+len(u.edits) == 0 {
			return nil, fmt.Errorf("%v has not deleted or written a lasting znode at or below %s; use the path and the zxids that zkctl znode log -R prints", s.first, r.root)
		}
	}
	f := &former{zxid: int64(r.undo[0].first - 1), ephemerals: u.ephemerals, edits: u.edits, later: later}
	wanted := u.removed
	maps.DeleteFunc(u.edits, func(node string, _ *undoneEdit) bool { return wanted[node] != nil })
	for node, e := range u.edits {
		wanted[node] = e.before
	}
	r.warnIfPartial(later, "these zxids are only a part of a delete", u.cuts)
	maps.DeleteFunc(wanted, func(node string, _ *past.Znode) bool { return r.isSystem(node) })
	kids := childrenUpTo(top, wanted)
	for _, node := range slices.SortedFunc(maps.Keys(kids), compare) {
		slices.Sort(kids[node])
		// A parent that nobody has deleted is still there.
		z := cmp.Or(wanted[node], u.parents[node], &past.Znode{})
		f.add(node, *z, kids[node], r.counters).implied = wanted[node] == nil
	}
	return f, nil
}

// childrenUpTo returns the smallest tree at top that has the znodes, as the names of the children of each of its znodes.
func childrenUpTo(top string, znodes map[string]*past.Znode) map[string][]string {
	kids := map[string][]string{top: nil}
	var add func(node string)
	add = func(node string) {
		if _, known := kids[node]; !known {
			parent := path.Dir(node)
			add(parent)
			kids[node], kids[parent] = nil, append(kids[parent], path.Base(node))
		}
	}
	for node := range znodes {
		add(node)
	}
	return kids
}

// planEdit takes back the selected writes of a znode, unless others have followed.
func (r *restore) planEdit(p *restorePlan, was *entry, s sighting) {
	e := r.was.edits[was.path]
	c := change{path: was.path, from: s.now, to: was, data: e.data && s.differs, acl: e.acl && !sameACL(s.now.acl, was.acl)}
	now, then := s.now.stat, e.after.Stat
	switch {
	case e.acl && s.now.acl == nil, e.data && s.hidden:
		p.barred = append(p.barred, was.path)
	case c.none():
		p.same++
	case !r.force && (now.Czxid != then.Czxid || c.data && now.Mzxid != then.Mzxid || c.acl && now.Aversion != then.Aversion):
		p.keep(was.path, keptWritten)
	default:
		p.overwrites++
		p.write = append(p.write, c)
	}
}
