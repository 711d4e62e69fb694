package install

import (
	"testing"
	"time"
)

func TestPercentile(t *testing.T) {
	var times Times
	for ms := range 50 {
		times = append(times, time.Duration(ms+1)*time.Millisecond)
	}
	for p, want := range map[float64]int{0: 1, 50: 25, 90: 45, 99: 50, 100: 50} {
		if got := times.Percentile(p); got != time.Duration(want)*time.Millisecond {
			t.Errorf("%v%%: %v, want %d ms", p, got, want)
		}
	}
	if got := Times(nil).Percentile(50); got != 0 {
		t.Errorf("of none: %v", got)
	}
	if got := times[:1].Percentile(50); got != time.Millisecond {
		t.Errorf("of one: %v", got)
	}
}
