package pipeline

import (
	"sync"
	"sync/atomic"

	"github.com/zkctl/zkctl/internal/inplace"
	"github.com/zkctl/zkctl/pkg/server/watch"
)

// It takes seconds to put millions of watches into the tables, so the next program of a restart in place does that while it
// serves. Whoever needs the watches of a path earlier adds them first.

// restoration is the state of that work.
type restoration struct {
	pending atomic.Pointer[pendingWatches] // nil when all are in the tables
	missing atomic.Int64                   // the number of those that are not
	paths   atomic.Int64                   // how many were watched at the last forecast; it takes long to count them
}

// pendingWatches are the watches from before a restart. The maps do not change.
type pendingWatches struct {
	conns map[uint32]*Conn // by inplace.Session.Number
	paths map[string]*pendingPath
}

type pendingPath struct {
	once    sync.Once
	watches []*inplace.Watched
}

// watched lists the watches of the connections that are passed on.
func (p *Pipeline) watched() []inplace.Watched {
	var list []inplace.Watched
	numbers := make([]uint32, 0, p.WatchCount()) // one array for all
	p.allWatches().Each(func(c *Conn, path string, kind watch.Kind) {
		number, w := c.passedOn.Load(), inplace.Watch{Path: path, Kind: int32(kind)}
		if number == 0 {
			return
		}
		if len(list) == 0 || list[len(list)-1].Watch != w {
			list = append(list, inplace.Watched{Watch: w})
		}
		numbers = append(numbers, number)
		last := &list[len(list)-1]
		last.By = numbers[len(numbers)-len(last.By)-1:]
	})
	return list
}

// resumeWatches begins to give the connections from before a restart their watches.
func (p *Pipeline) resumeWatches() {
	h := p.hold.Load()
	if h == nil || h.restart == nil || len(h.restart.Watched) == 0 {
		return
	}
	list := h.restart.Watched
	pending := &pendingWatches{conns: h.numbered, paths: make(map[string]*pendingPath, len(list))}
	h.restart.Watched, h.numbered = nil, nil
	for i := range list {
		w := &list[i]
		if p.restoring.missing.Add(int64(len(w.By))); watch.Kind(w.Watch.Kind) == watch.KindPersistentRecursive { // other paths trigger it too
			p.addWatched(pending, w)
			continue
		}
		at := pending.paths[w.Watch.Path]
		if at == nil {
			at = new(pendingPath)
			pending.paths[w.Watch.Path] = at
		}
		at.watches = append(at.watches, w)
	}
	p.restoring.pending.Store(pending)
	p.wg.Go(func() { p.allWatches() })
}

// watchesAt returns the tables, complete for one path.
func (p *Pipeline) watchesAt(path string) *watch.Manager[*Conn] {
	pending := p.restoring.pending.Load()
	if pending == nil {
		return p.watches
	}
	if at := pending.paths[path]; at != nil {
		at.once.Do(func() {
			for _, w := range at.watches {
				p.addWatched(pending, w)
			}
		})
	}
	return p.watches
}

// allWatches returns the complete tables.
func (p *Pipeline) allWatches() *watch.Manager[*Conn] {
	if pending := p.restoring.pending.Load(); pending != nil {
		for path := range pending.paths {
			p.watchesAt(path)
		}
		p.restoring.pending.Store(nil)
	}
	return p.watches
}

func (p *Pipeline) addWatched(pending *pendingWatches, w *inplace.Watched) {
	for _, number := range w.By {
		c := pending.conns[number]
		if c == nil || c.closed.Load() {
			continue
		}
		if p.watches.AddKind(w.Watch.Path, c, watch.Kind(w.Watch.Kind)); c.closed.Load() {
			p.watches.RemoveWatcher(c)
		}
	}
	p.restoring.missing.Add(-int64(len(w.By)))
}
