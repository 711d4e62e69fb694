package watch

// A pathSet has the paths of one watcher in one table of a shard. That is often a single path, or paths that are set in bulk
// and seldom fire. Neither needs a map. The zero value is empty.
type pathSet struct {
	one  string              // "" if there is none; the empty path itself is among the others
	list *[]string           // the others, until one of them is removed
	more map[string]struct{} // and from then on
}

// add adds a path that is not in the set.
func (s *pathSet) add(path string) {
	switch {
	case s.one == "" && path != "":
		s.one = path
	case s.more != nil:
		s.more[path] = struct{}{}
	case s.list == nil:
		s.list = &[]string{path}
	default:
		*s.list = append(*s.list, path)
	}
}

func (s *pathSet) remove(path string) {
	if path == s.one && path != "" {
		s.one = ""
		return
	}
	if list := s.listed(); list != nil {
		s.list, s.more = nil, make(map[string]struct{}, len(list))
		for _, p := range list {
			s.more[p] = struct{}{}
		}
	}
	delete(s.more, path)
}

func (s *pathSet) listed() []string {
	if s.list == nil {
		return nil
	}
	return *s.list
}

func (s *pathSet) len() int { return min(len(s.one), 1) + len(s.listed()) + len(s.more) }

// all yields the paths. The one that was yielded last may be removed meanwhile.
func (s *pathSet) all(yield func(string) bool) {
	list, more := s.listed(), s.more
	if s.one != "" && !yield(s.one) {
		return
	}
	for _, path := range list {
		if !yield(path) {
			return
		}
	}
	for path := range more {
		if !yield(path) {
			return
		}
	}
}
