package events

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
)

// ParseSince parses a point in time before now: a duration like 90m, 1h30m or 2d, or a time like 2026-01-31T15:04:05Z,
// 2026-01-31 15:04 or 15:04. A time without a zone is in the location of now.
func ParseSince(text string, now time.Time) (time.Time, error) {
	text = strings.TrimSpace(text)
	if days, ok := strings.CutSuffix(text, "d"); ok {
		if n, err := strconv.Atoi(days); err == nil && n >= 0 && n <= 36500 {
			return now.AddDate(0, 0, -n), nil // days of the calendar
		}
	}
	if d, err := humanize.ParseDuration(text); err == nil && d >= 0 {
		return now.Add(-d), nil
	}
	if t, ok := humanize.ParseTime(text, now); ok {
		return t, nil
	}
	for _, layout := range []string{"2006-01-02T15:04:05", "2006-01-02 15:04:05", "2006-01-02T15:04", "2006-01-02 15:04", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			return t, nil
		}
	}
	for _, layout := range []string{"15:04:05", "15:04"} {
		if t, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			t = time.Date(now.Year(), now.Month(), now.Day(), t.Hour(), t.Minute(), t.Second(), 0, now.Location())
			if t.After(now) {
				t = t.AddDate(0, 0, -1)
			}
			return t, nil
		}
	}
	return time.Time{}, fmt.Errorf("%q: neither a duration like 90m or 2d, nor a time like 2026-01-31T15:04:05Z or 15:04", text)
}

// Since returns the events from a time on, and of these the last n.
func Since(list []Event, from time.Time, n int) []Event {
	out := lists.Filter(list, func(e Event) bool { return !e.Time.Before(from) })
	return out[max(0, len(out)-n):]
}
