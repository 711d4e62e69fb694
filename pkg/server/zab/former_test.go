package zab

import "testing"

// TestVoterUnknownToFormerList: server 4 replaces server 3, and server 2 still has the former list.
// Server 4 would win the election, but server 2 ignores votes for it, and its vote is needed.
func TestVoterUnknownToFormerList(t *testing.T) {
	t.Run("with its disk", func(t *testing.T) { restartWithNewList(t, func(*node) {}) })
	t.Run("without the former list", func(t *testing.T) {
		restartWithNewList(t, func(n *node) { n.origin.Served = "" })
	})
}

func restartWithNewList(t *testing.T, whileDown func(*node)) {
	for down := range 40 { // ticks that the restart of server 1 takes
		tr := &tracer{world: newWorld(fastConfig(4, 0))}
		tr.lists = map[string]*Membership{}
		run := func(ticks int) {
			for range ticks {
				for tr.settleOne() {
				}
				for _, n := range tr.nodes {
					tr.world.tick(n)
				}
			}
		}
		for _, n := range tr.nodes[:3] {
			n.list = []Sid{1, 2, 3}
			n.start(0)
		}
		run(10)
		first, added := tr.node(1), tr.node(4)
		tr.node(3).crash(0)
		first.list, added.list = []Sid{1, 2, 4}, []Sid{1, 2, 4}
		added.rejoin, added.empty = true, true
		added.start(0)
		run(40)
		if !added.place.Serving {
			t.Fatal("the new server does not follow")
		}
		first.crash(0)
		whileDown(first)
		run(down)
		first.start(0)
		ticks := 0
		for ; ticks < tr.config.InitLimit && (!first.place.Serving || !added.place.Serving || ticks == 0); ticks++ {
			run(1)
		}
		if ticks == tr.config.InitLimit || len(tr.faults) > 0 {
			t.Fatalf("after a restart of %d ticks: server 1 is %+v; faults %q", down, first.place, tr.faults)
		}
	}
}
