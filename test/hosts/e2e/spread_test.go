package e2e

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/testbed"
)

// TestSpread moves the leader and the clients to where they should be.
func TestSpread(t *testing.T) {
	t.Parallel()
	play(t, testbed.Plain,
		scene{"preferred leader", preferredLeader, 3}, scene{"balance", balanceClients, 3}, scene{"local sessions", balanceLocalSessions, 3})
}

func preferredLeader(t *testing.T, w *world) {
	// With a short tick, each stall of a busy machine would make the favorite wait anew.
	inv := w.install(t, inventorySpec{edits: []string{"name: h1,", "name: h1, leaderPriority: 10,", "name: h3,", "name: h3, leaderPriority: 0,",
		"tickTime: 500", "tickTime: 2000", "syncLimit: 10", "syncLimit: 3"}})
	leads := func(anyOf ...string) { // each is a name and a reason
		t.Helper()
		type status struct {
			Leader     string
			Preference struct{ Reason string }
		}
		w.await(t, fmt.Sprint("the leader ", anyOf), func(r fixture.Result) bool {
			s := testutil.JSON[status](t, []byte(r.Stdout))
			return slices.Contains(anyOf, s.Leader+" "+s.Preference.Reason)
		}, "status", "-i", inv, "-o", "json")
	}
	earlier := *w // the release before leaderPriority can still read what the hosts have recorded
	earlier.Program = ensemble.Released(t, "0a0c0bc3")
	earlier.OK(t, "restart", "--dry-run", "-i", w.inventory(t, inventorySpec{}))
	says(t, w.OK(t, "plan", "-i", testutil.TempFile(t, "hosts.yaml", w.OK(t, "inventory", "pull", "root@"+w.Servers[0].Addr.String()).Stdout)).Stdout, "nothing to do")
	leads("h1 highest-priority")
	wr := w.StartWriter(t)
	w.OK(t, "leader", "move", "h3", "-i", inv, "--yes")
	leads("h3 moved")
	says(t, w.OK(t, "status", "-i", inv).Stdout, "h1 has a higher leaderPriority, but an operator chose h3")

	// A leader that stops passes over the lowest priority. The next one keeps the role while the command runs.
	w.SetUp().OK(t, "leader", "move", "h1", "-i", inv, "--yes")
	cmd := w.until(t, `\| waiting`, "restart", "-i", inv, "--yes", "--only", "h1", "--run", "echo waiting; until [ -e /run/go-on ]; do sleep 0.2; done")
	leads("h2 command-runs")
	execIn(t, w.Servers[0], "touch /run/go-on")
	ends(t, cmd, 0)
	leads("h2 favorite-waits", "h1 highest-priority")
	w.OK(t, "leader", "move", "h2", "-i", inv, "--yes") // it usually leads already
	leads("h2 moved")
	w.verify(t, wr, inv)
}

func balanceClients(t *testing.T, w *world) {
	const total = 300
	inv := w.install(t, inventorySpec{config: []string{"maxClientCnxns: 0"}})
	w.SetUp().OK(t, "stop", "-i", inv, "--only", "h3", "--yes")
	var expired atomic.Int32
	owners := make(map[string]bool)
	for i := range total {
		hosts := slices.Clone(w.Servers)
		rand.Shuffle(len(hosts), func(i, j int) { hosts[i], hosts[j] = hosts[j], hosts[i] })
		conn, events := w.Connect(t, hosts)
		go func() {
			for e := range events {
				if e.State == zk.StateExpired {
					expired.Add(1)
				}
			}
		}()
		// Without a watch, doctor takes so many idle clients for a leak after 70 seconds.
		eventually(t, "a session", func() error { _, _, _, err := conn.ExistsW("/"); return err })
		if i%15 == 0 {
			_, err := conn.Create(fmt.Sprint("/owner-", i), nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll))
			must(t, err)
			owners[fmt.Sprintf("0x%x", conn.SessionID())] = true
		}
	}
	w.SetUp().OK(t, "start", "-i", inv)
	says(t, w.OK(t, "restart", "-i", inv, "--only", "h3", "--yes").Stdout, "zkctl clients balance -i "+inv)
	says(t, w.OK(t, "clients", "balance", "-i", inv, "--dry-run").Stdout, "must move", "0 with ephemerals")
	says(t, w.Exits(t, 1, "clients", "balance", "-i", inv).Stderr, "nothing was changed")
	args := []string{"clients", "balance", "-i", inv, "--yes", "--pause", "10ms"}
	says(t, w.Exits(t, 3, append(args, "--except", "10.77.0.0/24")...).Stdout, "and 0 can")

	var got struct {
		Before, After map[string]int
		Closed        []struct{ Session string }
	}
	began := time.Now()
	must(t, json.Unmarshal([]byte(w.OK(t, append(args, "-o", "json")...).Stdout), &got))
	t.Logf("from %v to %v, with %d connections closed in %v", got.Before, got.After, len(got.Closed), time.Since(began))
	for _, h := range w.Servers {
		if n := got.After[h.Name]; 300*n < 85*total || 300*n > 115*total {
			t.Errorf("%s has %d of %d clients", h.Name, n, total)
		}
	}
	if n := expired.Load(); n > 0 || slices.ContainsFunc(got.Closed, func(c struct{ Session string }) bool { return owners[c.Session] }) {
		t.Errorf("%d sessions expired; closed %v, of which none should be in %v", n, got.Closed, owners)
	}
	says(t, w.OK(t, args...).Stdout, "nothing to do")
}

// A local session would end with its connection.
func balanceLocalSessions(t *testing.T, w *world) {
	inv := w.install(t, inventorySpec{config: []string{"localSessionsEnabled: true"}})
	for _, h := range slices.Repeat(w.Servers[1:], 4) { // a follower and the leader
		conn, _ := w.Connect(t, []*testbed.Host{h})
		eventually(t, "a session", func() error { _, _, err := conn.Exists("/"); return err })
	}
	says(t, w.Exits(t, 3, "clients", "balance", "-i", inv, "--yes").Stdout, "and 0 can", "local sessions")
}
