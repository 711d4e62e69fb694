package tcploss

import (
	"math"
	"slices"
	"testing"
)

func TestMeter(t *testing.T) {
	times := func(n int, steps ...counters) []counters { return slices.Repeat(steps, n) }
	clean, lossy := counters{10, 0, 10}, counters{10, 2, 8}
	for _, c := range []struct {
		name       string
		steps      []counters
		ever, last bool
	}{
		{"20 %", times(3, lossy), true, true},
		{"4 %", times(1000, lossy, clean, clean, clean, clean), false, false},
		{"two bursts", times(2, counters{500, 400, 100}), false, false},
		{"an outage", append(times(20, counters{1, 1, 0}), clean), false, false},
		{"late acknowledgements", times(100, counters{2, 1, 1}, counters{1, math.MaxUint32, 1}), false, false},
		{"repaired", append(times(1000, lossy), times(8, clean)...), true, false},
	} {
		now := counters{math.MaxUint32 - 15, math.MaxUint32 - 2, 1}
		m, ever, last := Meter{last: now}, false, false
		for _, step := range c.steps {
			now = counters{now.sent + step.sent, now.lost + step.lost, now.delivered + step.delivered}
			last = m.add(now)
			ever = ever || last
		}
		if ever != c.ever || last != c.last {
			t.Errorf("%s: lossy at some time: %t, and at the end: %t", c.name, ever, last)
		}
	}
}
