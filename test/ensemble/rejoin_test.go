package ensemble

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// client connects to some of the servers.
var client = gozk.Client{Timeout: 10 * time.Second}.Connect

func create(t *testing.T, c *zk.Conn, path string) {
	t.Helper()
	gozk.Create(t, c, path, path, 0)
}

// rejoin runs zkctl's rejoin command on a server's directory.
func rejoin(t *testing.T, e *Ensemble, sid int, args ...string) (string, error) {
	t.Helper()
	argv := append([]string{"server", "rejoin", "--config", filepath.Join(e.Dir(sid), "zoo.cfg")}, args...)
	for other := 1; other <= e.Len(); other++ {
		if other != sid {
			argv = append(argv, "--servers", e.Addr(other))
		}
	}
	return cli.Output(t, argv...)
}

// dataFiles returns the files that match pattern in a server's version-2, and
// those in the data that was set aside.
func dataFiles(t *testing.T, e *Ensemble, sid int, pattern string) (here, aside []string) {
	t.Helper()
	err := filepath.WalkDir(e.Dir(sid), func(path string, d os.DirEntry, err error) error {
		if ok, _ := filepath.Match(pattern, filepath.Base(path)); ok && !d.IsDir() {
			if strings.HasPrefix(filepath.Base(filepath.Dir(path)), "damaged-") {
				aside = append(aside, path)
			} else {
				here = append(here, path)
			}
		}
		return err
	})
	testutil.Must(t, err)
	return here, aside
}

func TestRejoinAfterCorruption(t *testing.T) {
	e := Start(t, Options{Servers: 3, Config: Steady(nil)})
	e.WaitAll()
	victim := e.Follower()
	c := client(t, e.Addr(e.WaitLeader()))
	for i := range 50 {
		create(t, c, fmt.Sprintf("/n%d", i))
	}
	c.Close()
	e.WaitLevel()

	out, err := rejoin(t, e, victim, "--yes")
	if err == nil || !strings.Contains(out, "runs") && !strings.Contains(out, "uses the directory") {
		t.Fatalf("while it runs: %v\n%s", err, out)
	}
	e.Stop(victim)
	logs, _ := dataFiles(t, e, victim, "log.*")
	text := testutil.ReadFile(t, logs[len(logs)-1])
	text[100] ^= 1
	testutil.Must(t, os.WriteFile(logs[len(logs)-1], text, 0o644))
	if out, err := cli.Output(t, "server", "start-foreground", "--config", filepath.Join(e.Dir(victim), "zoo.cfg")); err == nil || !strings.Contains(out, "try: zkctl server rejoin --config") {
		t.Fatalf("started on damaged data: %v\n%s", err, out)
	}
	if out, err := rejoin(t, e, victim); err == nil || !strings.Contains(out, "confirm with --yes") {
		t.Fatalf("without --yes: %v\n%s", err, out)
	}
	if out, err := rejoin(t, e, victim, "--yes"); err != nil {
		t.Fatalf("rejoin: %v\n%s", err, out)
	}
	if here, aside := dataFiles(t, e, victim, "log.*"); len(here) != 0 || len(aside) != len(logs) {
		t.Errorf("logs left: %v, set aside: %v", here, aside)
	}
	e.Restart(victim)
	e.WaitAll()
	own := client(t, e.Addr(victim))
	for i := range 50 {
		if _, _, err := own.Get(fmt.Sprintf("/n%d", i)); err != nil {
			t.Errorf("/n%d: %v", i, err)
		}
	}
	own.Close()
	if here, _ := dataFiles(t, e, victim, "zkctl.rejoin"); len(here) != 0 {
		t.Errorf("%v is still there", here)
	}
	// The server votes again: with one of the others down, the rest still
	// serves.
	e.Kill(e.WaitLeader())
	e.WaitLeader()
}

// TestRejoinHasNoVote deletes the history of one of the two servers that have a
// write, while the other one is down. The third server lacks the write, so it
// must not become leader with the vote of the server without history.
func TestRejoinHasNoVote(t *testing.T) {
	e := Start(t, Options{Servers: 3, Config: Steady(nil)})
	e.WaitAll()
	leader := e.WaitLeader()
	forgetful := e.Follower()
	behind := 6 - leader - forgetful
	e.Stop(behind)
	c := client(t, e.Addr(leader))
	create(t, c, "/acknowledged")
	c.Close()
	e.Kill(leader)
	e.Stop(forgetful)
	if out, err := rejoin(t, e, forgetful, "--yes"); err == nil || !strings.Contains(out, "0 lead and 0 follow, and 2 of 3 are needed") {
		t.Fatalf("without a leader: %v\n%s", err, out)
	}
	if out, err := rejoin(t, e, forgetful, "--yes", "--force"); err != nil {
		t.Fatalf("forced: %v\n%s", err, out)
	}
	e.Restart(behind)
	e.Restart(forgetful)
	for tick := time.NewTicker(TickTime / 4); ; <-tick.C {
		b, f := e.Status(behind), e.Status(forgetful)
		if b.State == fourletter.Serving || f.State == fourletter.Serving {
			t.Fatalf("served by %q and %q without the only server that has the write", b.Role, f.Role)
		}
		// Several rounds of notifications have passed, so both had the chance
		// to elect a leader.
		if strings.Count(e.Log(behind), "\n") > 0 && uptime(e, behind) > 15*TickTime && uptime(e, forgetful) > 15*TickTime {
			tick.Stop()
			break
		}
	}
	e.Restart(leader)
	e.WaitAll()
	own := client(t, e.Addr(forgetful))
	defer own.Close()
	if _, _, err := own.Get("/acknowledged"); err != nil {
		t.Errorf("the acknowledged write: %v", err)
	}
}

// uptime returns how long a server's process has been running, according to its
// pid file.
func uptime(e *Ensemble, sid int) time.Duration {
	st, err := os.Stat(filepath.Join("/proc", fmt.Sprint(e.PID(sid))))
	if err != nil {
		return 0
	}
	return time.Since(st.ModTime())
}
