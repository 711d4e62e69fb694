package watch

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestPathSet(t *testing.T) {
	var s pathSet
	model := map[string]bool{}
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		if path := []string{"", "/", "/a", "/b"}[random.IntN(4)]; model[path] {
			s.remove(path)
			delete(model, path)
		} else {
			s.add(path)
			model[path] = true
		}
		if got, want := slices.Sorted(s.all), slices.Sorted(maps.Keys(model)); !slices.Equal(got, want) || s.len() != len(want) {
			t.Fatalf("the set has %q and the length %d, want %q", got, s.len(), want)
		}
	}
}
