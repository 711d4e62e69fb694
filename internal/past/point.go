package past

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/pkg/server/inspect"
)

// Zxid is a zxid or a session. It is printed in hexadecimal.
type Zxid = inspect.Zxid

// A Point is a time or a zxid. The zero Point is neither; each function says what it means.
type Point struct {
	// Time stands for the last transaction at or before it.
	Time time.Time `json:"time,omitzero"`
	// Zxid stands for the state after that transaction. With the counter 0, which no transaction has, it stands for the
	// state at the start of that epoch. So the state before the transaction z is always that at z-1.
	Zxid Zxid `json:"zxid,omitzero"`
	// ByZxid tells the zxid 0 from the zero Point. It is not needed for other zxids.
	ByZxid bool `json:"by_zxid,omitzero"`
}

// AtZxid returns the point after a transaction.
func AtZxid(z Zxid) Point { return Point{Zxid: z, ByZxid: true} }

// IsZero reports whether p is neither a time nor a zxid.
func (p Point) IsZero() bool { return p.Time.IsZero() && p.Zxid == 0 && !p.ByZxid }

func (p Point) isTime() bool { return !p.Time.IsZero() }

// String returns the point in a form that ParsePoint accepts, or "now" for the zero Point.
func (p Point) String() string {
	switch {
	case p.isTime():
		return p.Time.Format("2006-01-02T15:04:05.999Z07:00")
	case p.IsZero():
		return "now"
	}
	return p.Zxid.String()
}

var errPoint = errors.New("use an age such as 10m or 2d, a time such as 14:05, 2026-01-31 14:05 or 2026-01-31T14:05:00Z, or a zxid such as 0x100000002")

// ParsePoint parses an age (10m, 2d, "2h ago"), a time of day (14:05, 14:05:30), a date with or without one, RFC 3339,
// "now", or a zxid in hexadecimal with 0x or in decimal. Times without an offset are in zone, or in UTC if they end
// with " UTC". A time of day that has not come yet is that of yesterday. A time that the clocks skipped or repeated is an
// error, and so is one in the future.
func ParsePoint(text string, now time.Time, zone *time.Location) (Point, error) {
	s := strings.ToUpper(strings.Join(strings.Fields(text), " "))
	if z, ok := parseZxid(s); ok {
		return AtZxid(z), nil
	}
	t, err := parseTime(s, now, zone)
	switch {
	case err != nil:
		return Point{}, fmt.Errorf("%q is not a point in time: %w", text, err)
	case t.After(now):
		return Point{}, fmt.Errorf("%q is in the future: it is %s now", text, now.In(zone).Format(time.RFC3339))
	case t.Unix() < 0:
		return Point{}, fmt.Errorf("%q is before 1970", text)
	}
	return Point{Time: t.In(zone)}, nil
}

func parseZxid(s string) (Zxid, bool) {
	base := 10
	if digits, ok := strings.CutPrefix(s, "0X"); ok {
		s, base = digits, 16
	}
	v, err := strconv.ParseUint(s, base, 63)
	return Zxid(v), err == nil
}

func parseTime(s string, now time.Time, zone *time.Location) (time.Time, error) {
	if s == "NOW" {
		return now, nil
	}
	if age, err := humanize.ParseDuration(strings.ToLower(strings.TrimSuffix(s, " AGO"))); err == nil {
		return now.Add(-age.Abs()), nil
	}
	if t, ok := humanize.ParseTime(s, now.In(zone)); ok {
		return t, nil
	}
	if rest, ok := strings.CutSuffix(s, " UTC"); ok {
		s, zone = rest, time.UTC
	}
	for _, clock := range []string{"15:04:05", "15:04"} {
		if wall, err := time.Parse(clock, s); err == nil {
			return lastTimeOfDay(wall, now, zone)
		}
		for _, layout := range []string{"2006-01-02T" + clock, "2006-01-02 " + clock} {
			if wall, err := time.Parse(layout, s); err == nil {
				return only(wall, occurrences(wall, zone), now, zone)
			}
		}
	}
	if wall, err := time.Parse(time.DateOnly, s); err == nil {
		return only(wall, occurrences(wall, zone), now, zone)
	}
	return time.Time{}, errPoint
}

// lastTimeOfDay returns when the clocks of a zone last showed a time of day.
func lastTimeOfDay(clock, now time.Time, zone *time.Location) (time.Time, error) {
	y, m, d := now.In(zone).Date()
	wall := time.Date(y, m, d, clock.Hour(), clock.Minute(), clock.Second(), clock.Nanosecond(), time.UTC)
	today := occurrences(wall, zone)
	_, offset := now.In(zone).Zone()
	shown := now.Add(time.Duration(offset) * time.Second)
	if len(today) > 0 && today[0].After(now) || len(today) == 0 && wall.After(shown) {
		wall = wall.AddDate(0, 0, -1)
	}
	return only(wall, occurrences(wall, zone), now, zone)
}

// occurrences returns the times at which the clocks of a zone show what wall shows in UTC, the earlier one first.
func occurrences(wall time.Time, zone *time.Location) (times []time.Time) {
	for _, near := range []time.Time{wall.AddDate(0, 0, -1), wall.AddDate(0, 0, 1)} {
		_, offset := near.In(zone).Zone()
		t := wall.Add(-time.Duration(offset) * time.Second).In(zone)
		if _, actual := t.Zone(); actual == offset && (len(times) == 0 || !times[0].Equal(t)) {
			times = append(times, t)
		}
	}
	return times
}

// only returns the occurrence of a wall time, unless there is none, or two of them have passed.
func only(wall time.Time, times []time.Time, now time.Time, zone *time.Location) (time.Time, error) {
	switch {
	case len(times) == 0:
		return time.Time{}, fmt.Errorf("the clocks of the zone %v skipped %s; name an earlier or a later time", zone, wall.Format(time.DateTime))
	case len(times) > 1 && !times[1].After(now):
		return time.Time{}, fmt.Errorf("the clocks showed it twice; use %s or %s", times[0].Format(time.RFC3339), times[1].Format(time.RFC3339))
	}
	return times[0], nil
}
