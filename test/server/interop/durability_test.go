package interop

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/ensemble"
)

// All servers are killed at once under load, and no acknowledged write is lost.
// Snapshots are taken all the time.
func TestAllKilledUnderLoad(t *testing.T) {
	both(t, func(t *testing.T, e *ensemble.Ensemble) {
		ws := startLoad(t, e, 2)
		for range 3 {
			ws.wait(t, 200)
			e.KillAll()
			e.RestartAll()
		}
		ws.wait(t, 50)
		ws.end(t)
		ws.check(t, sameTrees(t, e))
	})
}

// Snapshots are taken every few transactions, and the data is the same after
// each restart.
func TestManySnapshots(t *testing.T) {
	for _, servers := range []int{1, 3} {
		t.Run(fmt.Sprint(servers), func(t *testing.T) {
			e := setup{config: settings{"snapCount": "50"}}.start(t, slices.Repeat([]kind{ours}, servers)...)
			ws := startLoad(t, e, 2)
			for sid := 1; sid <= servers; sid++ {
				ws.wait(t, 500)
				e.Stop(sid)
				if servers > 1 {
					ws.wait(t, 100)
				}
				e.Restart(sid)
				e.WaitAll()
			}
			ws.wait(t, 100)
			ws.end(t)
			e.KillAll()
			e.RestartAll()
			ws.check(t, sameTrees(t, e))
			testutil.Glob(t, filepath.Join(e.Dir(1), "zkdata", "version-2", "snapshot.*"), 5)
		})
	}
}

// A follower that missed more than the leader keeps in memory gets a snapshot,
// and so does one whose disk was emptied.
func TestFollowerFarBehind(t *testing.T) {
	e := setup{config: settings{"snapCount": "200", "commitLogCount": "100"}}.start(t, ours, ours, ours)
	e.WaitLeader()
	behind := e.Follower()
	observed := dial(t, e.Addr(behind))
	observed.create("/ephemeral", "", zk.FlagEphemeral)
	observed.selector.choose(e.Addr(e.WaitLeader()))
	for _, empty := range []bool{false, true} {
		e.Kill(behind)
		c := dial(t, e.Addr(e.WaitLeader()))
		base := fmt.Sprintf("/missed-%v", empty)
		c.create(base, "", 0)
		for i := range 1000 {
			c.create(fmt.Sprintf("%s/%d", base, i), "x", 0)
		}
		if empty {
			for _, dir := range []string{"zkdata", "zkdatalog"} {
				testutil.Must(t, os.RemoveAll(filepath.Join(e.Dir(behind), dir, "version-2")))
			}
		}
		before := strings.Count(e.Log(behind), "installed the leader's snapshot")
		e.Restart(behind)
		e.WaitServing(behind)
		ensemble.Eventually(t, "one more snapshot in the follower's log", func() bool {
			return strings.Count(e.Log(behind), "installed the leader's snapshot") == before+1
		})
		late := dial(t, e.Addr(behind))
		if _, stat := late.get(base); stat.NumChildren != 1000 {
			t.Errorf("the follower has %d znodes below %s", stat.NumChildren, base)
		}
		if _, stat := late.get("/ephemeral"); stat.EphemeralOwner != observed.SessionID() {
			t.Errorf("the ephemeral is of 0x%x", stat.EphemeralOwner)
		}
		e.Kill(behind)
		e.Restart(behind) // it starts from the snapshot that it now has on its disk
		e.WaitServing(behind)
		late.waitSession()
		if _, stat := late.get(base); stat.NumChildren != 1000 {
			t.Errorf("after a restart the follower has %d znodes below %s", stat.NumChildren, base)
		}
	}
	e.WaitLevel()
}
