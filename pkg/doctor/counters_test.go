package doctor

import (
	"math"
	"strings"
	"testing"
	"time"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

func TestCounterFinding(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC)
	for _, tt := range []struct {
		next     int32
		lived    time.Duration
		says     string // "" for no finding
		severity Severity
	}{
		{1 << 30, 1000 * day, "", ""},
		{1 << 30, time.Minute, "", ""},
		{1 << 30, 100*day + time.Hour, "the numbers end in 100d", ""},
		{1_600_000_000, 3000 * day, "74% of its limit", ""},
		{math.MaxInt32 - 1, time.Minute, "99% of its limit", ""},
		{math.MaxInt32, day, "has reached its limit", Error},
		{math.MinInt32 + 5, day, "has reached its limit", Error},
	} {
		x, ok := counterFinding(fourletter.Counter{Path: "/q", Next: tt.next, Created: now.Add(-tt.lived).UnixMilli()}, now)
		if ok != (tt.says != "") || !strings.Contains(x.What, tt.says) || x.Severity != tt.severity {
			t.Errorf("%d after %v: %t, %+v", tt.next, tt.lived, ok, x)
		}
	}
}
