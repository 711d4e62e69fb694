package zpath

import "testing"

func TestPaths(t *testing.T) {
	for _, c := range []struct{ root, path, whole string }{
		{"/", "/", "/"}, {"", "/b", "/b"}, {"/", "/b", "/b"}, {"/a", "/", "/a"}, {"/a", "/b/c", "/a/b/c"},
	} {
		if Below(c.root, c.path) != c.whole || Within(c.root, c.whole) != c.path || !Inside(c.whole, c.root) {
			t.Errorf("%+v", c)
		}
	}
	for _, parent := range []string{"/", "/a", "/a/b"} {
		if got := Parent(Child(parent, "x")); got != parent {
			t.Errorf("got %s, want %s", got, parent)
		}
	}
	if Parent("/") != "/" || Inside("/ab", "/a") {
		t.Error("the root has a parent, or a sibling is inside")
	}
}
