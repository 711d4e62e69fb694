package zab

import "testing"

// TestVoteReturnsWithTheHistory checks that a server that rejoined votes again after it has
// the leader's history on disk, even if it has lost that leader in the meantime. Otherwise
// the other two of three servers could wait for it forever. Before that, it does not count
// for the history that a leader starts with either.
func TestVoteReturnsWithTheHistory(t *testing.T) {
	b := newBench(t, 1, func(c *Config) { c.Rejoin, c.Epochs = true, Epochs{Accepted: 5} })
	for from, role := range map[Sid]Role{2: Following, 3: Leading} {
		v := voteOf(from, 3)
		v.Role = role
		if err := b.Step(v); err != nil {
			t.Fatal(err)
		}
	}
	b.LinkUp(3)
	b.take()
	b.step(Packet{Kind: LeaderInfo, From: 3, Epoch: 6, Zxid: MakeZxid(6, 0)})
	if sent := b.take(); len(sent) != 1 || sent[0].Kind != AckEpoch || sent[0].Epoch != -1 {
		t.Errorf("a leader may count it for a history that it does not know: %+v", sent)
	}
	b.step(Packet{Kind: Diff, From: 3})
	if err := b.Step(Packet{Kind: NewLeader, From: 3, Zxid: MakeZxid(6, 0)}); err != nil {
		t.Fatal(err)
	}
	b.done(false)
	b.LinkDown(3)
	if b.done(false); !b.noVote {
		t.Error("it votes before its disk has the history")
	}
	b.Durable(b.out.taken)
	if b.noVote || b.election == nil || b.election.proposal.Leader != 1 {
		t.Errorf("mute %t, election %+v", b.noVote, b.election)
	}
}

// TestEmptyOnlyVoter tells an empty server that it is the only voter. It must not found a new
// ensemble if a server with a history has said so, even if that server is silent afterwards.
func TestEmptyOnlyVoter(t *testing.T) {
	for database, founds := range map[uint64]bool{0: true, 7: false} {
		b := newBench(t, 1, func(c *Config) { c.Reconfig, c.Rejoin, c.Empty, c.MayFound = true, true, true, true })
		members := &Membership{Ensemble: Ensemble{Voters: []Sid{1}}, Version: MakeZxid(5, 1)}
		b.step(Packet{Kind: Notification, From: 2, Role: Looking, Version: 2, Vote: emptyVote, Members: members, Database: database})
		for range 10 * (b.cfg.InitLimit + b.cfg.FinalizeWait) {
			b.Tick()
			b.settle()
		}
		if leads := b.role.Role == Leading; leads != founds {
			t.Errorf("told by a server with the history %d: leads=%t, want %t", database, leads, founds)
		}
	}
}
