package vm

import (
	"errors"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	"github.com/zkctl/zkctl/test/sample"
)

const (
	sessionTimeout = 15 * time.Second
	year           = 365 * 24 * time.Hour

	// The logs are in the guest's memory. Each preallocates 64 MiB, and there is room for twice that.
	// At this pace, they grow by about 16 MB a minute.
	writePause = 50 * time.Millisecond
)

const ensembleOfThree = serve + `for id in 1 2 3; do
	mkdir /zk$id; echo $id >/zk$id/myid; touch /zk$id/initialize
	serve /zk$id clientPort=218$id tickTime=2000 initLimit=10 syncLimit=5 \
		server.1=127.0.0.1:2881:3881 server.2=127.0.0.1:2882:3882 server.3=127.0.0.1:2883:3883
done`

// TestClockSteps steps the clock of an ensemble, while a client of each server writes and another one only holds an ephemeral
// znode. All must keep their connections, and the leader its term. An abandoned session must still expire on time.
func TestClockSteps(t *testing.T) {
	sample.Long(t)
	g := newBareGuest(t, ensembleOfThree)
	g.powerOn(t)
	client := gozk.Client{Timeout: sessionTimeout}
	var idle []*zk.Conn
	var writers []*writer
	for i := range 3 {
		idle = append(idle, g.connect(t, client, 2181+i))
		gozk.Create(t, idle[i], fmt.Sprint("/idle", i), "", zk.FlagEphemeral)
	}
	for i := range 3 {
		writers = append(writers, startWriter(t, g.clientConfig(2181+i, sessionTimeout), fmt.Sprint("/w", i), writePause))
	}
	epoch := statOf(t, idle[0], "/idle0").Czxid >> 32

	for step, ahead := range []time.Duration{3 * time.Hour, -3 * time.Hour, 20 * year, -20 * year, 0} {
		before := []int{acked(writers[0]), acked(writers[1]), acked(writers[2])}
		abandoned := g.abandonSession(t, 2181+step%3, "/abandoned")
		date := time.Now().Add(ahead)
		fmt.Fprintf(g.keyboard, "date -s @%d && echo step $((%d))\n", date.Unix(), step)
		g.awaitLine(t, fmt.Sprint("step ", step))
		g.await(t, "the end of the abandoned session", func() bool {
			there, _, err := idle[step%3].Exists("/abandoned")
			testutil.Must(t, err)
			return !there || time.Since(abandoned) > 2*sessionTimeout
		})
		lasted := time.Since(abandoned)
		if lasted < sessionTimeout || lasted > 2*sessionTimeout {
			t.Fatalf("at %v, an abandoned session of %v lasted %v", date, sessionTimeout, lasted)
		}
		for i, conn := range idle {
			writers[i].wantNoFailure(t)
			if owner := statOf(t, conn, fmt.Sprint("/idle", i)).EphemeralOwner; owner != conn.SessionID() || acked(writers[i]) == before[i] {
				t.Errorf("at %v, server %d has lost a session, or takes no writes", date, i+1)
			}
			last := statOf(t, conn, writers[i].Root)
			if written := time.UnixMilli(last.Mtime); last.Mzxid>>32 != epoch || written.Sub(date).Abs() > 10*time.Minute {
				t.Errorf("the last write has the epoch %d and the time %v, want %d and about %v", last.Mzxid>>32, written, epoch, date)
			}
		}
		t.Logf("at %s, the abandoned session lasted %v", date.Format(time.DateTime), lasted.Round(time.Millisecond))
	}
	for i, w := range writers {
		w.Halt()
		t.Logf("server %d has acknowledged %d writes", i+1, acked(w))
	}
	for i := range 3 {
		if lost := g.lostOn(t, 2181+i, writers); lost != nil {
			t.Errorf("server %d: %v", i+1, lost)
		}
	}
}

func statOf(t *testing.T, conn *zk.Conn, path string) *zk.Stat {
	t.Helper()
	_, stat, err := conn.Get(path)
	if err != nil {
		t.Fatalf("get %s: %v", path, err)
	}
	return stat
}

// abandonSession creates an ephemeral znode with a client that then disappears. It returns a time before its last request.
func (g *guest) abandonSession(t *testing.T, port int, path string) time.Time {
	t.Helper()
	socket, err := g.dial("tcp", fmt.Sprint(guestAddr, ":", port), time.Minute)
	testutil.Must(t, err)
	used := false
	conn := g.connect(t, gozk.Client{Timeout: sessionTimeout, Dialer: func(string, string, time.Duration) (net.Conn, error) {
		if used {
			return nil, errors.New("the client is gone")
		}
		used = true
		return socket, nil
	}}, port)
	last := time.Now()
	gozk.Create(t, conn, path, "", zk.FlagEphemeral)
	testutil.Must(t, socket.Close())
	return last
}
