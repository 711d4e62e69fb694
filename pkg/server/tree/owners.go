package tree

import (
	"iter"
	"maps"
	"slices"
)

// fewEphemerals is the number of paths that Owners copies or sorts at once.
const fewEphemerals = 4096

// Owners returns the sessions that own ephemerals now, sorted, and a function for the paths of each. The function needs
// no lock, and may be used while the tree changes. It sorts the paths unless the session has very many.
func (t *Tree) Owners() (sessions []int64, paths func(session int64) iter.Seq[string]) {
	sessions = t.SessionsWithEphemerals()
	if t.ephemeralCount <= fewEphemerals { // cheaper than the pages that are copied after a snapshot
		copied := make(map[int64][]string, len(sessions))
		for _, id := range sessions {
			copied[id] = t.Ephemerals(id)
		}
		return sessions, func(id int64) iter.Seq[string] { return slices.Values(copied[id]) }
	}
	s, lists := t.Snapshot(), maps.Clone(t.ephemerals)
	return sessions, func(id int64) iter.Seq[string] {
		all := func(yield func(string) bool) {
			for i := range s.m.owned(lists[id]) {
				if !yield(s.m.path(i)) {
					return
				}
			}
		}
		if lists[id].n > fewEphemerals {
			return all
		}
		return slices.Values(slices.Sorted(all))
	}
}
