package health

import (
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/server/events"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

func TestReturnToSameLeaderIsNoElection(t *testing.T) {
	began := time.Unix(1e9, 0)
	got := NewTimeline([]ServerRecord{
		{Name: "zk1", ID: 1, Events: []events.Event{{Time: began, Kind: events.Leader, Leader: 1, Epoch: 1, Millis: 200, Cause: "started"}}},
		{Name: "zk2", ID: 2, Events: []events.Event{{Time: began.Add(15 * time.Second), Kind: events.Leader, Leader: 1, Former: 1, Epoch: 1, Millis: 5000}}},
	}, nil)
	if len(got) != 2 || got[0].Millis != 200 || got[0].Cause != "the servers started" || got[1].Kind != KindFollower {
		t.Errorf("got %+v", got)
	}
}

// What happens to a former leader later is not the cause of the election.
func TestCauseOfHandOver(t *testing.T) {
	const moved, restarted = "zk1 stopped leading: " + zab.HandedOver, "zk1, the leader, was stopped: restart in place"
	at := func(after time.Duration, e events.Event) events.Event {
		e.Time = time.Unix(1e9, 0).Add(after)
		return e
	}
	left := at(0, events.Event{Kind: events.NoLeader, Former: 1, Epoch: 4, Cause: zab.HandedOver})
	follows := at(time.Second, events.Event{Kind: events.Leader, Leader: 2, Former: 1, Epoch: 5, Cause: zab.HandedOver})
	stop := events.Event{Kind: events.Stop, Cause: "restart in place"}
	crash := at(24*time.Hour, events.Event{Kind: events.Start, Cause: "the previous run was killed or crashed"})
	reboot := at(24*time.Hour, events.Event{Kind: events.Start, Cause: "the host has restarted"})
	for _, c := range []struct {
		name   string
		former []events.Event
		want   string
	}{
		{"a restart in place", []events.Event{left, follows, at(2*time.Second, stop)}, restarted},
		{"a later restart", []events.Event{left, follows, at(20*time.Second, stop)}, moved},
		{"a later restart, as status sees it", []events.Event{left, at(20*time.Second, stop)}, moved},
		{"a later crash", []events.Event{left, follows, crash}, moved},
		{"a later reboot", []events.Event{left, follows, reboot}, moved},
		{"a later crash, and the hand-over has left the record", []events.Event{follows, crash}, zab.HandedOver},
	} {
		all := NewTimeline([]ServerRecord{{Name: "zk1", ID: 1, Events: c.former}, {Name: "zk2", ID: 2, Events: []events.Event{left, follows}}}, nil)
		if got := lists.First(all, func(e TimelineEntry) bool { return e.Kind == KindElection }).Cause; got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
