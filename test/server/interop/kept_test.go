package interop

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/sample"
)

var leaderMoves = flag.Int("interop.moves", 0, "move the leader this often in TestClientsStayConnected, with the default clientHoldTime")

// A steadyClient is a program with one session on each server. In each round, a
// session sets a watch, writes with the version that it has read, and waits for
// the event. It repeats no request. For each line of its input, the program
// prints the tally of each session.
type steadyClient struct {
	name string
	in   io.Writer
	out  *bufio.Reader
}

// A tally is what has happened to one session.
type tally struct {
	done, failed int  // rounds
	lost         int  // how often it lost its connection or its LeaderLatch
	leads        bool // it holds the LeaderLatch
}

func steadyJava(t *testing.T) []program {
	t.Helper()
	p := compile(t, "", curatorPath(t), "SteadyClient")
	return []program{{name: "Java", args: append(slices.Clip(p.args), "java")}, {name: "Curator", args: append(slices.Clip(p.args), "curator")}}
}

func startSteady(t *testing.T, p program, servers string) steadyClient {
	t.Helper()
	stderr, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	testutil.Must(t, err)
	defer func() { _ = stderr.Close() }()
	cmd := exec.CommandContext(t.Context(), p.args[0], append(p.args[1:], servers)...)
	cmd.Stderr = stderr
	in, out := testutil.StartPiped(t, cmd)
	t.Cleanup(func() {
		_ = cmd.Wait() // the end of the test has killed it
		if text, err := os.ReadFile(stderr.Name()); err == nil && t.Failed() {
			t.Logf("stderr of %s:\n%s", p.name, tail(string(text), 20))
		}
	})
	return steadyClient{p.name, in, bufio.NewReader(out)}
}

// A crowd is an ensemble with steady clients.
type crowd struct {
	t       *testing.T
	e       *ensemble.Ensemble
	clients []steadyClient
}

// A seat identifies a session of a crowd.
type seat struct {
	client string
	sid    int
}

func newCrowd(t *testing.T, e *ensemble.Ensemble, programs ...program) *crowd {
	t.Helper()
	c := &crowd{t: t, e: e}
	for _, p := range programs {
		c.clients = append(c.clients, startSteady(t, p, e.ConnectString()))
	}
	return c
}

func (c *crowd) tallies() map[seat]tally {
	c.t.Helper()
	all := make(map[seat]tally)
	for _, client := range c.clients {
		_, err := io.WriteString(client.in, "\n")
		for sid := 1; sid <= c.e.Len() && err == nil; sid++ {
			var n tally
			_, err = fmt.Fscanln(client.out, &n.done, &n.failed, &n.lost, &n.leads)
			all[seat{client.name, sid}] = n
		}
		if err != nil {
			c.t.Fatalf("%s does not report: %v", client.name, err)
		}
	}
	return all
}

// work waits until each session on these servers has begun and finished a round.
func (c *crowd) work(sids ...int) map[seat]tally {
	c.t.Helper()
	before := c.tallies()
	var now map[seat]tally
	ensemble.Eventually(c.t, fmt.Sprintf("the clients of the servers %v to work", sids), func() bool {
		now = c.tallies()
		for s, n := range now {
			if slices.Contains(sids, s.sid) && n.done < before[s].done+2 {
				return false
			}
		}
		return true
	})
	return now
}

// unnoticed makes a change, which the clients of these servers must not notice.
func (c *crowd) unnoticed(what string, change func(), sids ...int) {
	c.t.Helper()
	before := c.work(1, 2, 3)
	change()
	for s, n := range c.work(sids...) {
		if was := before[s]; slices.Contains(sids, s.sid) && (n.failed != was.failed || n.lost != was.lost || was.leads && !n.leads) {
			c.t.Errorf("%s: %s on server %d had %+v, and has %+v", what, s.client, s.sid, was, n)
		}
	}
	if c.t.Failed() {
		c.t.FailNow()
	}
}

// latchHolder returns the server of the one client that holds the LeaderLatch.
func (c *crowd) latchHolder() int {
	c.t.Helper()
	var sids []int
	ensemble.Eventually(c.t, "a client to hold the LeaderLatch", func() bool {
		for s, n := range c.tallies() {
			if n.leads {
				sids = append(sids, s.sid)
			}
		}
		return len(sids) > 0
	})
	if len(sids) > 1 {
		c.t.Fatalf("the clients of the servers %v hold the LeaderLatch", sids)
	}
	return sids[0]
}

// killLeader kills the leader. The clients of those of these servers that stay
// up must not notice it.
func (c *crowd) killLeader(sids ...int) (killed int) {
	c.t.Helper()
	killed = c.e.WaitLeader()
	sids = slices.DeleteFunc(sids, func(sid int) bool { return sid == killed })
	c.unnoticed(fmt.Sprintf("leader %d is killed", killed), func() { c.e.Kill(killed); c.e.WaitLeader(killed) }, sids...)
	return killed
}

// holding returns the options for three servers with the usual tickTime. An
// election may take longer than the default hold time if the machine is busy.
func holding(milliseconds string) ensemble.Options {
	o := options(3)
	delete(o.Config, "fastFailover")
	o.Config["tickTime"], o.Config["initLimit"], o.Config["syncLimit"] = "2000", "10", "5"
	if milliseconds != "" {
		o.Config["clientHoldTime"] = milliseconds
	}
	o.Patience = 5 * time.Second
	return o
}

const longHold = "15000"

// No client notices that the leader moves, and only its own clients notice that
// it is killed.
func TestClientsStayConnected(t *testing.T) {
	programs := append(steadyJava(t), kazoo(t, "steady"), compileC(t, "steady.c"))
	moves, hold := 6, longHold
	if *leaderMoves > 0 {
		moves, hold = *leaderMoves, ""
	}
	e := ensemble.Start(t, holding(hold))
	c := newCrowd(t, e, programs...)
	holder := c.latchHolder()
	for i := range moves {
		to := (e.WaitLeader()+i/3%2)%3 + 1 // three times in one direction, then in the other
		c.unnoticed(fmt.Sprintf("move %d, to server %d", i+1, to), func() { e.MoveLeader(to) }, 1, 2, 3)
	}
	if e.WaitLeader() == holder {
		e.MoveLeader(holder%3 + 1)
	}
	rounds := 0
	for s, n := range c.work(1, 2, 3) {
		if rounds += n.done; n.failed > 0 || n.lost > 0 {
			t.Errorf("%s on server %d has %+v", s.client, s.sid, n)
		}
	}
	t.Logf("%d rounds during %d moves", rounds, moves)
	c.killLeader(1, 2, 3)
	if now := c.latchHolder(); now != holder {
		t.Errorf("the LeaderLatch went from the client of server %d to that of server %d", holder, now)
	}
}

// With clientHoldTime=0, all clients lose their connections, as with Apache's
// servers.
func TestClientsAreDroppedWithoutHoldTime(t *testing.T) {
	p := compileC(t, "steady.c")
	e := ensemble.Start(t, holding("0"))
	c := newCrowd(t, e, p)
	before := c.work(1, 2, 3)
	e.MoveLeader(e.Follower())
	for s, n := range c.work(1, 2, 3) {
		if n.lost == before[s].lost {
			t.Errorf("the client of server %d has kept its connection", s.sid)
		}
	}
}

// Our servers keep their clients if a server of Apache follows, becomes the
// leader, or is killed as the leader.
func TestClientsStayConnectedBesideApache(t *testing.T) {
	sample.Omit(t)
	const java = 3 // it wins an election unless another server has more transactions
	programs := []program{kazoo(t, "steady"), compileC(t, "steady.c")}
	o := holding(longHold)
	o.Launch = launch(t, ours, ours, apache)
	e := withoutRelays(t, o)
	e.RestartAll()
	c := newCrowd(t, e, programs...)
	restart := func(sid int) { e.Restart(sid); e.WaitAll() }
	if e.WaitLeader() == java {
		restart(c.killLeader(1, 2))
	}
	c.unnoticed("a move", func() { e.MoveLeader(3 - e.WaitLeader()) }, 1, 2)
	for kills := 0; e.WaitLeader() != java; kills++ {
		if kills == 20 {
			t.Fatalf("Apache's server has won none of %d elections", kills)
		}
		restart(c.killLeader(1, 2))
	}
	c.killLeader(1, 2)
}
