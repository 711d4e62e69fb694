package eventtext

import (
	"testing"

	"github.com/zkctl/zkctl/pkg/server/events"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

func TestReasonOf(t *testing.T) {
	for _, c := range []struct {
		event events.Event
		want  Reason
	}{
		{events.Event{Kind: events.Start}, Other},
		{events.Event{Kind: events.Start, Cause: "the host has restarted"}, Rebooted},
		{events.Event{Kind: events.Start, Cause: "it was killed"}, Crashed},
		{events.Event{Cause: zab.HandedOver}, HandedOver},
		{events.Event{Cause: zab.MembersChanged}, MembersChanged},
		{events.Event{Cause: "a quorum lost contact with the leader"}, LostContact},
		{events.Event{Cause: "the host is slow"}, Other},
	} {
		if got := ReasonOf(c.event); got != c.want {
			t.Errorf("%+v: got %d, want %d", c.event, got, c.want)
		}
	}
}

func TestNamed(t *testing.T) {
	got := Named("server 1 follows server 12", func(id int64) string { return map[int64]string{1: "zk1"}[id] })
	if got != "zk1 follows server 12" {
		t.Error(got)
	}
}
