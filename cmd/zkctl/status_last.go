package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/events"
)

// lastEvents returns the last election and the last purge that the servers report in envi; nil if none does. noLeader is
// the loss of the last leader if the servers have found no other.
func (s *survey) lastEvents() (election, purge, noLeader *timelineEntry) {
	records := make([]serverRecord, len(s.Members))
	for i, m := range s.Members {
		records[i] = serverRecord{name: s.targets[i].name, id: s.ids[i], events: slices.Clone(m.Events)}
		slices.SortStableFunc(records[i].events, func(a, b events.Event) int { return a.Time.Compare(b.Time) })
	}
	for _, e := range newTimeline(records, nil) {
		switch e.Kind {
		case kindElection:
			election, noLeader = &e, nil
		case string(events.NoLeader):
			noLeader = &e
		case string(events.Purge):
			purge = &e
		}
	}
	return election, purge, noLeader
}

// writeLast prints the last election and the last purge.
func (s *survey) writeLast(w io.Writer) {
	election, purge, noLeader := s.lastEvents()
	if noLeader != nil && s.Leader < 0 && s.Verdict != fourletter.Healthy { // a standalone server needs no leader
		fmt.Fprintf(w, "  no leader since %s: %s\n", ago(noLeader.Time), printable(oneLine(noLeader.Text+": "+noLeader.Cause)))
	}
	if election != nil {
		fmt.Fprintf(w, "  last election: %s: %s: %s\n", ago(election.Time), printable(oneLine(election.Text)), printable(oneLine(election.Cause)))
	}
	if purge != nil {
		result := cmp.Or(purge.Cause, purge.Text)
		fmt.Fprintf(w, "  last purge: %s: %s: %s\n", ago(purge.Time), purge.Servers[0], printable(oneLine(result)))
	}
}

// ago formats a time with its age.
func ago(t time.Time) string {
	return fmt.Sprintf("%s UTC (%s ago)", t.UTC().Format("2006-01-02 15:04:05"), humanAge(max(time.Since(t), 0)))
}
