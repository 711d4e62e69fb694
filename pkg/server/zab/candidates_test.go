package zab

import (
	"slices"
	"testing"
)

// A voter is no longer refused as soon as its quorum port is open again. One whose port is still closed stays refused.
func TestReached(t *testing.T) {
	p, err := New(Config{Self: 1, Ensemble: Ensemble{Voters: []Sid{1, 2, 3}}, Heartbeat: 1, Run: 1})
	if err != nil {
		t.Fatal(err)
	}
	for _, sid := range []Sid{2, 3} {
		p.noteHealth(Packet{Kind: Notification, From: sid, Role: Looking, Sender: &Identity{Health: Heartbeats, Standing: &Standing{}}})
		p.Unreached(sid)
	}
	if got := p.standing().Refuses; !slices.Equal(got, []Sid{2, 3}) {
		t.Fatalf("with both ports closed it refuses %v, want 2 and 3", got)
	}
	p.Reached(2)
	if got := p.standing().Refuses; !slices.Equal(got, []Sid{3}) {
		t.Errorf("after the port of 2 has opened it refuses %v, want only 3", got)
	}
}
