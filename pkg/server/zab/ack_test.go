package zab

import (
	"slices"
	"testing"
)

func TestAcksOfABatch(t *testing.T) {
	for name, tc := range map[string]struct {
		sender *Identity
		want   [2][]int64 // the counters that are acknowledged after each sync
	}{
		"leader of Apache": {nil, [2][]int64{{1, 2, 3}, {4, 5}}},
		"leader of zkctl":  {new(Identity), [2][]int64{{3}, {5}}},
	} {
		t.Run(name, func(t *testing.T) {
			b := serveFollower(t, 1)
			b.following.sender = tc.sender
			var marks []uint64
			for _, batch := range [][]Zxid{{1, 2, 3}, {4, 5}} {
				for _, n := range batch {
					if err := b.Step(Packet{Kind: Propose, From: 3, Zxid: MakeZxid(6, 0) + n}); err != nil {
						t.Fatal(err)
					}
				}
				r := b.Ready()
				if len(r.Append) != len(batch) || len(r.Send) > 0 {
					t.Fatalf("before the sync: %+v", r)
				}
				marks = append(marks, r.Mark)
			}
			for i, mark := range marks {
				b.Durable(mark)
				var got []int64
				for _, p := range b.Ready().Send {
					got = append(got, int64(p.Zxid.Counter()))
				}
				if !slices.Equal(got, tc.want[i]) {
					t.Errorf("sync %d acknowledges %v, want %v", i+1, got, tc.want[i])
				}
			}
		})
	}
}
