package past

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// TreeAt returns a subtree as it was at a point. The zero Point means the last state. It is no error if the subtree did
// not exist. The error may wrap a [*TooEarlyError] or a [*TooLateError].
func TreeAt(ctx context.Context, src Source, path string, at Point) (*Tree, error) {
	return LevelsAt(ctx, src, path, AllLevels, at)
}

// LevelsAt is TreeAt for a znode and depth levels below it. The Stat of a znode is exact if the level below it is
// included.
func LevelsAt(ctx context.Context, src Source, path string, depth int, at Point) (*Tree, error) {
	sc := scope{path, depth}
	s, err := begin(ctx, src, path)
	if err != nil {
		return nil, err
	}
	t := &Tree{Path: path, scope: sc}
	notes, err := s.each(ctx, func(h Host) error {
		p, err := s.read(ctx, h, request{Scope: sc.needed(), At: at}, replay{})
		if err == nil {
			t.State, t.nodes = stateOf(h, p.head, p.head.At), p.at
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	t.Notes = append(notes, t.Notes...)
	return t, nil
}

func begin(ctx context.Context, src Source, top string) (*survey, error) {
	if !strings.HasPrefix(top, "/") || path.Clean(top) != top {
		return nil, fmt.Errorf("%q is not the path of a znode", top)
	}
	return newSurvey(ctx, src)
}

func stateOf(h Host, head *header, m mark) State {
	s := State{Zxid: Zxid(m.Zxid), From: h.Name}
	if m.Time != math.MaxInt64 {
		s.Time = time.UnixMilli(m.Time)
	}
	for _, note := range head.Notes {
		s.Notes = append(s.Notes, h.Name+": "+note)
	}
	return s
}

// An Op is the kind of a change.
type Op string

// The kinds of changes.
const (
	Create  Op = "create"
	Delete  Op = "delete"
	SetData Op = "setData"
	SetACL  Op = "setACL"
	// NotEmpty is a delete that failed because the znode had children. The log does not have its path.
	NotEmpty Op = "notEmpty"
)

// A Change is what one transaction did to one znode. The state before the transaction is that at Zxid-1.
type Change struct {
	Time    time.Time // by the leader's clock
	Zxid    Zxid
	Session Zxid // 0 means the server itself
	Op      Op
	// Type is the request. For a Delete it is OpCloseSession if the session of an ephemeral ended, and OpDeleteContainer
	// if the server deleted a container or a znode with a TTL.
	Type     proto.Op
	InMulti  bool
	Path     string
	Old, New *Znode // before and after; nil where the znode does not exist
}

// A Range says which changes were read: those after Since, up to and including Until.
type Range struct {
	Since, Until State
	// Short is set by [KeptChanges] if the files begin later than was asked for, or if older ones are cut off by a gap.
	Short *TooEarlyError
}

// Changes calls visit with the committed changes of a znode, and with recursive of its descendants, oldest first.
// They are those after the time since, or from the zxid since on, up to and including until. A zero since means as far
// back as the files reach, and a zero until means up to now. Errors are those of [TreeAt] and of visit.
func Changes(ctx context.Context, src Source, path string, recursive bool, since, until Point, visit func(Change) error) (Range, error) {
	return readChanges(ctx, src, path, recursive, since, until, false, func(c Change) error {
		if c.Op == NotEmpty {
			return nil
		}
		return visit(c)
	})
}

// KeptChanges is [Changes], but if the files do not reach back to since, it reads what they have and sets Range.Short.
// It also reports each [NotEmpty], in whichever subtree.
func KeptChanges(ctx context.Context, src Source, path string, recursive bool, since, until Point, visit func(Change) error) (Range, error) {
	return readChanges(ctx, src, path, recursive, since, until, true, visit)
}

func readChanges(ctx context.Context, src Source, path string, recursive bool, since, until Point, partly bool, visit func(Change) error) (Range, error) {
	s, err := begin(ctx, src, path)
	if err != nil {
		return Range{}, err
	}
	shown := scope{Path: path}
	if recursive {
		shown.Depth = AllLevels
	}
	from := since
	if !since.isTime() {
		from = AtZxid(since.Zxid - Zxid(min(counter(int64(since.Zxid)), 1)))
	}
	var short *TooEarlyError
	var skipped []string
	for {
		r, err := s.acrossGaps(ctx, shown, from, until, visit)
		var early *TooEarlyError
		switch {
		case !errors.As(err, &early):
			r.Short, r.Until.Notes = short, lists.Unique(append(skipped, r.Until.Notes...))
			return r, err
		case !until.includes(mark{int64(early.EarliestZxid), early.Earliest.UnixMilli()}):
			early.Asked = until
			return r, err
		case !since.IsZero() || partly && early.beforeGap() != 0:
			early.Asked, short = since, early
		}
		if short != nil && !partly || r.Since.From != "" || early.EarliestZxid <= from.Zxid {
			return r, err
		}
		from, skipped = AtZxid(early.EarliestZxid), early.skipped
	}
}

// changes reads the changes after a point. If a host fails, the next one goes on after the last transaction.
func (s *survey) changes(ctx context.Context, shown scope, from, until Point, visit func(Change) error) (r Range, err error) {
	notes, err := s.each(ctx, func(h Host) error {
		var p replay
		began := false
		p.shown, p.emit = shown, func(changes []Change) error {
			began = true
			for _, c := range changes {
				if err := visit(c); err != nil {
					return stopError{err}
				}
			}
			from = AtZxid(changes[0].Zxid)
			return nil
		}
		done, err := s.read(ctx, h, request{Scope: shown.needed(), At: from, Until: &until}, p)
		if r.Since.From == "" && (err == nil || began) {
			r.Since = stateOf(h, &header{}, done.head.At)
		}
		if err == nil {
			r.Until = stateOf(h, done.head, done.head.Until)
		}
		return err
	})
	r.Until.Notes = append(notes, r.Until.Notes...)
	return r, err
}

// errRefuted ends a stream that depends on a join that the other hosts do not confirm.
var errRefuted = errors.New("the other hosts do not confirm its history")

// read gets a stream from a host and replays it with a copy of p. It asks again if it learns that the host cannot use a
// snapshot or a join.
func (s *survey) read(ctx context.Context, h Host, r request, p replay) (*replay, error) {
	if h.backup != nil {
		return h.backup.read(ctx, r)
	}
	r, p.scope = s.bound(h, r), r.Scope
	refuted := func(joins []join) bool {
		for _, j := range joins {
			if !slices.Contains(r.Refuted, j.Last) && !s.confirmed(ctx, h, j) {
				r.Refuted = append(r.Refuted, j.Last)
				return true
			}
		}
		return false
	}
	for {
		try := p
		err := call(ctx, h, r, func(head *header, frames *frameReader) error {
			if refuted(head.Joins) {
				return errRefuted
			}
			try.head = head
			return try.run(frames)
		})
		var early *TooEarlyError
		switch {
		case errors.Is(err, errRefuted), errors.As(err, &early) && refuted(early.joins):
		case err != nil:
			return &try, explain(err, r)
		case try.ahead > r.changedUpTo(try.head.Base):
			r.Fuzzy = append(r.Fuzzy, fuzzy{try.head.Base, try.ahead})
		case try.head.Check && r.Until != nil && (r.Checked == nil || *r.Checked != try.head.Base):
			r.At, r.Checked = AtZxid(Zxid(try.head.At.Zxid)), &try.head.Base
		default:
			return &try, nil
		}
	}
}

// explain adds to the error of a host what only the caller knows.
func explain(err error, r request) error {
	var early *TooEarlyError
	if !errors.As(err, &early) && len(r.Refuted) > 0 {
		return fmt.Errorf("the other hosts do not confirm that an epoch ended with %v: %w", Zxid(r.Refuted[0]), err)
	}
	if early != nil {
		early.Asked = r.At
	}
	return err
}
