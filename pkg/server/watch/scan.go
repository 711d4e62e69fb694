package watch

import (
	"iter"
	"slices"
)

// scanBatch is about the number of watches that a scan copies before it releases a lock.
const scanBatch = 1024

// A Watch is the watch of one watcher on one path.
type Watch[W comparable] struct {
	Watcher W
	Path    string
	Kind    Kind // never KindAny
}

// All returns the watches; those of a path are adjacent. A persistent watch appears once, although it is in both tables.
// No lock is held while the caller runs, so a watch that is added or removed meanwhile may be missing or repeated.
func (m *Manager[W]) All() iter.Seq[Watch[W]] {
	return func(yield func(Watch[W]) bool) {
		batch := make([]Watch[W], 0, scanBatch)
		flush := func() bool {
			for _, w := range batch {
				if !yield(w) {
					return false
				}
			}
			batch = batch[:0]
			return true
		}
		for i := range m.shards {
			s := &m.shards[i]
			s.mu.Lock()
			for t := range s.tables {
				for path, e := range s.tables[t] { // a map may change between two steps of a range
					if Table(t) == Data {
						batch = s.tables[Child][path].appendTo(e.appendTo(batch, Data), Child)
					} else if s.tables[Data][path] == nil {
						batch = e.appendTo(batch, Child)
					}
					if len(batch) >= scanBatch {
						s.mu.Unlock()
						if !flush() {
							return
						}
						s.mu.Lock()
					}
				}
			}
			s.mu.Unlock()
		}
		flush()
	}
}

// appendTo appends the watches of an entry of table t; e may be nil.
func (e *entry[W]) appendTo(list []Watch[W], t Table) []Watch[W] {
	if e == nil {
		return list
	}
	for _, x := range e.list {
		kind := KindData
		switch {
		case t == Child && x.modes&standard == 0:
			continue
		case t == Child:
			kind = KindChildren
		case x.modes&recursive != 0:
			kind = KindPersistentRecursive
		case x.modes&persistent != 0:
			kind = KindPersistent
		}
		list = append(list, Watch[W]{x.w, e.path, kind})
	}
	return list
}

// PathsOf returns the paths, sorted, that a watcher has in a table. They share their bytes with the table.
func (m *Manager[W]) PathsOf(w W, t Table) []string {
	n := 0
	m.each(func(s *shard[W]) {
		if h := s.byWatcher[w]; h != nil {
			n += h[t].len()
		}
	})
	if n == 0 {
		return nil
	}
	paths := make([]string, 0, n)
	m.each(func(s *shard[W]) {
		if h := s.byWatcher[w]; h != nil {
			for path := range h[t].all {
				paths = append(paths, path)
			}
		}
	})
	slices.Sort(paths)
	return paths
}

// Paths returns the paths of a table, sorted, with their watchers. The list of watchers is reused for the next path.
func (m *Manager[W]) Paths(t Table) iter.Seq2[string, []W] {
	return func(yield func(string, []W) bool) {
		n := 0
		m.each(func(s *shard[W]) { n += len(s.tables[t]) })
		paths := make([]string, 0, n)
		m.each(func(s *shard[W]) {
			for path := range s.tables[t] {
				paths = append(paths, path)
			}
		})
		slices.Sort(paths)
		var list []W
		for _, path := range paths {
			list = list[:0]
			s := m.shard(path)
			s.mu.Lock()
			if e := s.tables[t][path]; e != nil {
				for _, x := range e.list {
					list = append(list, x.w)
				}
			}
			s.mu.Unlock()
			if len(list) > 0 && !yield(path, list) {
				return
			}
		}
	}
}
