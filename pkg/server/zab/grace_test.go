package zab

import "testing"

// A learner of the former epoch gets a DIFF from a new leader, although the window has moved on.
func TestGrace(t *testing.T) {
	const grace = 3
	for name, tt := range map[string]struct {
		ticks int
		last  Zxid
		want  Kind
	}{
		"in time":         {grace - 1, MakeZxid(5, 1), Diff},
		"too late":        {grace, MakeZxid(5, 1), Snap},
		"another history": {0, MakeZxid(5, 3), Snap},
		"of this epoch":   {0, MakeZxid(6, 1), Snap},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, 3, func(c *Config) {
				c.Epochs, c.LastZxid, c.WindowCount, c.Grace = Epochs{5, 5}, MakeZxid(5, 2), 2, grace
				c.Window = []Proposal{{Zxid: MakeZxid(5, 1)}, {Zxid: MakeZxid(5, 2)}}
			})
			own := Vote{Leader: 3, Round: 1, PeerEpoch: 5, Zxid: MakeZxid(5, 2)}
			b.step(Packet{Kind: Notification, From: 1, Vote: own}, Packet{Kind: Notification, From: 2, Vote: own})
			b.step(Packet{Kind: FollowerInfo, From: 2, Epoch: 5}, Packet{Kind: AckEpoch, From: 2, Epoch: 5, Zxid: own.Zxid}, Packet{Kind: Ack, From: 2, Zxid: MakeZxid(6, 0)})
			for range 4 {
				next := b.NextZxid()
				if err := b.Propose(Proposal{Zxid: next}); err != nil {
					t.Fatal(err)
				}
				b.step(Packet{Kind: Ack, From: 2, Zxid: next})
			}
			b.tick(tt.ticks)
			b.step(Packet{Kind: FollowerInfo, From: 1, Epoch: 5})
			b.take()
			b.step(Packet{Kind: AckEpoch, From: 1, Epoch: 5, Zxid: tt.last})
			sent := b.take()
			if sent[0].Kind != tt.want || tt.want == Diff && len(sent) != 1+2*5+1 { // five transactions, and NEWLEADER
				t.Errorf("%d packets, first %s; want %s", len(sent), show(sent[0]), tt.want)
			}
		})
	}
}
