package tree

import (
	"fmt"
	"strings"
	"testing"
)

// TestPrefetch prefetches znodes of all kinds, deleted ones, and what is no path, in a tree that was
// larger before.
func TestPrefetch(t *testing.T) {
	s, paths := newScript(), []string{"", "/", "no path", "/a/", "//", "/none"}
	s.create("/a", "")
	for i := range 60 * cachedTree {
		path := fmt.Sprintf("/a/%d", i)
		s.create(path, strings.Repeat("x", i%textMax))
		paths = append(paths, path)
	}
	for i := range 60 * cachedTree {
		if i%4 > 0 {
			s.delete(fmt.Sprintf("/a/%d", i))
		}
	}
	before := dump(s.Tree)
	bytes := make([][]byte, 0, len(paths))
	for _, path := range paths {
		bytes = append(bytes, []byte(path))
	}
	Prefetch(s.Tree, paths)
	Prefetch(s.Tree, bytes)
	Prefetch(s.Tree, paths[:0])
	if dump(s.Tree) != before {
		t.Error("the tree has changed")
	}
	if s.prefetch([]uint32{s.hashOf("/a")}) == 0 {
		t.Error("nothing was read")
	}
}
