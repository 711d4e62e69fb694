package past

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
)

// A Source is where the past is read from: the hosts of an ensemble, or a [Backup].
type Source interface {
	// Hosts returns the hosts that can be reached, the preferred one first. It is called once for each question.
	Hosts(ctx context.Context) ([]Host, error)
}

// A Host has the snapshots and logs of one server.
type Host struct {
	Name string
	// Serving is true if the server is a member of a quorum, or standalone. It is false for a read-only server. Applied is
	// then the zxid that the server reports. Read it before the first call of Stream.
	Serving bool
	Applied Zxid
	// Stream runs [Send] on the host with a request, which is a short text, and copies the output to w. It must end when
	// w fails or ctx ends. It may be called several times, and while that of another host waits for its w.
	Stream func(ctx context.Context, request []byte, w io.Writer) error

	backup *backupFile
}

// HostList is a Source whose hosts are known.
type HostList []Host

// Hosts returns the list.
func (l HostList) Hosts(context.Context) ([]Host, error) { return l, nil }

// A survey asks the hosts of a source one question.
type survey struct {
	hosts  []Host
	newest Zxid              // the last zxid that any of them has applied
	joins  map[string]answer // by host
}

func newSurvey(ctx context.Context, src Source) (*survey, error) {
	hosts, err := src.Hosts(ctx)
	if err != nil {
		return nil, err
	}
	if len(hosts) == 0 {
		return nil, errors.New("no host can be reached; zkctl status shows their state, and " + orBackup)
	}
	s := &survey{hosts: slices.Clone(hosts), joins: map[string]answer{}}
	for _, h := range hosts {
		if h.Serving {
			s.newest = max(s.newest, h.Applied)
		}
	}
	rank := func(h Host) int {
		if h.Serving {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(s.hosts, func(a, b Host) int { return cmp.Compare(rank(a), rank(b)) })
	return s, nil
}

// bound tells a host what is committed. A follower may lag behind, but within an epoch all logs are the same.
func (s *survey) bound(h Host, r request) request {
	r.Version, r.Serving = version, h.Serving
	if h.Serving {
		r.Applied = int64(h.Applied)
		if epoch(int64(s.newest)) == epoch(r.Applied) {
			r.Applied = int64(s.newest)
		}
	}
	r.Newest = int64(s.newest)
	return r
}

// A stopError is an error of the caller's function. No other host is tried after it.
type stopError struct{ error }

// each calls read for one host after the other until it succeeds. It returns the failures of the hosts before as notes.
func (s *survey) each(ctx context.Context, read func(Host) error) (notes []string, err error) {
	var f failures
	for _, h := range s.hosts {
		var stop stopError
		switch err := read(h); {
		case err == nil:
			return f.notes(), nil
		case errors.As(err, &stop):
			return nil, stop.error
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case h.backup != nil:
			return nil, err
		default:
			f.add(h.Name, err)
		}
	}
	return nil, f.err(s.newest != 0)
}

// An answer is what a host knows about the changes of the epoch after a zxid.
type answer struct {
	from  int64
	joins []join
}

// joinsOf asks a host for its joins. A host that fails has none.
func (s *survey) joinsOf(ctx context.Context, h Host, from int64) []join {
	if a, ok := s.joins[h.Name]; ok && a.from <= from {
		return a.joins
	}
	a := answer{from: from}
	_ = call(ctx, h, s.bound(h, request{JoinsFrom: &from}), func(head *header, _ *frameReader) error {
		a.joins = head.Joins
		return nil
	})
	s.joins[h.Name] = a
	return a.joins
}

// weight is how much a join counts as a vote.
func (g grade) weight() int { return max(int(g-doubtful), 0) }

// confirmed reports whether a join of a host is right. A proof on another host decides. Otherwise the hosts vote, and
// it takes a lead of one likely join, or of two unclear ones.
func (s *survey) confirmed(ctx context.Context, asked Host, j join) bool {
	votes := j.Grade.weight()
	for _, h := range s.hosts {
		if h.Name == asked.Name {
			continue
		}
		for _, o := range s.joinsOf(ctx, h, epoch(j.Last)<<32) {
			vote := j.vote(o)
			if votes += vote * o.Grade.weight(); vote != 0 && o.Grade == proved {
				return vote > 0
			}
		}
	}
	return votes >= likely.weight()
}
