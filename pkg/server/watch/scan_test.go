package watch

import (
	"fmt"
	"slices"
	"testing"
)

func TestAllHasEachKindOnce(t *testing.T) {
	m := New[string]()
	m.Add("/a", "x", Data)
	m.Add("/a", "x", Child)
	m.Add("/b", "x", Child)
	m.AddPersistent("/a", "y", false)
	m.AddPersistent("/c", "y", true)
	var got []string
	for w := range m.All() {
		got = append(got, fmt.Sprint(w))
	}
	if slices.Sort(got); fmt.Sprint(got) != "[{x /a 1} {x /a 2} {x /b 1} {y /a 4} {y /c 5}]" {
		t.Error(got)
	}
}

// TestAllHoldsNoLock changes the tables from within the scan, which must still find every watch that stays.
func TestAllHoldsNoLock(t *testing.T) {
	const paths, watchers = 1000, 100
	m := New[int]()
	for i := range paths * watchers {
		m.Add(fmt.Sprint("/", i%paths), i/paths, Data)
	}
	stayed, before := 0, ""
	ended := make(map[string]bool)
	for w := range m.All() {
		if w.Watcher >= 0 {
			stayed++
		}
		if w.Path != before && w.Watcher >= 0 {
			if ended[w.Path] {
				t.Fatalf("the watches of %s are not adjacent", w.Path)
			}
			ended[w.Path], before = true, w.Path
			m.Add(w.Path+"/new", -1, Data)
			m.Remove(w.Path, w.Watcher, KindAny)
		}
	}
	if stayed != paths*watchers {
		t.Errorf("%d watches, want %d", stayed, paths*watchers)
	}
}
