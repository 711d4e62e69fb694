package past

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
)

// A server that gets a snapshot from its leader has a gap in its logs. After a roll, every host may have one, but not at the
// same time. So the changes are read from one host up to its gap, and from another one after that.

// A gap is a part of the history that a host lacks, between two zxids that it has. The first one has no Last.
type gap struct {
	Last int64 `json:"last"`
	Next int64 `json:"next"`
}

// gaps returns those before the last transaction that was asked for.
func (t *timeline) gaps(ctx context.Context) (gaps []gap) {
	if t.req.Until == nil || t.reach(ctx, -1) != nil || len(t.runs) == 0 {
		return nil
	}
	until, _, err := t.locate(ctx, 1)
	if errors.Is(err, errGap) {
		until.Zxid++
	}
	gaps = []gap{{Next: t.runs[0].first.Zxid}}
	for i := 0; i+1 < len(t.runs) && t.runs[i].last.Zxid < until.Zxid; i++ {
		if j, err := t.joinAfter(ctx, i); err == nil && (j.Grade == broken || slices.Contains(t.req.Refuted, j.Last)) {
			gaps = append(gaps, gap{j.Last, j.Next})
		}
	}
	return gaps
}

// takeOvers returns the zxids at which the logs of one host end, and those of another may lead to the last transaction.
// The earliest comes first.
func takeOvers(byHost [][]gap) (zxids []int64) {
	earliest := int64(math.MaxInt64)
	for _, gaps := range byHost {
		earliest = min(earliest, gaps[len(gaps)-1].Next)
	}
	for _, g := range slices.Concat(byHost...) {
		if g.Last != 0 && g.Last >= earliest {
			zxids = append(zxids, g.Last)
		}
	}
	slices.Sort(zxids)
	return slices.Compact(zxids)
}

// acrossGaps is [survey.changes], and uses several hosts if none has all the changes. It visits nothing unless they have them together.
func (s *survey) acrossGaps(ctx context.Context, shown scope, from, until Point, visit func(Change) error) (Range, error) {
	r, err := s.changes(ctx, shown, from, until, visit)
	var early *TooEarlyError
	if !errors.As(err, &early) || r.Since.From != "" {
		return r, err
	}
	for _, zxid := range takeOvers(early.gaps) {
		at := AtZxid(Zxid(zxid))
		if until.ByZxid && at.Zxid >= until.Zxid {
			break
		}
		if _, failed := s.changes(ctx, shown, at, until, func(Change) error { return nil }); failed != nil {
			continue
		}
		first, failed := s.acrossGaps(ctx, shown, from, at, visit)
		var earlier *TooEarlyError
		switch {
		case failed == nil:
			rest, err := s.changes(ctx, shown, at, until, visit)
			rest.Until.From = strings.Join(lists.Add(strings.Split(first.Until.From, ", "), rest.Until.From), ", ")
			rest.Until.Notes = lists.Unique(append(first.Until.Notes, rest.Until.Notes...))
			return Range{Since: first.Since, Until: rest.Until}, err
		case first.Since.From != "", errors.As(failed, &earlier) && earlier.EarliestZxid < early.EarliestZxid:
			return first, failed
		}
	}
	return r, err
}
