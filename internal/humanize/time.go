package humanize

import (
	"time"
)

// Time formats a time with its date and zone. [ParseTime] reads the result.
func Time(t time.Time) string { return Zoned(t, time.DateTime) }

// Zoned formats a time with a layout, and adds "UTC" or its offset. Names of other zones are ambiguous.
func Zoned(t time.Time, layout string) string {
	if _, offset := t.Zone(); offset == 0 {
		return t.Format(layout) + " UTC"
	}
	return t.Format(layout + " -07:00")
}

// ParseTime parses a time that states its zone, in each form that zkctl prints. A time of day is the last one up to now.
// The name of a zone is known if it is UTC, or that of now or of this machine.
func ParseTime(text string, now time.Time) (time.Time, bool) {
	for _, clock := range []string{time.TimeOnly, "15:04"} {
		for _, zone := range []string{" UTC", "Z07:00", "Z0700", " Z07:00", " Z0700"} {
			for _, date := range []string{"2006-01-02T", "2006-01-02 "} {
				if t, err := time.Parse(date+clock+zone, text); err == nil {
					return t, true
				}
			}
			if t, err := time.ParseInLocation(clock+zone, text, time.UTC); err == nil {
				y, m, d := now.In(t.Location()).Date()
				if t = t.AddDate(y, int(m)-1, d-1); t.After(now) {
					t = t.AddDate(0, 0, -1)
				}
				return t, true
			}
		}
	}
	// In the names of files, and as Java prints it.
	for _, layout := range []string{"20060102T150405Z07", time.RubyDate, "Mon Jan 02 15:04:05 -07 2006"} {
		if t, err := time.Parse(layout, text); err == nil {
			return t, true
		}
	}
	for _, zone := range []*time.Location{now.Location(), time.Local} {
		if t, err := time.ParseInLocation(time.UnixDate, text, zone); err == nil && (t.Location() == zone || t.Location() == time.UTC) {
			return t, true
		}
	}
	return time.Time{}, false
}
