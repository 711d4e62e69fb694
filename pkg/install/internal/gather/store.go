// Package gather reads the facts about the hosts, each once and many in one round trip. It also reads the logs of a server.
//
// A method without a context looks a fact up, and is valid only within Decide or [Machine.Look]. It never reaches a host.
package gather

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// A store has the answers to questions about the hosts. Code that decides looks them up, and never waits for a host: see
// [store.Decide]. An answer does not change while the store has it. A store must not be used concurrently.
type store struct {
	parallel int  // number of machines to ask at the same time
	keeps    bool // the answers stay after a decision
	answers  map[question]answer

	open    map[question]func(context.Context) answer // looked up in this pass, but unknown
	failure error                                     // the first one in this pass

	atOnce func(read func(context.Context) answer) answer // see [OneByOne]; may be nil
}

type oneByOneKey struct{}

// OneByOne returns a context in which a decision reads each fact when it needs it, and so makes a single pass. It is for
// simulations, whose hosts answer faster than a pass runs.
func OneByOne(ctx context.Context) context.Context {
	return context.WithValue(ctx, oneByOneKey{}, true)
}

// A question identifies a fact.
type question struct {
	host, key string
	ofFiles   bool // it is usually answered from the files that were prefetched
}

type answer struct {
	value any
	err   error
}

// lookUp returns a fact. If it is unknown, or could not be read, the result is the zero value, and the pass does not count.
func lookUp[T any](s *store, q question, read func(context.Context) (T, error)) T {
	a, known := s.answers[q]
	if !known {
		s.open[q] = func(ctx context.Context) answer {
			value, err := read(ctx)
			if err != nil {
				return answer{err: err}
			}
			return answer{value: value}
		}
	}
	if !known && s.atOnce != nil {
		a = s.atOnce(s.open[q])
		s.answers[q] = a
		delete(s.open, q)
	}
	s.Fail(a.err)
	value, _ := a.value.(T)
	return value
}

// Fail makes the pass fail unless err is nil, and reports whether it does. Only the first error counts, because the
// others may follow from it.
func (s *store) Fail(err error) bool {
	if s.failure == nil {
		s.failure = err
	}
	return err != nil
}

// Try calls think, and returns its failure instead of making the pass fail.
func (s *store) Try(think func()) error {
	before := s.failure
	defer func() { s.failure = before }()
	s.failure = nil
	think()
	return s.failure
}

// During calls think, and adds an operation and a host to its failure.
func (s *store) During(op, on string, think func()) {
	if err := s.Try(think); err != nil {
		s.Fail(&problem.Problem{Op: op, On: on, Err: err})
	}
}

// Sure reports whether all facts that the pass has used so far are known.
func (s *store) Sure() bool { return len(s.open) == 0 && s.failure == nil }

// Decide calls the functions, reads the facts that they have missed on all hosts at once, and repeats that until they miss
// none. Only that last pass counts, so an unknown fact is never taken for an empty one. Each pass must replace all results of
// the one before.
func (s *store) Decide(ctx context.Context, think ...func()) error {
	if !s.keeps {
		s.answers = make(map[question]answer)
	}
	if ctx.Value(oneByOneKey{}) != nil {
		s.atOnce = func(read func(context.Context) answer) answer { return read(ctx) }
	}
	defer func() { s.open, s.atOnce = nil, nil }()
	for {
		s.open, s.failure = make(map[question]func(context.Context) answer), nil
		for _, f := range think {
			f()
		}
		if len(s.open) == 0 {
			return s.failure
		}
		if err := s.readOpen(ctx); err != nil {
			return err
		}
	}
}

// readOpen answers open questions. Those about files come first, because their answers often make a command unnecessary.
func (s *store) readOpen(ctx context.Context) error {
	files := slices.ContainsFunc(slices.Collect(maps.Keys(s.open)), func(q question) bool { return q.ofFiles })
	byHost := make(map[string][]question)
	for q := range s.open {
		if q.ofFiles == files {
			byHost[q.host] = append(byHost[q.host], q)
		}
	}
	var mu sync.Mutex
	return parallel.Each(ctx, max(s.parallel, 1), slices.Sorted(maps.Keys(byHost)), func(host string) string { return host }, func(ctx context.Context, host string) error {
		answers := parallel.Map(byHost[host], func(_ int, q question) answer { return s.open[q](ctx) })
		mu.Lock()
		defer mu.Unlock()
		for i, q := range byHost[host] {
			s.answers[q] = answers[i]
		}
		return nil
	})
}

// AskFleet returns a fact that belongs to no single host. key must identify all that read depends on.
func AskFleet[T any](fl *Fleet, key string, read func(context.Context) (T, error)) T {
	return lookUp(fl.store, question{host: "the ensemble", key: key}, read)
}

// Ask is [AskFleet] for a fact about a machine.
func Ask[T any](m *Machine, key string, read func(context.Context) (T, error)) T {
	return lookUp(m.store, question{host: m.Name, key: m.Servers[0].Machine() + " " + key}, read)
}

// AskFiles is [Ask] for a fact that read finds in the files of the machine.
func AskFiles[A, T any](m *Machine, key string, read func(context.Context, transport.Host, A) (T, error), about A) T {
	return lookUp(m.store, question{m.Name, m.Servers[0].Machine() + " " + key, true}, func(ctx context.Context) (T, error) { return read(ctx, m.Host, about) })
}

// Look decides with new facts about one machine. Several goroutines may call it.
func (m *Machine) Look(ctx context.Context, think func(*Machine)) error {
	own := *m
	own.store = &store{}
	return own.Decide(ctx, func() { think(&own) })
}

// AskAbout is [Ask] for a function with one argument.
func AskAbout[A, T any](m *Machine, key string, read func(context.Context, A) (T, error), about A) T {
	return Ask(m, key, func(ctx context.Context) (T, error) { return read(ctx, about) })
}

// TryEach calls think for all items, and makes the pass fail with the failures of all.
func TryEach[T any](fl *Fleet, items []T, think func(T)) {
	fl.Fail(errors.Join(lists.Map(items, func(item T) error { return fl.Try(func() { think(item) }) })...))
}
