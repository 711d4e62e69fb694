package configfile

import (
	"context"
	"errors"
	"path"
	"slices"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/client"
)

// A view holds answers that were all right at one moment.
//
// A value whose watch has not ended is right at the time of the client's last answer. The others are read in one request.
// A znode that a template asks for later fits if its last change is older than one that the view already has.
type view struct {
	s       *Source
	answers map[request]answer
	zxid    int64 // the moment is not before this
	used    map[request]bool
	mixed   bool // an answer was added that may be from a later moment
}

// ended returns the values that have changed since they were read.
func (s *Source) ended() (list []request) {
	for r, v := range s.values {
		if v.watch.Ended() {
			list = append(list, r)
		}
	}
	return list
}

// snapshot returns a view of all known values, or nil if it should be tried again. busy collects the values that have
// changed again at once.
func (s *Source) snapshot(ctx context.Context, busy map[request]bool) (*view, error) {
	// A template may no longer need a znode that has become unreadable.
	if err := s.load(ctx, s.ended()); err != nil && !errors.Is(err, client.ErrNoAuth) {
		return nil, err
	}
	v := &view{s: s, answers: make(map[request]answer, len(s.values)), used: make(map[request]bool)}
	for r, value := range s.values {
		v.answers[r] = value.answer
	}
	if changed := s.ended(); len(changed) > 0 {
		for _, r := range changed {
			busy[r] = true
		}
		if ok, err := v.readTogether(ctx, busy); !ok {
			return nil, err
		}
		steady := true
		for _, r := range s.ended() {
			steady, busy[r] = steady && busy[r], true
		}
		if !steady {
			return nil, nil
		}
	}
	for _, a := range v.answers {
		v.zxid = max(v.zxid, a.zxid)
	}
	return v, nil
}

// The sizes up to which readTogether makes its request, in bytes.
const maxAsked, maxAnswered = 700 << 10, client.DefaultMaxReply / 2

// readTogether reads the busy answers in one request, and reports whether that was possible.
func (v *view) readTogether(ctx context.Context, busy map[request]bool) (bool, error) {
	var requests []request
	var ops []client.Op
	asked, answered := 0, 0
	for r := range busy {
		a, known := v.answers[r]
		if !known {
			continue
		}
		requests, ops = append(requests, r), append(ops, client.GetOp(r.path))
		if r.children {
			ops = append(ops, client.ChildrenOp(r.path))
		}
		asked, answered = asked+2*(len(v.s.c.Chroot())+len(r.path)+16), answered+len(a.data)
	}
	if v.s.noMultiRead || asked > maxAsked || answered > maxAnswered {
		return false, nil
	}
	results, err := v.s.c.MultiRead(ctx, ops...)
	if errors.Is(err, client.ErrUnimplemented) {
		v.s.noMultiRead = true
		return false, nil
	}
	if errors.Is(err, client.ErrBadArguments) { // beyond multiRead.maxOps or multiRead.maxResponseBytes
		return false, nil
	}
	if err != nil {
		return false, err
	}
	for _, r := range requests {
		got := results[0]
		a := answer{data: got.Data, err: got.Err, zxid: got.Stat.Mzxid}
		if results = results[1:]; r.children {
			a = answer{names: slices.Sorted(slices.Values(results[0].Children)), err: results[0].Err, zxid: got.Stat.Pzxid}
			results = results[1:]
		}
		if v.answers[r] = a; a.err != nil && !errors.Is(a.err, client.ErrNoNode) {
			delete(v.answers, r) // a template that needs it gets the error when it reads it
		}
	}
	return true, nil
}

// read returns what the requests ask for. The error is in the answer if the znode does not exist; others end the template.
func (v *view) read(ctx context.Context, requests ...request) ([]answer, error) {
	var late []request
	for _, r := range requests {
		v.used[r] = true
		if _, ok := v.answers[r]; !ok {
			late = append(late, r)
		}
	}
	if err := v.s.load(ctx, late); err != nil {
		return nil, err
	}
	for _, r := range late {
		a := v.s.values[r].answer
		if a.err != nil && !v.mixed {
			var err error
			if a.zxid, err = v.s.missingSince(ctx, r.path); err != nil {
				return nil, err
			}
		}
		v.answers[r], v.mixed = a, v.mixed || a.zxid > v.zxid
	}
	return lists.Map(requests, func(r request) answer { return v.answers[r] }), nil
}

// missingSince returns a zxid since which a znode that was just missing has not existed: that of the last change to the
// children of its nearest ancestor.
func (s *Source) missingSince(ctx context.Context, node string) (int64, error) {
	for {
		node = path.Dir(node)
		stat, err := s.c.Stat(ctx, node)
		if !errors.Is(err, client.ErrNoNode) || node == "/" {
			return stat.Pzxid, err
		}
	}
}
