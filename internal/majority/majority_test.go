package majority

import (
	"testing"

	"github.com/zkctl/zkctl/pkg/server/zab"
)

// Package zab imports nothing, so it has its own rule.
func TestOfIsTheQuorumOfTheServers(t *testing.T) {
	var e zab.Ensemble
	for n := 1; n <= 9; n++ {
		e.Voters = append(e.Voters, zab.Sid(n))
		for up := range n + 1 {
			if got := e.HasQuorum(func(id zab.Sid) bool { return int(id) <= up }); got != (up >= Of(n)) {
				t.Errorf("%d of %d servers are a quorum: %v", up, n, got)
			}
		}
	}
}

func TestWeights(t *testing.T) {
	votes := VotesOf([]struct{ Key, Value string }{{"group.1", "1:2:3"}, {"weight.1", "3"}, {"server.1", "a:2:3"}})
	if all := []int{1, 2, 3}; votes.Spares(all, 1) || !votes.Quorum(all, func(id int) bool { return id == 1 }) {
		t.Errorf("server 1 alone must decide: %+v", votes)
	}
}
