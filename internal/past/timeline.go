package past

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/zkctl/zkctl/internal/logwalk"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

func epoch(zxid int64) int64   { return zxid >> 32 }
func counter(zxid int64) int64 { return zxid & math.MaxUint32 }

// A grade says how sure it is that one zxid directly follows another in the committed history.
type grade int

const (
	broken   grade = iota // transactions are missing between them
	doubtful              // the server may have got a snapshot from its leader between them, or a file has lost its end
	unclear               // like likely, but the log may end with proposals that a snapshot from a leader has replaced
	likely                // the log goes on with a new epoch, and nothing speaks against it
	proved                // by the zxids, or by a record of the server
)

// A join is the place between two runs.
type join struct {
	Last  int64 `json:"last"`
	Next  int64 `json:"next"`
	Grade grade `json:"grade"`
	// AtLeast is set if it only matters that the epoch of Last was committed up to this zxid.
	AtLeast int64 `json:"at_least,omitzero"`
	// Open means that Next is not known to be a committed transaction.
	Open bool `json:"open,omitzero"`
	// Loose means that a snapshot follows Last. Only the digests connect them, so the epoch may have ended some
	// transactions earlier or later that change no znode.
	Loose bool `json:"loose,omitzero"`
}

// vote returns 1 if the join of another host confirms j, -1 if it contradicts it, and 0 if it does neither. A zxid with
// the counter 0 is no transaction, so only some hosts have it.
func (j join) vote(o join) int {
	switch {
	case o.Grade < unclear || epoch(o.Last) > epoch(j.Last) || epoch(o.Next) <= epoch(j.Last):
		return 0
	case j.AtLeast != 0 && o.Last >= j.AtLeast:
		return 1
	case o.Grade == unclear && o.Last > j.Last, o.Loose && o.Last != j.Last && epoch(o.Last) == epoch(j.Last):
		return 0
	case j.AtLeast != 0, j.Last != o.Last && (counter(j.Last) != 0 || o.Last > j.Last):
		return -1
	case epoch(o.Next) >= epoch(j.Next):
		return 1
	case o.Open:
		return 0
	}
	return -1 // j skips an epoch
}

// A run is a part of one log with consecutive zxids. A snapshot whose zxid is in no log is a run too, and so is the
// position of the server.
type run struct {
	first, last mark
	logged      bool
	snapshot    *file
	// hits are the last transactions at or before each of timeline.points; Zxid is 0 without one.
	hits [2]mark
	// before and after are the digests of the tree; 0 means unknown.
	before, after uint64
	lost          string // why the log may have had more
}

// A timeline is the history in the files of a host. It reads the logs from the newest one backwards, as far as needed.
type timeline struct {
	*files
	req     request
	points  [2]Point // request.At and request.Until
	limit   int64    // later records are ignored
	unread  int      // the logs before this one
	logged  []run
	runs    []run // all that are known, oldest first
	seen    map[string]contents
	grades  map[int64]grade  // by join.Last
	digests map[int64]uint64 // that the logs have for the zxids of snapshots; 0 means unknown
	notes   []string
}

func newTimeline(f *files, r request) *timeline {
	t := &timeline{files: f, req: r, limit: math.MaxInt64, unread: len(f.logs), seen: map[string]contents{}, grades: map[int64]grade{}}
	t.digests = map[int64]uint64{}
	for _, s := range f.snapshots {
		t.digests[s.zxid] = 0
	}
	if r.Serving {
		t.limit = r.Applied
	}
	if t.points[0] = r.At; r.Until != nil {
		t.points[1] = *r.Until
	}
	t.arrange()
	return t
}

// extend reads one more log.
func (t *timeline) extend(ctx context.Context) error {
	t.unread--
	end := t.limit
	if len(t.logged) > 0 {
		end = t.logged[0].first.Zxid - 1 // old releases could log a proposal twice
	}
	var runs []run
	var last []byte
	lost, err := t.readLog(ctx, t.logs[t.unread], func(h txn.Header, data []byte) error {
		m := mark{h.Zxid, h.Time}
		switch n := len(runs); {
		case h.Zxid > end:
			return errEnough
		case n > 0 && h.Zxid <= runs[n-1].last.Zxid:
			return nil
		case n == 0 || h.Zxid != runs[n-1].last.Zxid+1:
			if n > 0 {
				runs[n-1].after = digestAfter(last)
			}
			runs, last = append(runs, run{first: m, logged: true, before: digestBefore(data)}), nil
		}
		r := &runs[len(runs)-1]
		if r.last = m; h.Type != proto.OpError { // it has no digest, and changes nothing
			last = data
		}
		if _, wanted := t.digests[h.Zxid]; wanted {
			t.digests[h.Zxid] = digestAfter(last)
		}
		for i, p := range t.points {
			if p.includes(m) {
				r.hits[i] = m
			}
		}
		return nil
	})
	if err != nil && !errors.Is(err, errEnough) {
		return err
	}
	if n := len(runs); n > 0 {
		runs[n-1].after, runs[n-1].lost = digestAfter(last), lost
	}
	if lost != "" {
		t.notes = append(t.notes, lost)
	}
	t.logged = append(runs, t.logged...)
	t.arrange()
	return nil
}

// includes reports whether a transaction is at or before the point. The zero Point includes all.
func (p Point) includes(m mark) bool {
	if p.isTime() {
		return m.Time <= p.Time.UnixMilli()
	}
	return p.IsZero() || m.Zxid <= int64(p.Zxid)
}

// digestAfter returns the digest of the tree after a transaction, or 0.
func digestAfter(data []byte) uint64 {
	if x, err := txn.Decode(data); err == nil && x.Digest != nil && x.Digest.Version == txn.DigestVersion {
		return x.Digest.Tree
	}
	return 0
}

// digestBefore returns the digest of the tree before a transaction, or 0. It is known if no znode was changed.
func digestBefore(data []byte) uint64 {
	if x, err := txn.Decode(data); err == nil {
		if c, ok := x.Body.(*txn.CloseSession); ok && c.HasPaths && len(c.Paths) == 0 || x.Type == proto.OpCreateSession {
			return digestAfter(data)
		}
	}
	return 0
}

// known returns the zxid from which on the runs are complete.
func (t *timeline) known() int64 {
	switch {
	case t.unread == 0:
		return -1
	case len(t.logged) == 0:
		return math.MaxInt64
	}
	return t.logged[0].first.Zxid
}

// reach reads the logs back to a zxid.
func (t *timeline) reach(ctx context.Context, zxid int64) error {
	for t.known() > zxid {
		if err := t.extend(ctx); err != nil {
			return err
		}
	}
	return nil
}

// arrange sets runs.
func (t *timeline) arrange() {
	t.runs = slices.Clone(t.logged)
	for i, s := range t.snapshots {
		if s.zxid >= t.known() && s.zxid <= t.limit {
			t.insert(s.zxid, s.written.UnixMilli(), &t.snapshots[i])
		}
	}
	if t.fromEmpty() {
		t.insert(0, math.MaxInt64, nil)
	}
	if t.req.Serving && t.limit >= t.known() {
		t.insert(t.limit, math.MaxInt64, nil)
	}
}

// fromEmpty reports whether the logs begin with the first transaction of a database. Release 3.4 has no snapshot then.
func (t *timeline) fromEmpty() bool {
	return t.unread == 0 && len(t.logged) > 0 && logwalk.IsFirst(t.logged[0].first.Zxid)
}

// insert adds a run for a zxid that no other has. Its transaction happened before the next one, and before latest.
func (t *timeline) insert(zxid, latest int64, snapshot *file) {
	i, found := t.find(zxid)
	if found {
		return
	}
	if i < len(t.runs) {
		latest = min(latest, t.runs[i].first.Time)
	}
	m := mark{zxid, latest}
	t.runs = slices.Insert(t.runs, i, run{first: m, last: m, snapshot: snapshot})
}

// find returns the index of the run with a zxid, or that of the next one.
func (t *timeline) find(zxid int64) (int, bool) {
	i, _ := slices.BinarySearchFunc(t.runs, zxid, func(r run, zxid int64) int { return cmp.Compare(r.last.Zxid, zxid) })
	return i, i < len(t.runs) && t.runs[i].first.Zxid <= zxid
}

// contentsOf examines a snapshot once. ok is false if it is damaged.
func (t *timeline) contentsOf(ctx context.Context, snap file) (c contents, ok bool, err error) {
	c, seen := t.seen[snap.path]
	if seen {
		return c, c.last >= 0, nil
	}
	want := t.digests[snap.zxid]
	c, err = t.examine(ctx, snap, want != 0 || counter(snap.zxid) == 0)
	// A subtree has no digest. But if the snapshot is right, so is what logs without a gap make of it.
	if err == nil && want != 0 && c.closed && c.last == snap.zxid {
		if err = t.record.CheckDigest(logwalk.Digest{Zxid: snap.zxid, Want: &txn.Digest{Version: txn.DigestVersion, Tree: want}}, c.digest); err != nil {
			err = fmt.Errorf("snapshot %s: %w", snap.path, err)
		}
	}
	if errors.Is(err, storage.ErrCorrupt) {
		c, err, t.notes = contents{last: -1}, nil, append(t.notes, err.Error())
	}
	t.seen[snap.path] = c
	return c, err == nil && c.last >= 0, err
}

// joinAfter returns the join after the run with an index. After the last one it is broken.
func (t *timeline) joinAfter(ctx context.Context, i int) (join, error) {
	j := join{Last: t.runs[i].last.Zxid, Next: math.MaxInt64}
	if i+1 == len(t.runs) {
		return j, nil
	}
	j.Next = t.runs[i+1].first.Zxid
	g, ok := t.grades[j.Last]
	if !ok {
		var err error
		if g, err = t.gradeOf(ctx, t.runs[i], t.runs[i+1]); err != nil {
			return j, err
		}
		t.grades[j.Last] = g
	}
	j.Grade, j.Loose = g, g == likely && t.runs[i+1].snapshot != nil
	return j, nil
}

func (t *timeline) gradeOf(ctx context.Context, a, b run) (grade, error) {
	last, next := a.last.Zxid, b.first.Zxid
	recorded, hasRecord := t.record.EpochStarts[next|1]
	switch {
	case b.logged && next == last+1:
		return proved, nil
	case b.logged && !logwalk.Follows(last, next), !b.logged && counter(next) != 0:
		return broken, nil
	case hasRecord && recorded == last:
		return proved, nil
	case hasRecord && counter(recorded) != 0 && recorded > last:
		return broken, nil
	}
	return t.gradeByContents(ctx, a, b)
}

// gradeByContents grades a change of the epoch that no server has recorded. Equal digests are no proof, since not all
// transactions change them.
func (t *timeline) gradeByContents(ctx context.Context, a, b run) (grade, error) {
	if a.snapshot != nil {
		if _, whole, err := t.contentsOf(ctx, *a.snapshot); !whole {
			return broken, err
		}
	}
	after, err := t.digestOf(ctx, a, a.after)
	if err != nil {
		return broken, err
	}
	before, err := t.digestOf(ctx, b, b.before)
	switch {
	case err != nil:
		return broken, err
	case after != 0 && after == before:
		return likely, nil
	case a.lost != "", after != 0 && before != 0, b.snapshot != nil && (a.logged || !t.seen[b.snapshot.path].empty):
		return doubtful, nil
	}
	for _, s := range t.snapshots { // a leader may have sent one that is older than the end of the log
		if written := s.written.UnixMilli(); a.logged && s.zxid < a.last.Zxid && written > a.last.Time && written-longestSnapshot.Milliseconds() < b.first.Time {
			if c, whole, err := t.contentsOf(ctx, s); err != nil || whole && !c.closed && !c.empty {
				return unclear, err
			}
		}
	}
	return likely, nil
}

// digestOf returns the digest of a run that is a snapshot at the start of an epoch, and otherwise logged.
func (t *timeline) digestOf(ctx context.Context, r run, logged uint64) (uint64, error) {
	if r.snapshot == nil || counter(r.snapshot.zxid) != 0 {
		return logged, nil
	}
	c, _, err := t.contentsOf(ctx, *r.snapshot)
	return c.digest, err
}

// joinsFrom returns the changes of the epoch after a zxid. Epochs without transactions are joined with the one before.
func (t *timeline) joinsFrom(ctx context.Context, zxid int64) (joins []join, err error) {
	if err := t.reach(ctx, zxid); err != nil {
		return nil, err
	}
	for i := range len(t.runs) - 1 {
		j, err := t.joinAfter(ctx, i)
		switch n := len(joins); {
		case err != nil:
			return nil, err
		case n > 0 && joins[n-1].Next == j.Last && counter(j.Last) == 0 && min(joins[n-1].Grade, j.Grade) >= unclear:
			joins[n-1].Next, joins[n-1].Grade = j.Next, min(joins[n-1].Grade, j.Grade)
		case epoch(j.Next) > epoch(j.Last) && (counter(j.Last) != 0 || j.Last == 0):
			joins = append(joins, j)
		}
	}
	for i, j := range joins {
		ends := i+1 < len(joins) && epoch(joins[i+1].Last) == epoch(j.Next) && joins[i+1].Grade >= likely
		joins[i].Open = counter(j.Next) == 0 || !ends && epoch(j.Next) != epoch(t.req.Newest)
	}
	return joins, nil
}
