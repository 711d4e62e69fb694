package past

import (
	"errors"
	"strings"
	"testing"
	"time"
)

// After a purge, the changes that are left can be read, and every point that is too early names the earliest one.
func TestShortHistory(t *testing.T) {
	e := quiet(t, zkctl)
	for _, s := range e.servers {
		must(t, errors.Join(s.fs.Remove(versionDir+"/snapshot.0"+[]string{"", ".snappy"}[strings.Count(s.name, "3")]), s.fs.Remove(versionDir+"/log.100000001")))
	}
	const earliest = 2<<32 | 10
	read := func(since, until Point) (r Range, n int, err error) {
		r, err = KeptChanges(t.Context(), e.hosts(), "/", true, since, until, func(Change) error { n++; return nil })
		return r, n, err
	}
	_, all, err := read(Point{}, Point{})
	if err != nil || all == 0 {
		t.Fatal(all, err)
	}
	purged := Point{Time: time.UnixMilli(e.history[3].Time)}
	for since, short := range map[Point]bool{{}: false, purged: true, AtZxid(1<<32 | 3): true, AtZxid(earliest): true, AtZxid(earliest + 1): false} {
		if r, n, err := read(since, Point{}); err != nil || n != all || r.Since.Zxid != earliest || (r.Short != nil) != short {
			t.Errorf("since %v: %d of %d changes, %+v, %v", since, n, all, r, err)
		}
	}
	_, err = Changes(t.Context(), e.hosts(), "/", true, purged, Point{}, func(Change) error { return nil })
	wantError(t, err, "(zxid 0x20000000a)", "purge.keepFor")
	for _, since := range []Point{{}, AtZxid(1<<32 | 1)} {
		for _, until := range []Point{purged, AtZxid(1<<32 | 3), AtZxid(earliest - 1)} {
			_, _, err := read(since, until)
			wantError(t, err, "reach back to "+until.String(), "(zxid 0x20000000a)")
		}
	}
	_, _, err = read(AtZxid(3<<32|2), purged)
	wantError(t, err, "reach back to "+purged.String(), "(zxid 0x20000000a)")
}
