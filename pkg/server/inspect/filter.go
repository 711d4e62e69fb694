package inspect

import (
	"path"
	"slices"
	"strings"
	"time"
)

// Filter selects transactions that meet all its conditions. The zero Filter selects all.
type Filter struct {
	From, To      Zxid      // inclusive; 0 means no limit
	After, Before time.Time // After is inclusive, Before is exclusive; zero means no limit
	Session       *Zxid
	Types         []string // one of these, also as a part of a multi
	// Paths selects one of these paths: "/a" means that znode and all below it. With *, ? or [ it
	// is a pattern of package path, in which * matches one name. Znodes below a match are selected
	// too.
	Paths []string
}

// Check returns an error if a pattern is malformed.
func (f *Filter) Check() error {
	for _, p := range f.Paths {
		if _, err := path.Match(p, ""); err != nil {
			return err
		}
	}
	return nil
}

// Match reports whether the filter selects e.
func (f *Filter) Match(e *Entry) bool {
	switch {
	case f.From != 0 && uint64(e.Zxid) < uint64(f.From), f.To != 0 && uint64(e.Zxid) > uint64(f.To):
		return false
	case !f.After.IsZero() && e.Time.Before(f.After), !f.Before.IsZero() && !e.Time.Before(f.Before):
		return false
	case f.Session != nil && e.Session != *f.Session:
		return false
	case len(f.Types) > 0 && !f.hasType(&e.Op):
		return false
	}
	return len(f.Paths) == 0 || slices.ContainsFunc(e.Paths(), f.MatchPath)
}

func (f *Filter) hasType(o *Op) bool {
	return slices.ContainsFunc(f.Types, func(t string) bool { return strings.EqualFold(t, o.Type) }) ||
		slices.ContainsFunc(o.Parts, func(part Op) bool { return f.hasType(&part) })
}

// MatchPath reports whether one of Paths matches p or a znode above it.
func (f *Filter) MatchPath(p string) bool {
	for _, want := range f.Paths {
		depth := strings.Count(strings.TrimSuffix(want, "/"), "/")
		if ok, err := path.Match(strings.TrimSuffix(want, "/"), firstNames(p, depth)); err == nil && ok {
			return true
		}
	}
	return false
}

// firstNames returns the first depth names of a path, or the whole path if it has fewer.
func firstNames(p string, depth int) string {
	if depth == 0 || p == "/" {
		return ""
	}
	for i := 1; i < len(p); i++ {
		if p[i] != '/' {
			continue
		}
		if depth--; depth == 0 {
			return p[:i]
		}
	}
	return p
}
