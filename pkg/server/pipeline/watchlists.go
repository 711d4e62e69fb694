package pipeline

import (
	"cmp"
	"iter"
	"slices"

	"github.com/zkctl/zkctl/pkg/server/watch"
)

// WatchInfo describes a watch.
type WatchInfo struct {
	Session int64
	Remote  string // "ip:port"
	Path    string
	Kind    watch.Kind
}

// Watches returns all watches, like [watch.Manager.All].
func (p *Pipeline) Watches() iter.Seq[WatchInfo] {
	return func(yield func(WatchInfo) bool) {
		for w := range p.allWatches().All() {
			if !yield(WatchInfo{w.Watcher.session.Load(), w.Watcher.remote, w.Path, w.Kind}) {
				return
			}
		}
	}
}

// WatchesBySession returns the sessions with their paths in the data table, both sorted (wchc). It reads one session at a
// time.
func (p *Pipeline) WatchesBySession() iter.Seq2[int64, []string] {
	return func(yield func(int64, []string) bool) {
		list := p.conns.list()
		slices.SortFunc(list, func(a, b *Conn) int { return cmp.Compare(uint64(a.session.Load()), uint64(b.session.Load())) })
		var last int64
		for _, c := range list {
			id, paths := c.session.Load(), p.allWatches().PathsOf(c, watch.Data)
			if len(paths) == 0 || id == last { // a session has two connections while the old one closes
				continue
			}
			if last = id; !yield(id, paths) {
				return
			}
		}
	}
}

// WatchesByPath returns the paths in the data table with their sessions, both sorted (wchp). The list of sessions is reused
// for the next path.
func (p *Pipeline) WatchesByPath() iter.Seq2[string, []int64] {
	return func(yield func(string, []int64) bool) {
		var ids []int64
		for path, conns := range p.allWatches().Paths(watch.Data) {
			ids = ids[:0]
			for _, c := range conns {
				ids = append(ids, c.session.Load())
			}
			slices.SortFunc(ids, func(a, b int64) int { return cmp.Compare(uint64(a), uint64(b)) })
			if !yield(path, ids) {
				return
			}
		}
	}
}
