package watch

// A pathSet has the paths of one watcher in one table of a shard. That is often a single path, which
// needs no map. The zero value is empty.
type pathSet struct {
	one  string // "" if there is none; the empty path itself is in more
	more map[string]struct{}
}

// add adds a path that is not in the set.
func (s *pathSet) add(path string) {
	switch {
	case s.one == "" && path != "":
		s.one = path
	case s.more == nil:
		s.more = map[string]struct{}{path: {}}
	default:
		s.more[path] = struct{}{}
	}
}

func (s *pathSet) remove(path string) {
	if path == s.one && path != "" {
		s.one = ""
	} else {
		delete(s.more, path)
	}
}

func (s *pathSet) len() int { return min(len(s.one), 1) + len(s.more) }

// all yields the paths. They may be removed meanwhile.
func (s *pathSet) all(yield func(string) bool) {
	if s.one != "" && !yield(s.one) {
		return
	}
	for path := range s.more {
		if !yield(path) {
			return
		}
	}
}
