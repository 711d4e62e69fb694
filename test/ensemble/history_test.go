package ensemble

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/past"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/test/internal/history"
	"github.com/zkctl/zkctl/test/sample"
)

var historySeed = flag.Uint64("history.seed", 0, "the seed of TestAnyQuorumHasTheHistory; 0 means that of the commit")

// A chronicle is an ensemble of three under writes, in which a server that was away gets a snapshot.
type chronicle struct {
	*Ensemble
	t    *testing.T
	conn *zk.Conn

	mu    sync.Mutex
	began map[string]time.Time // of the acknowledged writes, by the name of the znode
}

func startChronicle(t *testing.T) *chronicle {
	t.Helper()
	e := Start(t, Options{Servers: 3, Config: Steady(map[string]string{
		"snapshotSizeFactor": "-1", "snapCount": "3000", "forceSync": "no",
	})})
	e.WaitAll()
	conn := client(t, e.Addrs()...)
	c := &chronicle{Ensemble: e, t: t, conn: conn, began: make(map[string]time.Time)}
	create(t, conn, "/h")
	ctx, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			name, began := strconv.Itoa(n), time.Now()
			if _, err := conn.Create("/h/"+name, nil, 0, zk.WorldACL(zk.PermAll)); err == nil {
				c.mu.Lock()
				c.began[name] = began
				c.mu.Unlock()
			}
			time.Sleep(2 * time.Millisecond)
		}
	})
	t.Cleanup(func() { stop(); conn.Close(); writer.Wait() })
	c.write()
	return c
}

func (c *chronicle) acknowledged() map[string]time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.began)
}

// write waits for some more writes.
func (c *chronicle) write() {
	c.t.Helper()
	goal := len(c.acknowledged()) + 5
	Eventually(c.t, "more writes", func() bool { return len(c.acknowledged()) >= goal })
}

// flood adds more writes than a leader keeps in memory.
func (c *chronicle) flood() {
	c.t.Helper()
	c.write()
	each(c.t, 600, func(int) error {
		_, _ = c.conn.Set("/h", nil, -1) // the leader may still be changing
		return nil
	})
}

// away ends a server, and starts it again after some changes of the leader, each with writes.
func (c *chronicle) away(sid int, end func(int), changes int) {
	c.t.Helper()
	end(sid)
	c.flood()
	for range changes {
		from := c.WaitLeader()
		if err := c.HandOver(from, 6-sid-from); err != nil {
			c.t.Log(err)
		}
		c.flood()
	}
	startServing(c.t, c.Ensemble, sid)
}

// lacking returns the writes since a time that some servers do not have in their history, and why.
func (c *chronicle) lacking(since time.Time, sids ...int) (names []string, err error) {
	owed := c.acknowledged()
	c.write() // so that each of them has applied these
	var hosts past.HostList
	for _, sid := range sids {
		c.WaitServing(sid)
		hosts = append(hosts, history.Host(strconv.Itoa(sid), int64(c.Status(sid).Zxid), filepath.Join(c.Dir(sid), "zkdata"), filepath.Join(c.Dir(sid), "zkdatalog")))
	}
	has, err := history.Created(c.t.Context(), hosts, "/h", past.Point{Time: since})
	for name, began := range owed {
		if !has[name] && began.After(since.Add(time.Millisecond)) {
			names = append(names, name)
		}
	}
	return names, err
}

// promised returns how far back zkctl status says that some servers reach.
func (c *chronicle) promised(sids ...int) time.Time {
	c.t.Helper()
	var addrs []string
	for _, sid := range sids {
		addrs = append(addrs, c.Addr(sid))
	}
	var status struct {
		Since time.Time `json:"undo_since"`
	}
	Eventually(c.t, "status to say how far undo reaches", func() bool {
		out := cli.Zkctl{Split: true}.Try(c.t, "status", "-o", "json", "--servers", strings.Join(addrs, ",")).Out
		return json.Unmarshal([]byte(out), &status) == nil && !status.Since.IsZero()
	})
	return status.Since
}

func (c *chronicle) checkQuorums(after string) {
	c.t.Helper()
	for _, quorum := range history.Subsets([]int{1, 2, 3}, 2) {
		if names, err := c.lacking(time.Time{}, quorum...); len(names) > 0 || err != nil {
			c.t.Fatalf("after %s, the history on %v lacks %d writes: %v", after, quorum, len(names), err)
		}
	}
}

// checkPromise checks that the history of some servers can be read from where status says.
func (c *chronicle) checkPromise(sids ...int) time.Time {
	c.t.Helper()
	since := c.promised(sids...)
	Eventually(c.t, "that time to pass", func() bool { return time.Now().After(since) })
	if names, err := c.lacking(since, sids...); len(names) > 0 || err != nil {
		c.t.Errorf("status promises %v for %v, but %d later writes are missing: %v", since, sids, len(names), err)
	}
	return since
}

// The order is that of a roll: the leader comes last.
func TestFormerLeaderKeepsItsEpoch(t *testing.T) {
	c := startChronicle(t)
	c.MoveLeader(3)
	start := c.checkPromise(1, 2, 3)
	for sid := 1; sid <= 3; sid++ {
		c.away(sid, c.Stop, sid/3) // the next leader has less in memory than the first
	}
	if !slices.Contains(slices.Concat(c.Syncs(1, 3), c.Syncs(2, 3)), Snap) {
		t.Fatal("the former leader got no snapshot")
	}
	c.checkQuorums("a roll")
	Eventually(t, "status to promise as much as before", func() bool { return !c.promised(1, 2, 3).After(start) })
	if alone := c.checkPromise(3); !alone.After(start) {
		t.Errorf("a server with a gap promises %v", alone)
	}
}

// Other servers start on a leader's snapshot and on the noted ends of epochs, and can lead those that return.
func TestOthersTakeOverKeptHistory(t *testing.T) {
	releases := Releases()
	earlier := Released(t, releases[len(releases)-1])
	for name, other := range map[string]Launcher{
		"Apache ZooKeeper": Java(t),
		"the last release": func(config string) *exec.Cmd {
			return exec.Command(earlier, "server", "start-foreground", "--config", config)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := startChronicle(t)
			sid := c.WaitLeader()
			c.away(sid, c.Stop, 1)
			c.write()
			c.Stop(sid)
			c.servers[sid-1].launch = other
			startServing(t, c.Ensemble, sid)
			c.away(c.WaitLeader(), c.Stop, 0)
			c.away(sid, c.Stop, 0)
			c.Stop(sid)
			c.servers[sid-1].launch = Zkctl(t)
			startServing(t, c.Ensemble, sid)
			owed := c.acknowledged()
			conn := client(t, c.Addr(sid))
			_, err := conn.Sync("/h")
			testutil.Must(t, err)
			has, _, err := conn.Children("/h")
			testutil.Must(t, err)
			for _, name := range has {
				delete(owed, name)
			}
			if len(owed) > 0 {
				t.Errorf("server %d lacks %d writes", sid, len(owed))
			}
		})
	}
}

func TestAnyQuorumHasTheHistory(t *testing.T) {
	seed := cmp.Or(*historySeed, sample.Seed())
	t.Logf("-history.seed %d", seed)
	c, random := startChronicle(t), rand.New(rand.NewPCG(seed, 0))
	for range sample.Or(8, 30) {
		sid, changes := 1+random.IntN(3), random.IntN(3)
		if random.IntN(2) == 0 {
			sid = c.WaitLeader()
		}
		steps := []struct {
			name string
			take func()
		}{
			{"a stop", func() { c.away(sid, c.Stop, changes) }},
			{"a kill", func() { c.away(sid, c.Kill, changes) }},
			{"a move of the leader", func() { c.MoveLeader(1 + sid%3) }},
			{"a kill of all", func() { c.KillAll(); c.RestartAll(); c.WaitAll() }},
			{"a roll", func() {
				for i := range 3 {
					c.away(1+(sid+i)%3, c.Stop, 0)
				}
			}},
		}
		step := steps[random.IntN(len(steps))]
		step.take()
		c.checkQuorums(fmt.Sprintf("%s (server %d, %d changes)", step.name, sid, changes))
	}
	for _, sids := range slices.Concat(history.Subsets([]int{1, 2, 3}, 1), history.Subsets([]int{1, 2, 3}, 2)) {
		c.checkPromise(sids...)
	}
}

// The logs of a server that got a snapshot have a gap, which only its data directory explains.
func TestLogDirectoryAloneIsNotCalledDamaged(t *testing.T) {
	c := startChronicle(t)
	sid := c.Follower()
	c.away(sid, c.Stop, 0)
	c.write()
	last := c.Status(sid).Zxid
	c.Stop(sid)
	data, logs := filepath.Join(c.Dir(sid), "zkdata"), filepath.Join(c.Dir(sid), "zkdatalog")
	for _, args := range [][]string{
		{"txnlog", "verify", logs},
		{"txnlog", "cut", logs, "--dry-run", "--zxid", last.String()},
		{"snapshot", "create", logs, "--to", t.TempDir()},
	} {
		r := cli.Zkctl{}.Exits(t, 2, args...)
		if text := r.Out; !strings.Contains(text, "both directories") || strings.Contains(text, "rejoin") || strings.Contains(text, "damaged") {
			t.Errorf("%v says:\n%s", args, text)
		}
		cli.Zkctl{Env: []string{"ZOOCFG=" + filepath.Join(c.Dir(sid), "zoo.cfg")}}.Run(t, args...)
	}
	snapshots, _ := dataFiles(t, c.Ensemble, sid, "snapshot.*")
	for _, path := range snapshots {
		testutil.Must(t, os.Remove(path))
	}
	if r := (cli.Zkctl{}).Exits(t, 1, "txnlog", "verify", data, logs); !strings.Contains(r.Out, "transactions are missing") {
		t.Errorf("without the snapshot it says:\n%s", r.Out)
	}
}
