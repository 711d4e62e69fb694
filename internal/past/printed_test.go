package past

import (
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/pkg/server/events"
)

// A printed time means the same moment to --at and to --since, in whichever zone it was printed.
func TestPrintedTimesAreAccepted(t *testing.T) {
	berlin := time.FixedZone("CET", 3600)
	want := time.Date(2026, 1, 31, 23, 30, 5, 0, time.UTC)
	now := want.Add(2 * time.Hour).In(berlin)
	texts := []string{"20260131T233005Z", "20260131T233005.000Z", "Sun Feb 01 00:30:05 CET 2026", "Sat Jan 31 23:30:05 UTC 2026", "Sat Jan 31 20:30:05 -03 2026"}
	for _, zone := range []*time.Location{time.UTC, berlin, time.FixedZone("", -9000)} {
		at := want.In(zone)
		texts = append(texts, humanize.Time(at), humanize.Zoned(at, time.TimeOnly), humanize.Zoned(at, time.DateTime+".000"), at.Format(time.RFC3339))
	}
	for _, text := range texts {
		if p, err := ParsePoint(text, now, berlin); err != nil || !p.Time.Equal(want) {
			t.Errorf("--at %s: %v, %v", text, p, err)
		}
		if got, err := events.ParseSince(text, now); err != nil || !got.Equal(want) {
			t.Errorf("--since %s: %v, %v", text, got, err)
		}
	}
	if p, err := ParsePoint("Sat Jan 31 20:30:05 XYZ 2026", now, berlin); err == nil {
		t.Errorf("an unknown zone is read as %v", p)
	}
}
