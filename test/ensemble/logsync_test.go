package ensemble

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
)

const missed = 2000 // transactions, four times as many as the leader keeps in memory

// each calls do for every number below n, several at a time.
func each(t *testing.T, n int, do func(i int) error) {
	t.Helper()
	var next atomic.Int64
	var all sync.WaitGroup
	for range 32 {
		all.Go(func() {
			for i := int(next.Add(1)) - 1; i < n && !t.Failed(); i = int(next.Add(1)) - 1 {
				if err := do(i); err != nil {
					t.Errorf("number %d: %v", i, err)
				}
			}
		})
	}
	all.Wait()
	if t.Failed() {
		t.FailNow()
	}
}

func fill(t *testing.T, c *zk.Conn, parent string) {
	t.Helper()
	each(t, missed, func(i int) error {
		path := fmt.Sprintf("%s/%d", parent, i)
		_, err := c.Create(path, []byte(path), 0, zk.WorldACL(zk.PermAll))
		return err
	})
}

// filled checks the znodes of a server with a client of its own.
func filled(t *testing.T, e *Ensemble, sid int, parent string) {
	t.Helper()
	c := client(t, e.Addr(sid))
	defer c.Close()
	each(t, missed, func(i int) error {
		path := fmt.Sprintf("%s/%d", parent, i)
		data, _, err := c.Get(path)
		if err == nil && string(data) != path {
			err = fmt.Errorf("%s holds %q", path, data)
		}
		return err
	})
}

// hasEmptyLog reports whether a server has a log file without a header. A
// server that is killed while it creates a log can leave one, and Apache's
// server does not start on it.
func hasEmptyLog(t *testing.T, e *Ensemble, sid int) bool {
	t.Helper()
	logs, _ := dataFiles(t, e, sid, "log.*")
	return slices.ContainsFunc(logs, func(path string) bool {
		in, err := os.Stat(path)
		return err != nil || in.Size() == 0
	})
}

// lag stops a server, writes, and starts it again while another client keeps
// writing. It returns how the leader brought the server up to date.
func lag(t *testing.T, e *Ensemble, leader, behind int, parent string) string {
	t.Helper()
	c := client(t, e.Addr(leader))
	defer c.Close()
	create(t, c, parent) // a learner without any data gets a snapshot
	e.WaitLevel()
	Eventually(t, "no log file is just being made", func() bool { return !hasEmptyLog(t, e, behind) })
	e.Kill(behind)
	fill(t, c, parent)
	before := len(e.Syncs(leader, behind))
	stop, stopped := make(chan bool), make(chan error, 1)
	go func() {
		for i := 0; ; i++ {
			select {
			case <-stop:
				stopped <- nil
				return
			default:
			}
			if _, err := c.Set(parent, fmt.Append(nil, i), -1); err != nil {
				stopped <- err
				return
			}
		}
	}()
	startServing(t, e, behind)
	close(stop)
	testutil.Must(t, <-stopped)
	e.WaitLevel()
	filled(t, e, behind, parent)
	got := e.Syncs(leader, behind)[before:]
	if len(got) == 0 {
		t.Fatalf("server %d was not brought up to date", behind)
	}
	return got[0] // on a busy machine the link can end, and the server joins again
}

// TestDiffFromLog: a follower that missed more than its leader has in memory
// gets the transactions from the leader's log. Without snapshotSizeFactor, or
// with forceSnapshotSync, it gets a snapshot.
func TestDiffFromLog(t *testing.T) {
	cases := []struct{ factor, force, want string }{
		{"0", "false", Diff}, {"-1", "false", Snap}, {"0", "true", Snap},
	}
	for _, c := range cases {
		t.Run("factor "+c.factor+" force "+c.force, func(t *testing.T) {
			e := Start(t, Options{Servers: 3, Config: Steady(map[string]string{
				"snapshotSizeFactor": c.factor, "forceSnapshotSync": c.force, "forceSync": "no",
			})})
			leader, behind := e.WaitLeader(), e.Follower()
			if got := lag(t, e, leader, behind, "/missed"); got != c.want {
				t.Errorf("brought up to date by %s, want %s:\n%s", got, c.want, e.Log(leader))
			}
		})
	}
}

// TestDiffFromLogToJava: Apache's follower accepts transactions from the log of
// a zkctl server, and reports neither a gap nor a different digest. A leader
// that was restarted in between also sends them from its log.
func TestDiffFromLogToJava(t *testing.T) {
	java := Java(t)
	e := Start(t, Options{
		Servers: 3, Patience: 5 * time.Second, Config: Steady(map[string]string{"snapshotSizeFactor": "0", "forceSync": "no"}),
		Launch: func(sid int) Launcher {
			if sid == 1 {
				return java
			}
			return nil
		},
	})
	const behind = 1
	for _, parent := range []string{"/first", "/second"} {
		leader := e.WaitLeader()
		if leader == behind {
			t.Fatal("Apache's server leads, with the lowest number")
		}
		if got := lag(t, e, leader, behind, parent); got != Diff {
			t.Errorf("brought up to date by %s, want %s:\n%s", got, Diff, e.Log(leader))
		}
		e.WaitLevel() // or Apache's server may have the longest history
		e.Stop(leader)
		e.Restart(leader)
		e.WaitAll()
	}
	log := strings.ReplaceAll(e.Log(behind), "expected 0x1\n", "\n") // logged for the first packet on each link
	testutil.Lacks(t, log, "expected 0x", "out of order", "Digests are not matching", "does not match")
}
