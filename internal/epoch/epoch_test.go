package epoch

import (
	"math"
	"testing"
	"time"
)

func date(year int) time.Time { return time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC) }

func TestAfter(t *testing.T) {
	const clock = 365*24*3600 + 1 // at the start of 2026
	for _, tc := range []struct {
		name        string
		now         time.Time
		known, want int64 // want is 0 for an error
	}{
		{"new hosts", date(2026), 0, clock},
		{"some elections", date(2026), 70, clock},
		{"a restore a moment ago", date(2026), clock + 1, clock + 2},
		{"a restore with a clock that was ahead", date(2026), 2 * clock, 2*clock + margin},
		{"a clock that was never set", date(1970), 70, least},
		{"the same again", date(1970), least + 1, least + 1 + margin},
		{"a clock that is far ahead", date(2100), 70, 0},
		{"no epoch left", date(2026), Max, 0},
	} {
		got, err := After(tc.now, tc.known)
		if got != tc.want || (err != nil) != (tc.want == 0) {
			t.Errorf("%s: %d, %v; want %d", tc.name, got, err, tc.want)
		}
	}
}

func TestRoomForDecades(t *testing.T) {
	got, err := After(date(2090), 0)
	if err != nil || got > math.MaxInt32-10_000_000 || FirstZxid(got) < 0 {
		t.Errorf("%d, %v", got, err)
	}
}

// The second restore of a backup knows nothing of the first one.
func TestNextGrows(t *testing.T) {
	first, err1 := Next(t.Context(), 3)
	second, err2 := After(time.Now(), 3)
	if err1 != nil || err2 != nil || second <= first {
		t.Errorf("%d (%v), then %d (%v)", first, err1, second, err2)
	}
}
