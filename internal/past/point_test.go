package past

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

func TestParsePoint(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	must(t, err)
	const winter = "2026-01-31T15:00:00+01:00"
	for _, c := range []struct{ now, text, want string }{
		{winter, "10m", "2026-01-31T14:50:00+01:00"},
		{winter, "-10m", "2026-01-31T14:50:00+01:00"},
		{winter, " 2h  ago\r\n", "2026-01-31T13:00:00+01:00"},
		{winter, "1d12h", "2026-01-30T03:00:00+01:00"},
		{winter, "now", winter},
		{winter, "14:05", "2026-01-31T14:05:00+01:00"},
		{winter, "9:05:30.25", "2026-01-31T09:05:30.25+01:00"},
		{winter, "15:01", "2026-01-30T15:01:00+01:00"},
		{winter, "13:30 utc", "2026-01-31T14:30:00+01:00"},
		{winter, "2026-01-30", "2026-01-30T00:00:00+01:00"},
		{winter, "2026-01-30 14:05", "2026-01-30T14:05:00+01:00"},
		{winter, "2026-01-30t14:05:01z", "2026-01-30T15:05:01+01:00"},
		{winter, "2026-01-30 14:05:01 -0500", "2026-01-30T20:05:01+01:00"},
		{winter, "0x10000000A", "0x10000000a"},
		{winter, "010", "0xa"},
		{winter, "0", "0x0"},
		{winter, "2026-02-01 10:00", "error: is in the future"},
		{winter, "1969-01-01", "error: before 1970"},
		{winter, "", "error: use an age"},
		{winter, "25:00", "error: use an age"},
		{winter, "0xffffffffffffffff", "error: use an age"},
		{winter, "yesterday", "error: use an age"},
		{"2026-03-29T12:00:00+02:00", "02:30", "error: skipped 2026-03-29 02:30:00"},
		{"2026-03-29T01:00:00+01:00", "02:30", "2026-03-28T02:30:00+01:00"},
		{"2026-03-29T12:00:00+02:00", "13:00", "2026-03-28T13:00:00+01:00"},
		{"2026-10-25T12:00:00+01:00", "02:30", "error: use 2026-10-25T02:30:00+02:00 or 2026-10-25T02:30:00+01:00"},
		{"2026-10-25T02:10:00+01:00", "02:30", "2026-10-25T02:30:00+02:00"},
	} {
		now, err := time.Parse(time.RFC3339, c.now)
		must(t, err)
		p, err := ParsePoint(c.text, now, berlin)
		if part, fails := strings.CutPrefix(c.want, "error: "); fails != (err != nil) || fails && !strings.Contains(err.Error(), part) || !fails && p.String() != c.want {
			t.Errorf("%q at %s: %v, %v; want %s", c.text, c.now, p, err, c.want)
		}
	}
}

// What a point prints is the same point.
func FuzzParsePoint(f *testing.F) {
	for _, text := range []string{"10m", "14:05", "2026-01-30 14:05:01 -0500", "0x100000002", "0"} {
		f.Add(text)
	}
	now := time.Date(2026, 1, 31, 15, 0, 0, 0, time.UTC)
	f.Fuzz(func(t *testing.T, text string) {
		p, err := ParsePoint(text, now, time.UTC)
		if err != nil {
			return
		}
		if again, err := ParsePoint(p.String(), now, time.UTC); err != nil || p.IsZero() || again.String() != p.String() {
			t.Errorf("%q is %v, which is %v, %v", text, p, again, err)
		}
	})
}
