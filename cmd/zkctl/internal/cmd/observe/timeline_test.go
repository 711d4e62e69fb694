package observe

import (
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/health"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/server/events"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// at returns a time that is some seconds after the begin of a test.
func at(seconds float64) time.Time {
	return time.Date(2026, 1, 2, 10, 0, 0, 0, time.UTC).Add(time.Duration(seconds * float64(time.Second)))
}

func lost(seconds float64, leader, epoch int64, cause string) events.Event {
	return events.Event{Time: at(seconds), Kind: events.NoLeader, Former: leader, Epoch: epoch, Cause: cause}
}

func found(seconds float64, leader, former, epoch int64, cause string) events.Event {
	return events.Event{Time: at(seconds), Kind: events.Leader, Leader: leader, Former: former, Epoch: epoch, Cause: cause, Millis: 300}
}

func TestTimeline(t *testing.T) {
	const gone, away = "lost the connection to the leader, server 2", "lost the connection to the leader, server 3"
	three := func(zk1, zk2, zk3 []events.Event) []health.ServerRecord {
		return []health.ServerRecord{{Name: "zk1", ID: 1, Events: zk1}, {Name: "zk2", ID: 2, Events: zk2}, {Name: "zk3", ID: 3, Events: zk3}}
	}
	restart := func(result string, seconds float64) install.HistoryEntry {
		return install.HistoryEntry{Time: at(seconds), Run: "A", Host: "zk2", User: "ann", From: "laptop", Command: "zkctl restart", Result: result}
	}
	for _, tc := range []struct {
		name    string
		servers []health.ServerRecord
		history []install.HistoryEntry
		want    string
	}{
		{name: "nothing", servers: three(nil, nil, nil), want: "no events are recorded\n"},
		{
			name: "the first start",
			servers: three([]events.Event{found(1, 3, 0, 1, "started")}, []events.Event{found(1.1, 3, 0, 1, "started")},
				[]events.Event{{Time: at(0), Kind: events.Start, Text: "started"}, found(0.9, 3, 0, 1, "started")}),
			want: `10:00:00 UTC start zk3: started
10:00:00 UTC election zk3 leads, after 300ms without a leader: the servers started
`,
		},
		{
			name: "a migration from Apache ZooKeeper, whose servers have no record; the leader is last",
			servers: three([]events.Event{{Time: at(1), Kind: events.Start, Text: "started"}, found(2, 3, 0, 5, "started"), lost(20, 3, 5, away), found(20.3, 2, 3, 6, away)},
				[]events.Event{{Time: at(8), Kind: events.Start, Text: "started"}, found(9, 3, 0, 5, "started"), lost(20, 3, 5, away), found(20.2, 2, 3, 6, away)},
				[]events.Event{{Time: at(30), Kind: events.Start, Text: "started"}, found(31, 2, 0, 6, "started")}),
			want: `10:00:01 UTC start zk1: started
10:00:02 UTC follower zk1: follows zk3: started
10:00:08 UTC start zk2: started
10:00:09 UTC follower zk2: follows zk3: started
10:00:20 UTC election zk2 leads, after 300ms without a leader: lost the connection to the leader, zk3
10:00:30 UTC start zk3: started
10:00:31 UTC follower zk3: follows zk2: started
`,
		},
		{
			name: "a killed leader, which follows when it is back",
			servers: three([]events.Event{lost(10, 2, 4, gone), found(10.3, 3, 2, 5, gone)},
				[]events.Event{{Time: at(15), Kind: events.Start, Text: "started", Cause: "the previous run was killed or crashed"}, found(16, 3, 0, 5, "started")},
				[]events.Event{lost(10, 2, 4, gone), found(10.2, 3, 2, 5, gone)}),
			want: `10:00:10 UTC election zk3 leads, after 300ms without a leader: zk2, the leader, was killed or crashed
10:00:15 UTC start zk2: started; the previous run was killed or crashed
10:00:16 UTC follower zk2: follows zk3: started
`,
		},
		{
			name: "a leader that is stopped hands over first",
			servers: three([]events.Event{lost(10, 2, 4, zab.HandedOver), found(10.3, 3, 2, 5, zab.HandedOver)},
				[]events.Event{lost(10, 2, 4, zab.HandedOver), {Time: at(10.1), Kind: events.Stop, Text: "stopped", Cause: "terminated signal received"}},
				[]events.Event{lost(10, 2, 4, zab.HandedOver), found(10.2, 3, 2, 5, zab.HandedOver)}),
			want: `10:00:10 UTC stop zk2: stopped: terminated signal received
10:00:10 UTC election zk3 leads, after 300ms without a leader: zk2, the leader, was stopped: terminated signal received
`,
		},
		{
			name: "a leader that an operator moved",
			servers: three([]events.Event{lost(10, 2, 4, zab.HandedOver), found(10.3, 3, 2, 5, zab.HandedOver)},
				[]events.Event{lost(10, 2, 4, zab.HandedOver), found(10.3, 3, 2, 5, zab.HandedOver)},
				[]events.Event{lost(10, 2, 4, zab.HandedOver), found(10.2, 3, 2, 5, zab.HandedOver)}),
			want: "10:00:10 UTC election zk3 leads, after 300ms without a leader: zk2 stopped leading: it handed over\n",
		},
		{
			name: "a leader that was frozen",
			servers: three(nil, []events.Event{lost(20, 2, 4, "no quorum"), found(50, 3, 2, 5, "no quorum")},
				[]events.Event{lost(12, 2, 4, "a quorum lost contact with the leader"), found(12.2, 3, 2, 5, "a quorum lost contact with the leader")}),
			want: "10:00:12 UTC election zk3 leads, after 300ms without a leader: a quorum lost contact with the leader\n10:00:50 UTC follower zk2: follows zk3: no quorum\n",
		},
		{
			name: "a leader without its followers",
			servers: three([]events.Event{lost(12, 2, 4, "the leader, server 2, did not answer in time"), found(12.3, 3, 2, 5, "x")},
				[]events.Event{lost(11, 2, 4, "no quorum: server 1, server 3 not connected"), found(50, 3, 2, 5, "no quorum: server 1, server 3 not connected")},
				[]events.Event{lost(12, 2, 4, "x"), found(12.2, 3, 2, 5, "x")}),
			want: `10:00:12 UTC election zk3 leads, after 300ms without a leader: zk2 stopped leading: no quorum: zk1, zk3 not connected
10:00:50 UTC follower zk2: follows zk3: no quorum: zk1, zk3 not connected
`,
		},
		{
			name:    "no quorum is left",
			servers: three([]events.Event{lost(10, 2, 4, gone)}, nil, []events.Event{lost(10.1, 2, 4, gone)}),
			want:    "10:00:10 UTC no-leader zk1, zk3: lost the leader, zk2: lost the connection to the leader, zk2\n",
		},
		{
			name: "no quorum is left for the leader, which was back before the others found another",
			servers: three([]events.Event{lost(8, 3, 3, "gone"), found(8.9, 3, 3, 4, "gone"), lost(10, 3, 4, "x")}, nil,
				[]events.Event{found(8.5, 3, 0, 4, "started"), lost(10.1, 3, 4, "no quorum: server 2 not connected")}),
			want: `10:00:08 UTC election zk3 leads, after 300ms without a leader: gone
10:00:10 UTC no-leader zk1, zk3: lost the leader, zk3: it stopped leading: no quorum: zk2 not connected
`,
		},
		{
			name: "a leader that was restarted shortly before it lost its followers; only the last events are known",
			servers: three([]events.Event{lost(10, 3, 4, "x"), found(60, 2, 3, 5, "x")}, []events.Event{lost(10, 3, 4, "x"), found(60, 2, 3, 5, "x")},
				[]events.Event{{Time: at(8.5), Kind: events.Stop, Text: "stopped"}, {Time: at(8.9), Kind: events.Start, Text: "started"}, lost(10, 3, 4, "no quorum")}),
			want: `10:00:08 UTC stop zk3: stopped
10:00:08 UTC start zk3: started
10:00:10 UTC no-leader zk3: lost the leader, zk3: it stopped leading: no quorum
10:01:00 UTC election zk2 leads, after 300ms without a leader: zk3 stopped leading: no quorum
`,
		},
		{
			name: "a restart by an operator",
			servers: three([]events.Event{lost(10, 2, 4, gone), found(10.3, 3, 2, 5, gone)},
				[]events.Event{{Time: at(10), Kind: events.Stop, Text: "stopped", Cause: "terminated signal received"}},
				[]events.Event{lost(10, 2, 4, gone), found(10.2, 3, 2, 5, gone)}),
			history: []install.HistoryEntry{restart(install.HistoryBegin, 8), restart(install.HistoryDone, 11), restart(install.HistoryEnd, 12)},
			want: `10:00:08 UTC command ann@laptop ran zkctl restart
10:00:10 UTC stop zk2: stopped: terminated signal received
10:00:10 UTC election zk3 leads, after 300ms without a leader: zk2, the leader, was stopped: terminated signal received (during "zkctl restart" of ann@laptop)
`,
		},
		{
			name:    "a command that failed, and members",
			servers: three([]events.Event{{Time: at(2), Kind: events.Members, Text: "removed server 4"}}, []events.Event{{Time: at(1), Kind: events.Members, Text: "removed server 4"}}, nil),
			history: []install.HistoryEntry{restart(install.HistoryBegin, 8), {Time: at(9), Run: "A", Host: "zk2", Result: install.HistoryFailed, Error: "no\x1b[2Jdisk\nat all"}, restart(install.HistoryEnd, 12)},
			want: `10:00:02 UTC members zk1, zk2: removed server 4
10:00:08 UTC command ann@laptop ran zkctl restart: FAILED: no\x1b[2Jdisk; at all
`,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var b strings.Builder
			testutil.Must(t, writeTimeline(&b, ui.Screen{}, health.NewTimeline(tc.servers, tc.history), false))
			var got strings.Builder
			for line := range strings.Lines(strings.ReplaceAll(b.String(), "2026-01-02 ", "")) {
				got.WriteString(strings.Join(strings.Fields(line), " ") + "\n")
			}
			if got.String() != tc.want {
				t.Errorf("got\n%swant\n%s", got.String(), tc.want)
			}
		})
	}
}

func TestClock(t *testing.T) {
	for _, tc := range []struct {
		clock clock
		want  float64
	}{
		{clock{3 * time.Second, 10 * time.Millisecond}, 7},
		{clock{-3 * time.Second, 10 * time.Millisecond}, 13},
		{clock{30 * time.Millisecond, time.Millisecond}, 10}, // too small to matter
		{clock{time.Second, 2 * time.Second}, 10},            // not certain
	} {
		if got := tc.clock.here(at(10)); !got.Equal(at(tc.want)) {
			t.Errorf("%+v: %v, want %v", tc.clock, got, at(tc.want))
		}
	}
}
