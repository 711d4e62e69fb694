package server

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/purge"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/events"
	"github.com/zkctl/zkctl/pkg/server/pipeline"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// recorded returns the events that a recorder writes while do runs.
func recorded(t *testing.T, do func(*recorder)) []events.Event {
	t.Helper()
	dir := t.TempDir()
	log := events.Open(dir, slog.New(slog.DiscardHandler))
	do(&recorder{log: log})
	log.Close()
	list, err := events.Read(dir)
	testutil.Must(t, err)
	return list
}

func TestRecordLeaders(t *testing.T) {
	looking := zab.RoleChange{Role: zab.Looking, Leader: zab.None}
	follows := func(leader zab.Sid, epoch int64) zab.RoleChange {
		return zab.RoleChange{Role: zab.Following, Leader: leader, Epoch: epoch, Serving: true}
	}
	leads := zab.RoleChange{Role: zab.Leading, Leader: 1, Epoch: 8, Serving: true}
	list := recorded(t, func(r *recorder) {
		r.moved(quorum.Move{From: looking, To: follows(3, 7), Why: "cannot connect to server 2, which was elected", Idle: 2 * time.Second})
		r.moved(quorum.Move{From: follows(3, 7), To: looking, Why: "gone"})
		r.moved(quorum.Move{From: looking, To: leads, Why: "cannot connect to server 2, which was elected", Idle: 250 * time.Millisecond})
		r.released(pipeline.Release{Clients: 20, Kept: 19, Took: 251 * time.Millisecond})
		r.moved(quorum.Move{From: leads, To: looking, Why: "no quorum: server 2 not connected"})
	})
	want := []events.Event{
		{Kind: events.Leader, Text: "follows server 3", Cause: "started", Leader: 3, Epoch: 7, Millis: 2000},
		{Kind: events.NoLeader, Text: "lost the leader, server 3", Cause: "gone", Former: 3, Epoch: 7},
		{Kind: events.Leader, Text: "leads the ensemble", Cause: "gone", Leader: 1, Former: 3, Epoch: 8, Millis: 250},
		{Kind: events.Kept, Text: "kept 19 of 20 clients connected", Count: 19, Of: 20, Millis: 251},
		{Kind: events.NoLeader, Text: "stopped leading", Cause: "no quorum: server 2 not connected", Former: 1, Epoch: 8},
	}
	for i := range list {
		list[i].Time = time.Time{}
	}
	if fmt.Sprint(list) != fmt.Sprint(want) {
		t.Errorf("%+v\nwant\n%+v", list, want)
	}
}

func TestRecordMembers(t *testing.T) {
	members := func(lines string) config.Membership {
		m, err := config.ParseMembership(lines + "version=1")
		testutil.Must(t, err)
		return m
	}
	const one, two, moved = "server.1=a:1:2:participant;3\n", "server.2=b:1:2:participant;3\n", "server.2=c:1:2:participant;3\n"
	list := recorded(t, func(r *recorder) {
		for _, lines := range []string{one, one, one + two, one + moved, moved} {
			r.changed(members(lines))
		}
		later := &recorder{log: r.log} // after a restart
		later.begin("1", members(moved))
		later.begin("1", members(one+moved))
		later.changed(config.Membership{}) // standalone
	})
	var got []string
	for _, e := range list {
		if e.Kind == events.Members {
			got = append(got, strings.ReplaceAll(e.Text, ":1:2:participant;0.0.0.0:3", ""))
		}
	}
	if want := []string{"the record begins with 1 member", "added server 2 at b", "changed server 2 from b to c", "removed server 1 at a", "added server 1 at a"}; !slices.Equal(got, want) {
		t.Errorf("%q\nwant %q", got, want)
	}
}

func TestRecordConditionsAndSnapshots(t *testing.T) {
	list := recorded(t, func(r *recorder) {
		set := []condition.Condition{{Code: condition.KeptOut, Gravity: condition.Error, Text: "refused"}}
		for _, conditions := range [][]condition.Condition{nil, set, set, nil} {
			r.lookAtConditions(conditions)
		}
		r.snapshot = "snapshot.1"
		r.lookAtSnapshot(storage.SnapshotInfo{Path: "snapshot.1"}, 0)
		r.lookAtSnapshot(storage.SnapshotInfo{Path: "snapshot.5", Size: 7, Took: time.Second}, 0)
		r.lookAtSnapshot(storage.SnapshotInfo{Path: "snapshot.5"}, 1)
	})
	var got []string
	for _, e := range list {
		got = append(got, fmt.Sprint(e.Kind, " ", e.Text, " ", e.Bytes))
	}
	if want := []string{"condition error kept-out: refused 0", "condition-end kept-out has ended 0", "snapshot wrote a snapshot 7", "snapshot could not write a snapshot 0"}; !slices.Equal(got, want) {
		t.Errorf("%q\nwant %q", got, want)
	}
}

// A tally has at most one event a minute, and none is lost.
func TestTally(t *testing.T) {
	start := time.Now()
	var groups []string
	y := tally{seen: 100}
	counter := int64(100)
	for second := range 200 {
		now, worst := start.Add(time.Duration(second)*time.Second), time.Duration(0)
		switch {
		case second == 10: // alone
			counter, worst = counter+3, 2*time.Second
		case second >= 50 && second < 150: // for longer than a minute
			counter, worst = counter+1, time.Duration(second)*time.Millisecond
		case second == 160:
			counter = 2 // stat_reset
		}
		if n, of := y.count(now, counter, worst, second == 162); n > 0 {
			groups = append(groups, fmt.Sprint(second, ": ", n, " ", of))
		}
	}
	if want := []string{"15: 3 2s", "110: 61 110ms", "154: 39 149ms", "162: 2 0s"}; !slices.Equal(groups, want) {
		t.Errorf("%q, want %q", groups, want)
	}
}

// The AdminServer and envi show the events of a server, also those of earlier runs.
func TestEventsAreShown(t *testing.T) {
	dir := t.TempDir()
	testutil.Must(t, run(t, dir, freePort(t), "").stop())
	r, get := runAdmin(t, dir, "")
	list := func(query string) string {
		_, text := get("GET", "/commands/events"+query, "", nil)
		return string(text)
	}
	r.record.purged(purge.Result{}, errors.New("no\nluck"))
	if text := list(""); strings.Count(text, `"kind" : "start"`) != 2 || !strings.Contains(text, `"cause" : "no\nluck"`) || !strings.Contains(text, `"error" : null`) {
		t.Error(text)
	}
	if text := list("?limit=1&since=1h"); strings.Count(text, `"kind"`) != 1 || !strings.Contains(text, `"kind" : "purge"`) {
		t.Error(text)
	}
	for query, want := range map[string]string{"?limit=0": `limit=\"0\": not a number from 1`, "?since=soon": `since=\"soon\": neither`} {
		if text := list(query); !strings.Contains(text, want) {
			t.Errorf("%s: %s", query, text)
		}
	}
	s := fourletter.Client{}.Status(t.Context(), r.address)
	if n := len(s.Events); n != 2 || s.Events[0].Kind != events.Start || s.Events[1].Cause != "no\nluck" {
		t.Errorf("%+v", s.Events)
	}
}
