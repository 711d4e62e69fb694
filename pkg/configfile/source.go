package configfile

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/pkg/client"
)

// A Source has the znodes that templates use. It reads each of them only once, and again after it has changed.
type Source struct {
	c       *client.Client
	changed chan struct{}

	mu          sync.Mutex // held by Render
	values      map[request]value
	noMultiRead bool // the server is older than 3.6
	// shown has the paths of the existing znodes that each template has used.
	shown map[*Template]map[string]bool
}

// request is what a template asks for.
type request struct {
	children bool // else the data
	path     string
}

// answer is the result of a request.
type answer struct {
	data  []byte
	names []string
	err   error // nil, or that the znode does not exist
	zxid  int64 // of the last change; 0 if the znode does not exist
}

// value is an answer that is current until its watch ends.
type value struct {
	answer
	watch *client.Watch
}

// NewSource returns the znodes of a client.
func NewSource(c *client.Client) *Source {
	return &Source{c: c, changed: make(chan struct{}, 1), values: make(map[request]value)}
}

// Changed returns a channel that gets a value after a used znode has changed.
func (s *Source) Changed() <-chan struct{} { return s.changed }

// maxAttempts limits how often one call of Render reads the znodes that change.
const maxAttempts = 500

var errUnsteady = errors.New("the znodes change faster than they can be read together")

// Render executes the templates, all with the same state of the tree. The results have the same order. If one fails, the
// error is returned with the results of none, and the source still watches the znodes that were read.
func (s *Source) Render(ctx context.Context, templates []*Template) ([][]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	busy := make(map[request]bool)
	for range maxAttempts {
		v, err := s.snapshot(ctx, busy)
		if err != nil {
			return nil, err
		}
		if v == nil {
			continue
		}
		var results [][]byte
		var errs []error
		s.shown = make(map[*Template]map[string]bool)
		for _, t := range templates {
			s.shown[t] = make(map[string]bool)
			text, err := t.execute(&reader{ctx: ctx, v: v, shown: s.shown[t]})
			results, errs = append(results, text), append(errs, err)
		}
		for r := range s.values {
			if !v.used[r] {
				s.forget(r)
			}
		}
		if v.mixed {
			continue
		}
		if err := errors.Join(errs...); err != nil {
			return nil, err
		}
		return results, nil
	}
	return nil, errUnsteady
}

func (s *Source) forget(r request) {
	if v, ok := s.values[r]; ok {
		v.watch.Close()
		delete(s.values, r)
	}
}

// maxRequests is the number of requests under way at once.
const maxRequests = 256

// load reads values anew, and returns the first error. Those that fail are forgotten.
func (s *Source) load(ctx context.Context, requests []request) (first error) {
	for batch := range slices.Chunk(requests, maxRequests) {
		values, errs := make([]value, len(batch)), make([]error, len(batch))
		parallel.Do(batch, len(batch), func(i int, r request) { values[i], errs[i] = s.fetch(ctx, r) })
		for i, r := range batch {
			if s.forget(r); errs[i] == nil {
				s.values[r] = values[i]
				go s.await(values[i].watch)
			} else if first == nil {
				first = errs[i]
			}
		}
	}
	return first
}

// fetch reads a znode and sets a watch, also if it does not exist.
func (s *Source) fetch(ctx context.Context, r request) (value, error) {
	for {
		var v value
		var stat client.Stat
		if r.children {
			v.names, stat, v.watch, v.err = s.c.ChildrenW(ctx, r.path)
			slices.Sort(v.names)
			v.zxid = stat.Pzxid
		} else {
			v.data, stat, v.watch, v.err = s.c.GetW(ctx, r.path)
			v.zxid = stat.Mzxid
		}
		if !errors.Is(v.err, client.ErrNoNode) {
			return v, v.err // also without permission: no watch would tell that the ACL has changed
		}
		_, w, err := s.c.StatW(ctx, r.path)
		switch {
		case err == nil: // it was created in between
			w.Close()
			continue
		case w == nil:
			return v, err
		}
		v.watch = w
		return v, nil
	}
}

// await reports the event of a watch.
func (s *Source) await(w *client.Watch) {
	if _, ok := <-w.Events(); !ok {
		return // it is not used any more, or the session has ended
	}
	select {
	case s.changed <- struct{}{}:
	default:
	}
}
