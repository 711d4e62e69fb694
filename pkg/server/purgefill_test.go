package server

import (
	"testing"
	"time"
)

func TestFillGauge(t *testing.T) {
	const gb = 1 << 30
	for name, tt := range map[string]struct {
		before, free, reserve int64
		fills                 bool
	}{
		"room":                 {30 * gb, 30 * gb, gb, false},
		"a fifth":              {19 * gb, 19 * gb, gb, true},
		"large snapshots":      {30 * gb, 30 * gb, 31 * gb, true},
		"more than half free":  {60 * gb, 51 * gb, 90 * gb, false},
		"full in half a min":   {31 * gb, 30 * gb, gb, true},
		"full in five minutes": {30*gb + gb/10, 30 * gb, gb, false},
		"space was freed":      {10 * gb, 30 * gb, gb, false},
	} {
		var g fillGauge
		now := time.Now()
		g.fills(tt.before, 100*gb, tt.reserve, now)
		if got := g.fills(tt.free, 100*gb, tt.reserve, now.Add(time.Second)); got != tt.fills {
			t.Errorf("%s: %t", name, got)
		}
	}
}
