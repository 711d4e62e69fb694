package backing

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestBacking(t *testing.T) {
	var b Array[int]
	var queue, model []int
	random := rand.New(rand.NewPCG(1, 2))
	for _, limit := range []int{1, 10, 3 * spareItems, 100, 1} {
		for i := range 8 * spareItems {
			queue, model = b.Append(queue, i+1), append(model, i+1)
			if len(model) < limit {
				continue
			}
			if !slices.Equal(queue, model) {
				t.Fatalf("up to %d items: the queue differs after %d", limit, i)
			}
			n := 1 + random.IntN(len(model))
			clear(queue[:n])
			queue, model = queue[n:], model[n:]
		}
	}
	if len(b) > spareItems || slices.Max(b) != 0 {
		t.Errorf("an empty queue keeps room for %d items, and the item %d", len(b), slices.Max(b))
	}
}
