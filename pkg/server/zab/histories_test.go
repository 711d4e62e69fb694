package zab

import (
	"errors"
	"math/rand"
	"slices"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// TestHistoriesOfNewEnsembles checks that a leader does not use the number of a new history
// before it serves. The leader may never serve, and the number must not separate it from
// the other servers.
func TestHistoriesOfNewEnsembles(t *testing.T) {
	testutil.Repeating(t)
	b := newBench(t, 3, func(c *Config) { c.NewDatabase = 7 })
	own := Vote{Leader: 3, Round: 1}
	b.step(Packet{Kind: Notification, From: 1, Vote: own}, Packet{Kind: Notification, From: 2, Vote: own})
	b.step(Packet{Kind: FollowerInfo, From: 2}, Packet{Kind: AckEpoch, From: 2})
	if o := b.origin; o.Database != 0 || o.Proposed != 7 {
		t.Fatalf("before it serves: %+v", o)
	}
	b.tick(400) // no server follows
	for _, p := range b.take() {
		if p.Kind == Notification && p.Database != 0 {
			t.Fatalf("it tells a number that nobody else has: %+v", p)
		}
	}
}

// TestHistoriesThatALeaderYieldsTo checks that a serving leader steps down for a server
// that has promised a later epoch, but only if that server has no later transactions or
// epoch in its history.
func TestHistoriesThatALeaderYieldsTo(t *testing.T) {
	testutil.Repeating(t)
	for _, c := range []struct {
		name string
		vote *Vote // last vote of the other server while it was looking for a leader; nil if none was received
		want bool
	}{
		{"nothing is known", nil, false},
		{"without a vote", &Vote{Leader: None, Zxid: None, PeerEpoch: None}, true},
		{"an older epoch", &Vote{Leader: 1, Zxid: MakeZxid(0, 9)}, true},
		{"a later epoch", &Vote{Leader: 1, Zxid: MakeZxid(1, 1), PeerEpoch: 4}, false},
		{"more of this epoch", &Vote{Leader: 1, Zxid: MakeZxid(1, 9), PeerEpoch: 1}, false},
	} {
		b := newEstablished(t)
		if delete(b.lastVotes, 1); c.vote != nil {
			b.lastVotes[1] = *c.vote
		}
		err := b.Step(Packet{Kind: FollowerInfo, From: 1, Epoch: 6})
		if yields := b.leading == nil; err == nil || yields != c.want {
			t.Errorf("%s: steps down %t, %v", c.name, yields, err)
		}
	}
}

// TestHistoriesOfOneServerAreNotGivenUp checks that a server with all the data does not
// vote for an empty server with a later epoch. A leader gets its epoch before any other
// server has its history.
func TestHistoriesOfOneServerAreNotGivenUp(t *testing.T) {
	testutil.Repeating(t)
	b := newBench(t, 1, func(c *Config) {
		c.Origin.Alone, c.Alone = true, &Membership{Ensemble: Ensemble{Voters: []Sid{1}}}
		c.LastZxid = 5
	})
	b.step(Packet{Kind: Notification, From: 3, Role: Looking, Version: 2, Vote: Vote{Leader: 3, PeerEpoch: 2, Round: b.round}})
	if v := b.currentVote(); v.Leader != 1 {
		t.Errorf("it votes for an empty server: %+v", v)
	}
}

// TestHistoriesOfApacheServerAlone checks that empty servers vote for a server of Apache
// ZooKeeper that has all the data. Whatever faults happen, no leader serves without that
// data.
func TestHistoriesOfApacheServerAlone(t *testing.T) {
	testutil.Repeating(t)
	const seeds = 300
	served := 0
	for seed := range int64(seeds) {
		rnd := rand.New(rand.NewSource(seed))
		s := &simulation{world: newWorld(fastConfig(3+rnd.Intn(3), rnd.Intn(2))), rnd: rnd, calm: true}
		all := []Proposal{{Zxid: 1}, {Zxid: 2}}
		for i, n := range s.nodes {
			if n.empty = i > 0; n.empty {
				n.rejoin = true
			} else {
				n.disk, n.files = all, all
			}
			n.start(0)
		}
		trouble := rnd.Intn(20)
		for range 3000 {
			s.move(trouble)
			if len(s.faults) > 0 || len(s.leaders) > 0 && !isPrefix(all, s.order) {
				t.Fatalf("seed %d: committed %s: %v%s", seed, short(s.order), s.faults, s.describeAll())
			}
		}
		served += min(len(s.leaders), 1)
	}
	if served < seeds/2 {
		t.Errorf("%d of %d ensembles have served", served, seeds)
	}
}

// TestRefusedHistoriesWait checks that the leader keeps the link of a server that
// may not join open for a while. Apache ZooKeeper reconnects immediately when the link is
// closed.
func TestRefusedHistoriesWait(t *testing.T) {
	b := newEstablished(t)
	b.lastVotes[1] = Vote{Leader: 1, Zxid: MakeZxid(4, 9), PeerEpoch: 4}
	info := Packet{Kind: FollowerInfo, From: 1, Epoch: 6}
	refuse := func() {
		if err := b.Step(info); err == nil || errors.Is(err, ErrCloseLink) {
			t.Fatal(err)
		}
	}
	refuse()
	if b.tick(b.cfg.TickTime - 1); len(b.hung) != 0 {
		t.Errorf("closed at once: %v", b.hung)
	}
	if b.tick(1); !slices.Equal(b.hung, []Sid{1}) {
		t.Errorf("closed after a while: %v", b.hung)
	}
	refuse()
	info.Epoch = 0
	b.step(info)
	if b.tick(b.cfg.TickTime); len(b.hung) != 1 {
		t.Error("a new link, by which it may join, is closed")
	}
	info.Epoch = 6
	refuse()
	if b.startLooking(); len(b.hung) != 1 {
		t.Fatal("closed already")
	}
	if b.settle(); !slices.Contains(b.hung[1:], 1) {
		t.Error("the link outlives the leader")
	}
}
