package interop

import (
	"flag"
	"fmt"
	"math/rand"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/test/ensemble"
)

var reconfigKills = flag.Int("interop.kills", 8, "changes of members in which TestReconfigKills ends servers")

// TestReconfigKills kills servers during changes of members: the leader, the
// server that joins or leaves, another one, or all of them. Each server must
// start again, regardless of what it knew about the change. In the end, all
// must agree on the members, and no acknowledged write may be lost.
func TestReconfigKills(t *testing.T) {
	e := reconfigurable(t, ours)
	r := newReconfigurer(t, e, 1)
	e.Restart(4)
	e.WaitServing(4)
	const seed = 1
	rnd := rand.New(rand.NewSource(seed))
	for round := range *reconfigKills {
		leader := e.WaitLeader()
		victims := [][]int{{leader}, {4}, {leader%3 + 1}, {leader, 4}, {1, 2, 3, 4}}[rnd.Intn(5)]
		slices.Sort(victims)
		victims = slices.Compact(victims)
		after := time.Duration(rnd.Intn(12_000)) * time.Microsecond
		joining, leaving := []string{e.Member(4, "participant")}, []string(nil)
		if text, _ := r.get("/zookeeper/config"); strings.Contains(text, "server.4=") {
			joining, leaving = nil, []string{"4"}
		}
		asked := make(chan error, 1)
		c := dial(t, e.Addr(leader))
		go func() {
			_, err := c.IncrementalReconfig(joining, leaving, -1)
			asked <- err
		}()
		time.Sleep(after) // determines the stage of the change; it does not wait for a condition
		for _, sid := range victims {
			e.Kill(sid)
		}
		killed := time.Now()
		for _, sid := range victims {
			e.Restart(sid)
		}
		e.WaitAll()
		took, err := time.Since(killed), <-asked
		c.Close()
		r.write()
		r.whole(1, 2, 3, 4)
		want, _ := r.get("/zookeeper/config")
		for sid := 1; sid <= 4; sid++ {
			ensemble.Eventually(t, fmt.Sprintf("server %d to list %s", sid, want), func() bool {
				other := dial(t, e.Addr(sid))
				defer other.Close()
				text, _ := other.get("/zookeeper/config")
				return text == want
			})
		}
		t.Logf("round %d: joining %d, leaving %v, killed %v after %s (%v): all serve after %s; server 4 is listed: %t",
			round, len(joining), leaving, victims, after, err, took.Round(time.Millisecond), strings.Contains(want, "server.4="))
	}
}
