package interop

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/rawconn"
	"github.com/zkctl/zkctl/pkg/server/session"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/sample"
)

// writePause is the usual pause between two writes of a writer. It makes the amount
// of data depend less on the speed of the machine, and keeps it small enough to be
// read quickly at the end.
const writePause = 10 * time.Millisecond

// writers are clients that write all the time, as long as they can reach a
// server. They know exactly which data must exist: if a connection breaks
// during a write, they find out whether the write succeeded.
type writers struct {
	all   []*writer
	pause time.Duration
	pace  sample.Pace
	count atomic.Int64 // number of acknowledged writes
	rest  sync.RWMutex // read-locked during each write
	stop  chan struct{}
	gone  chan struct{} // closed when the test is over and its servers end
	done  sync.WaitGroup
}

// A writer is one client of [writers]. It has its own directory.
type writer struct {
	c       *goClient
	servers []string // its own one is the first
	wire    wire
	dir     string
	session int64
	want    map[string]string // data by path
	lost    int               // number of writes during which the connection broke
	moved   int               // number of multis that were answered with "session moved"
	fault   error             // the error that stopped it too early
	gone    chan struct{}     // see writers
}

// startWriters starts one writer per server.
func startWriters(t *testing.T, e *ensemble.Ensemble) *writers {
	t.Helper()
	return newWriters(t, e, 1, writePause)
}

// startLoad starts several writers per server, which never pause.
func startLoad(t *testing.T, e *ensemble.Ensemble, perServer int) *writers {
	t.Helper()
	ws := newWriters(t, e, perServer, 0)
	ws.pace.Hurry(time.Hour)
	return ws
}

func newWriters(t *testing.T, e *ensemble.Ensemble, perServer int, pause time.Duration) *writers {
	t.Helper()
	ws := &writers{pause: pause, stop: make(chan struct{}), gone: make(chan struct{})}
	t.Cleanup(func() { close(ws.gone) })
	for i := range perServer * e.Len() {
		w := newWriter(t, e, i)
		w.gone = ws.gone
		ws.all = append(ws.all, w)
		ws.done.Go(func() { ws.run(w) })
	}
	return ws
}

// newWriter connects writer number i, which counts from 0, and creates its directory.
func newWriter(t *testing.T, e *ensemble.Ensemble, i int) *writer {
	t.Helper()
	own := i % e.Len()
	w := &writer{servers: append(e.Addrs()[own:], e.Addrs()[:own]...), dir: fmt.Sprintf("/writer-%d", i+1), want: make(map[string]string)}
	w.c = dialWith(t, w.wire.dial, w.servers...)
	w.session = w.c.SessionID()
	w.c.create(w.dir, "", 0)
	w.c.create(w.dir+"/tally", "", 0)
	return w
}

func (ws *writers) run(w *writer) {
	for n := 0; w.fault == nil; n++ {
		select {
		case <-ws.stop:
			return
		case <-ws.gone:
			return
		case <-ws.pace.Next(ws.pause):
			ws.rest.RLock()
			w.fault = w.write(n)
			ws.rest.RUnlock()
			ws.count.Add(1)
		}
	}
}

// write performs write number n. Creates, ephemerals, sets, multis and deletes
// take turns.
func (w *writer) write(n int) error {
	path := func(n int) string { return fmt.Sprintf("%s/%d", w.dir, n) }
	create := zk.CreateRequest{Path: path(n), Data: []byte(path(n)), Acl: open}
	switch n % 5 {
	case 0, 1:
		flags := int32(n%5) * zk.FlagEphemeral
		w.want[path(n)] = path(n)
		return w.do("create", zk.ErrNodeExists, func() error {
			_, err := w.c.Create(create.Path, create.Data, flags, open)
			return err
		})
	case 2:
		w.want[path(n-2)] = "set"
		return w.do("set", nil, func() error {
			_, err := w.c.Set(path(n-2), []byte("set"), -1)
			return err
		})
	case 3:
		w.want[path(n)], w.want[w.dir+"/tally"] = path(n), fmt.Sprint(n)
		return w.do("multi", zk.ErrNodeExists, func() error {
			_, err := w.c.Multi(&create, &zk.SetDataRequest{Path: w.dir + "/tally", Data: fmt.Append(nil, n), Version: -1})
			return err
		})
	default:
		delete(w.want, path(n-1))
		return w.do("delete", zk.ErrNoNode, func() error { return w.c.Delete(path(n-1), -1) })
	}
}

// do repeats a write until it has certainly succeeded. If an attempt succeeded
// but its connection broke, the next attempt returns the error done.
func (w *writer) do(what string, done error, write func() error) error {
	for again := false; ; again = true {
		select {
		case <-w.gone:
			return errors.New("the test has ended")
		default:
		}
		err := write()
		var broken *net.OpError // if the connection ended while go-zk wrote to it
		switch {
		case err == nil, again && errors.Is(err, done):
			return nil
		case errors.Is(err, zk.ErrConnectionClosed), errors.Is(err, zk.ErrNoServer), errors.As(err, &broken):
			w.lost++
		case what == "multi" && errors.Is(err, zk.ErrSessionMoved): // see TestLateHandshake
			w.moved++
			w.wire.cut()
		default:
			return fmt.Errorf("%s in %s: %w", what, w.dir, err)
		}
	}
}

// wait waits until this many more writes have been acknowledged.
func (ws *writers) wait(t *testing.T, more int64) {
	t.Helper()
	goal := ws.count.Load() + more
	ensemble.Eventually(t, fmt.Sprint(more, " writes"), func() bool {
		ws.pace.Hurry(time.Second)
		return ws.count.Load() >= goal
	})
}

// hold prevents the writers from connecting, or allows it again.
func (ws *writers) hold(held bool) {
	for _, w := range ws.all {
		if held {
			w.c.selector.choose(nowhere)
		} else {
			w.c.selector.choose(w.servers...)
		}
	}
}

// leave breaks the connections to a server. A paused server would keep them
// open.
func (ws *writers) leave(address string) {
	for _, w := range ws.all {
		if w.c.Server() == address {
			w.wire.cut()
		}
	}
}

// home sends every writer back to its first server.
func (ws *writers) home() {
	for _, w := range ws.all {
		if w.c.Server() != w.servers[0] {
			w.c.selector.choose(w.servers...)
			w.wire.cut()
		}
	}
}

// end stops the writers and checks that they had no errors other than broken
// connections.
func (ws *writers) end(t *testing.T) {
	t.Helper()
	close(ws.stop)
	ws.done.Wait()
	for _, w := range ws.all {
		if w.fault != nil {
			t.Error(w.fault)
		}
		if w.c.SessionID() != w.session {
			t.Errorf("the session 0x%x of %s became 0x%x", w.session, w.dir, w.c.SessionID())
		}
		t.Logf("%s: %d znodes, %d times the connection broke, %d times the session had moved", w.dir, len(w.want), w.lost, w.moved)
	}
}

// check checks that a tree has exactly the data that the writers expect.
func (ws *writers) check(t *testing.T, tree map[string]znode) {
	t.Helper()
	for _, w := range ws.all {
		found := make(map[string]string)
		for path, z := range tree {
			if len(path) > len(w.dir) && path[:len(w.dir)+1] == w.dir+"/" {
				found[path] = z.data
			}
			if z.stat.EphemeralOwner != 0 && found[path] != "" && z.stat.EphemeralOwner != w.session {
				t.Errorf("%s belongs to 0x%x, not to the session 0x%x", path, z.stat.EphemeralOwner, w.session)
			}
		}
		if maps.Equal(found, w.want) {
			continue
		}
		for _, path := range slices.Sorted(maps.Keys(w.want)) {
			if data, ok := found[path]; !ok || data != w.want[path] {
				t.Errorf("%s is lost or old: %q (there: %t), acknowledged %q", path, data, ok, w.want[path])
			}
		}
		for path := range found {
			if _, ok := w.want[path]; !ok {
				t.Errorf("%s is there, and was never created or was deleted", path)
			}
		}
	}
}

// A handshake that a client has given up can reach the leader after its next one. The leader then refuses the client's
// writes, so its server has to close the connection. Apache's 3.4 does not do that for a multi (ZOOKEEPER-2886).
func TestLateHandshake(t *testing.T) {
	sample.Omit(t)
	k := newKinds(t, []kind{ours, apache34, apache})
	e := k.start(t)
	for i, want := range []int{0, 1} {
		w := newWriter(t, e, i)
		password := session.Password(w.session)
		late, err := greet(t, e.Addr(3), rawconn.Hello{Timeout: sessionTimeout, Session: w.session, Password: password[:]})
		if err != nil || late.session != w.session {
			t.Fatalf("the late handshake got the session 0x%x, want 0x%x; error: %v", late.session, w.session, err)
		}
		w.c.selector.choose(w.servers[0])
		const multi = 3
		testutil.Must(t, w.write(multi))
		if w.moved != want || w.c.SessionID() != w.session {
			t.Errorf("%s answered %d times that the session has moved, want %d; the session 0x%x is now 0x%x",
				k.of(i+1), w.moved, want, w.session, w.c.SessionID())
		}
		if tally, _ := w.c.get(w.dir + "/tally"); tally != fmt.Sprint(multi) {
			t.Errorf("%s: the tally is %q, want %d", k.of(i+1), tally, multi)
		}
	}
}
