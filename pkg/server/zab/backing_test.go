package zab

import "testing"

func TestWindowNeedsNoNewMemory(t *testing.T) {
	w := window{maxCount: 500}
	if n := testing.AllocsPerRun(10, func() {
		for range 5000 {
			w.add(Proposal{})
		}
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
