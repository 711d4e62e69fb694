package reach

import (
	"slices"
	"testing"
	"time"
)

func TestStart(t *testing.T) {
	of := func(first, last int64) Stretch { return Stretch{first, last, time.Unix(1000+first, 0).UTC()} }
	for name, c := range map[string]struct {
		stretches []Stretch
		first     int64
	}{
		"one server":                {[]Stretch{of(0, 90)}, 0},
		"one server with a gap":     {[]Stretch{of(0, 20), of(30, 90)}, 30},
		"another one has that part": {[]Stretch{of(0, 20), of(30, 90), of(10, 30), of(60, 89)}, 0},
		"both lack one transaction": {[]Stretch{of(0, 20), of(30, 90), of(10, 29), of(60, 89)}, 30},
		"a server that was stopped": {[]Stretch{of(0, 20), of(50, 90)}, 50},
	} {
		if got := Start(c.stretches); !got.Equal(of(c.first, 0).Since) {
			t.Errorf("%s: since %d, want %d", name, got.Unix()-1000, c.first)
		}
		if got := Parse(Format(c.stretches)); !slices.Equal(got, c.stretches) {
			t.Errorf("%s: %q is read as %v", name, Format(c.stretches), got)
		}
	}
	if got := Start(Parse("0x1-0x2@3 soon")); !got.IsZero() {
		t.Errorf("a text that is not understood promises %v", got)
	}
}
