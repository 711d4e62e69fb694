package past

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/logwalk"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// errBehind means that the log ends before the zxid that the server has applied. A follower may apply a transaction
// before it has written it.
var errBehind = errors.New("the log ends before the last committed transaction")

// errGap means that the files do not have a point.
var errGap = errors.New("the files do not have that point")

// A plan says what to send.
type plan struct {
	header
	base file  // without a path, the history begins with an empty tree
	last int64 // the last transaction to send
}

// plan chooses the snapshot and the transactions for the request.
func (t *timeline) plan(ctx context.Context) (*plan, error) {
	p := &plan{}
	var err error
	if p.At, p.Joins, err = t.locate(ctx, 0); errors.Is(err, errGap) {
		return nil, t.tooEarly(ctx, p.At.Zxid)
	} else if err != nil {
		return nil, err
	}
	if p.Until = p.At; t.req.Until != nil {
		until, joins, err := t.locate(ctx, 1)
		if errors.Is(err, errGap) {
			return nil, t.tooEarly(ctx, until.Zxid)
		} else if err != nil {
			return nil, err
		}
		if until.Zxid > p.At.Zxid {
			p.Until, p.Joins = until, append(p.Joins, joins...)
		}
	}
	found, err := t.chooseBase(ctx, p)
	if err == nil && !found {
		err = t.tooEarly(ctx, p.At.Zxid)
	}
	p.Notes = t.notes
	return p, err
}

// locate returns the transaction for one of the points, and the joins on which it depends that this is right.
func (t *timeline) locate(ctx context.Context, which int) (mark, []join, error) {
	p := t.points[which]
	if !p.isTime() && (t.req.Serving || t.req.Newest != 0) && int64(p.Zxid) > max(t.req.Applied, t.req.Newest) {
		return mark{}, nil, &TooLateError{Asked: p, LatestZxid: Zxid(t.req.Newest), Serving: true}
	}
	for {
		for i, r := range slices.Backward(t.runs) {
			m, ok, err := t.hit(ctx, i, which)
			if err != nil {
				return m, nil, err
			}
			if ok {
				exact := !p.isTime() && !p.IsZero() && m.Zxid == int64(p.Zxid)
				joins, err := t.vouch(ctx, p, i, m, m.Zxid == r.last.Zxid && !exact)
				return m, joins, err
			}
		}
		if t.unread == 0 {
			return mark{Zxid: -1}, nil, errGap
		}
		if err := t.extend(ctx); err != nil {
			return mark{}, nil, err
		}
	}
}

// hit returns the last transaction of a run that is at or before one of the points.
func (t *timeline) hit(ctx context.Context, i, which int) (mark, bool, error) {
	r, p := t.runs[i], t.points[which]
	switch {
	case r.logged:
		return r.hits[which], r.hits[which].Zxid != 0, nil
	case r.snapshot == nil: // the empty tree is there at all times
		return r.first, r.first.Zxid == 0, nil
	case p.includes(r.first):
		if i > 0 { // prefer the transaction before, which all hosts have
			if j, err := t.joinAfter(ctx, i-1); err != nil || j.Grade == proved && t.runs[i-1].logged && (p.isTime() || p.IsZero()) {
				return r.first, false, err
			}
		}
		return r.first, true, nil
	case i == 0 && p.isTime() && (r.first.Zxid == 0 || r.first.Zxid == 1<<32): // a later epoch may follow transactions
		c, ok, err := t.contentsOf(ctx, *r.snapshot)
		return r.first, ok && c.empty, err
	}
	return r.first, false, nil
}

// vouch checks that a transaction of a run is committed. With final, it also checks that no later one is missing that
// could be at or before the point. It returns the joins that other hosts must confirm.
func (t *timeline) vouch(ctx context.Context, p Point, i int, m mark, final bool) ([]join, error) {
	if final {
		return t.vouchForNext(ctx, p, i)
	}
	if counter(m.Zxid) == 0 || t.req.Newest >= m.Zxid && epoch(t.req.Newest) == epoch(m.Zxid) {
		return nil, nil
	}
	for i+1 < len(t.runs) && epoch(t.runs[i+1].first.Zxid) == epoch(t.runs[i].last.Zxid) {
		i++
	}
	if t.req.Serving && i+1 == len(t.runs) {
		return nil, nil
	}
	j, err := t.joinAfter(ctx, i)
	switch {
	case err != nil || j.Grade == proved:
		return nil, err
	case i+1 == len(t.runs) && t.req.Newest == 0:
		return nil, t.tooLate(ctx, p)
	case slices.Contains(t.req.Refuted, j.Last):
		return nil, errGap
	}
	j.AtLeast = m.Zxid
	return []join{j}, nil
}

// vouchForNext checks that the history goes on after a run with the next transaction in the files, or ends there.
func (t *timeline) vouchForNext(ctx context.Context, p Point, i int) (joins []join, err error) {
	missing := !p.isTime() && counter(int64(p.Zxid)) != 0
	for ; i+1 < len(t.runs); i++ {
		j, err := t.joinAfter(ctx, i)
		switch {
		case err != nil:
			return nil, err
		case j.Grade == broken && t.req.Serving && j.Next == t.limit && !t.runs[i+1].logged && t.runs[i+1].snapshot == nil:
			return nil, errBehind
		case j.Grade == broken || slices.Contains(t.req.Refuted, j.Last):
			return nil, errGap
		case j.Grade != proved:
			joins = append(joins, j)
		}
		if missing && j.Next > int64(p.Zxid) {
			return nil, fmt.Errorf("there is no committed transaction %v: the history goes on with %v after %v", p.Zxid, Zxid(j.Next), Zxid(j.Last))
		}
		if t.runs[i+1].logged || !p.isTime() && !p.IsZero() && j.Next >= int64(p.Zxid) {
			return joins, nil
		}
	}
	if more, ok := t.req.endsWith(t.runs[i].last.Zxid); ok && !missing {
		return append(joins, more...), nil
	}
	if t.req.Newest == 0 {
		return nil, t.tooLate(ctx, p)
	}
	return nil, fmt.Errorf("its history ends with %v, before the last committed transaction %v", Zxid(t.runs[i].last.Zxid), Zxid(t.req.Newest))
}

// endsWith reports whether no transaction is committed after the last zxid of a host, and returns the joins that
// other hosts must confirm.
func (r request) endsWith(last int64) ([]join, bool) {
	switch {
	case last == r.Newest:
		return nil, last != 0 || r.Serving
	case !r.Serving || counter(r.Newest) != 0 || slices.Contains(r.Refuted, last):
		return nil, false
	}
	// A follower reports the old epoch until the new one has a transaction. So does one that was cut off before its end.
	return []join{{Last: last, Next: r.Newest, Grade: likely}}, true
}

// tooLate returns the error for a point in the last epoch when no server serves.
func (t *timeline) tooLate(ctx context.Context, p Point) error {
	joins, err := t.joinsFrom(ctx, 0)
	if err != nil {
		return err
	}
	e := &TooLateError{Asked: p}
	for _, j := range joins {
		if j.Grade >= likely {
			e.LatestZxid = Zxid(j.Last)
		}
	}
	return e
}

// bases returns the snapshots, after the empty tree if the logs begin with that.
func (t *timeline) bases() []file {
	if len(t.logs) > 0 && logwalk.IsFirst(t.logs[0].zxid) {
		return append([]file{{}}, t.snapshots...)
	}
	return t.snapshots
}

// usable examines a base. ok is false if it is damaged.
func (t *timeline) usable(ctx context.Context, base file) (c contents, ok bool, err error) {
	if base.path == "" {
		return contents{closed: true, empty: true}, t.fromEmpty(), nil
	}
	c, ok, err = t.contentsOf(ctx, base)
	c.last = max(c.last, t.req.changedUpTo(base.zxid))
	if ok && !t.exact(base, c) {
		var end int64
		end, err = t.gapAfter(ctx, base)
		c.last = max(c.last, end)
	}
	return c, ok, err
}

// gapAfter returns the zxid after transactions that a fuzzy snapshot may have and the logs lack, or 0. The caller
// cannot check the snapshot for those.
func (t *timeline) gapAfter(ctx context.Context, base file) (int64, error) {
	next := t.nextSnapshot(base.zxid)
	for i, _ := t.find(base.zxid); i < len(t.runs) && t.runs[i].last.Zxid < min(next, t.limit); i++ {
		r := t.runs[i]
		if r.logged && (time.UnixMilli(r.last.Time).Sub(base.written) >= clockSkew || i+1 == len(t.runs) && r.lost == "") {
			break
		}
		if j, err := t.joinAfter(ctx, i); err != nil || j.Grade < unclear {
			return j.Next, err
		}
	}
	return 0, nil
}

// chooseBase finds the newest snapshot from which the logs lead to the points.
func (t *timeline) chooseBase(ctx context.Context, p *plan) (found bool, err error) {
	bases, w := t.bases(), logwalk.Walk{Goal: p.At.Zxid}
	err = w.Start(walkFiles(bases), func(f logwalk.File) error {
		base := bases[slices.IndexFunc(bases, func(b file) bool { return b.path == f.Path })]
		joins, whole, err := t.between(ctx, base.zxid, p.Until.Zxid)
		if err != nil || !whole {
			return cmp.Or(err, errGap)
		}
		c, ok, err := t.usable(ctx, base)
		if err != nil {
			return err
		}
		if !ok || c.last > p.At.Zxid {
			return logwalk.Unusable(errGap)
		}
		p.base, p.Base, p.Written, p.last, p.Joins = base, base.zxid, base.written, p.Until.Zxid, append(p.Joins, joins...)
		if p.Check = !t.exact(base, c) && (t.req.Checked == nil || *t.req.Checked != base.zxid); p.Check {
			p.last = max(t.nextSnapshot(base.zxid), p.At.Zxid)
		}
		return nil
	})
	if errors.Is(err, errGap) {
		return false, nil
	}
	return w.Begun, err
}

// nextSnapshot returns the zxid at which the next snapshot was begun. A server writes only one at a time, so that
// before has no later change.
func (t *timeline) nextSnapshot(after int64) int64 {
	for _, s := range t.snapshots {
		if s.zxid > after {
			return s.zxid
		}
	}
	return math.MaxInt64
}

// between reports whether the logs lead from one zxid to another, and returns the joins that other hosts must confirm.
func (t *timeline) between(ctx context.Context, from, to int64) (joins []join, whole bool, err error) {
	if err := t.reach(ctx, from); err != nil {
		return nil, false, err
	}
	i, found := t.find(from)
	for ; found && t.runs[i].last.Zxid < to; i++ {
		j, err := t.joinAfter(ctx, i)
		if err != nil || j.Grade == broken || slices.Contains(t.req.Refuted, j.Last) {
			return nil, false, err
		}
		if j.Grade != proved {
			joins = append(joins, j)
		}
	}
	return joins, found, nil
}

// tooEarly returns the error with the first point after a zxid that can be read. For changes, the logs must lead from
// there to the last one that was asked for.
func (t *timeline) tooEarly(ctx context.Context, after int64) error {
	if err := t.reach(ctx, -1); err != nil {
		return err
	}
	goal := int64(0)
	if t.req.Until != nil {
		if until, _, err := t.locate(ctx, 1); err == nil {
			goal = until.Zxid
		}
	}
	for _, base := range t.bases() {
		if base.zxid > t.limit || t.nextSnapshot(base.zxid) <= after {
			continue
		}
		m, joins, ok, err := t.firstPoint(ctx, base, goal)
		if err != nil {
			return err
		}
		if ok && m.Zxid > after {
			return &TooEarlyError{Earliest: time.UnixMilli(m.Time), EarliestZxid: Zxid(m.Zxid), joins: joins, damage: t.notes, gaps: [][]gap{t.gaps(ctx)}}
		}
	}
	return errors.New(strings.Join(append([]string{"no whole snapshot and no complete log lead to that point"}, t.notes...), "; "))
}

// firstPoint returns the first point that can be read with a base, if the logs lead from there to goal, and the joins
// on which that depends.
func (t *timeline) firstPoint(ctx context.Context, base file, goal int64) (m mark, joins []join, ok bool, err error) {
	if _, whole, err := t.between(ctx, base.zxid, goal); err != nil || !whole {
		return m, nil, false, err
	}
	c, ok, err := t.usable(ctx, base)
	if err != nil || !ok || c.last > t.limit {
		return m, nil, false, err
	}
	i, found := t.find(c.last)
	if !found {
		return m, nil, false, nil
	}
	if m, err = t.lastChange(ctx, base, c, t.runs[i].first); err != nil || m.Zxid > t.limit {
		return m, nil, false, err
	}
	joins, ok, err = t.between(ctx, base.zxid, max(m.Zxid, goal))
	if err != nil || !ok {
		return m, nil, false, err
	}
	i, _ = t.find(m.Zxid)
	more, err := t.vouch(ctx, AtZxid(Zxid(m.Zxid)), i, m, false)
	if errors.Is(err, errGap) {
		return m, nil, false, nil
	}
	return m, append(joins, more...), err == nil, err
}

// lastChange returns the last transaction that a base may have. first begins the run with its last known change.
func (t *timeline) lastChange(ctx context.Context, base file, c contents, first mark) (mark, error) {
	m, last, writing := first, c.last, true
	if !t.exact(base, c) { // it may have all changes up to the time of its file
		last = max(last, t.nextSnapshot(base.zxid))
	}
	written := base.written
	if !c.closed && !c.empty {
		written = written.Add(clockSkew)
	}
	_, err := t.walk(ctx, max(c.last-1, min(c.last, m.Zxid)), last, func(h txn.Header, data []byte) error {
		age := written.Sub(time.UnixMilli(h.Time))
		if writing = writing && (h.Zxid <= c.last || h.Zxid <= t.limit && age > 0 && age <= longestSnapshot+clockSkew); writing {
			m = mark{h.Zxid, h.Time}
		} else if h.Type == proto.OpCloseSession { // the caller checks all of them, also after a clock was set back
			if x, err := txn.Decode(data); err == nil && mayHaveClosed(base.written, x) {
				m = mark{h.Zxid, h.Time}
			}
		}
		return nil
	})
	return m, err
}

// exact reports whether the last change in a base is known. The end of a snapshot that came from a leader of Apache
// ZooKeeper says nothing about that.
func (t *timeline) exact(base file, c contents) bool {
	i, found := t.find(base.zxid)
	return c.exact || c.empty && base.zxid == 0 || c.closed && found && t.runs[i].logged
}
