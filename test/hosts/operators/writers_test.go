package operators

import (
	"context"
	"errors"
	"maps"
	"net"
	"path"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/internal/hostclient"
)

const (
	parent      = "/written"
	busyPause   = 250 * time.Millisecond // between the writes through one server, while a command changes its ensemble
	idlePause   = 2 * time.Second
	answerLimit = 4 * time.Second
)

// writes is a set of znodes below parent.
type writes map[string]bool

// A ledger has the acknowledged writes that an ensemble must have. It is safe for concurrent use.
type ledger struct {
	mu     sync.Mutex
	owed   writes
	since  time.Time // writes that began earlier do not count
	closed bool      // the ensemble is half replaced, so new writes are given up in advance
}

func newLedger() *ledger { return &ledger{owed: make(writes)} }

// record notes that a write was acknowledged.
func (l *ledger) record(name string, began time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if began.After(l.since) && !l.closed {
		l.owed[name] = true
	}
}

func (l *ledger) now() writes {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.owed)
}

// reset replaces the writes that the ensemble must have. Writes that are under way do not count.
func (l *ledger) reset(owed writes, closed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.owed, l.closed, l.since = make(writes), closed, time.Now()
	maps.Copy(l.owed, owed)
}

// open makes new writes count again.
func (l *ledger) open() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		l.closed, l.since = false, time.Now()
	}
}

// common returns the writes that are in both sets.
func (a writes) common(b writes) writes {
	both := maps.Clone(a)
	maps.DeleteFunc(both, func(name string, _ bool) bool { return !b[name] })
	return both
}

// A writer writes through the port of one ensemble on one host, whether or not that host is a member. So it also finds
// servers that should not serve.
type writer struct {
	w    *world
	c    *cluster
	h    *host
	loop atomic.Pointer[hostclient.Writer]

	busy    atomic.Bool
	asked   atomic.Bool // a check waits for its writes
	givenUp atomic.Bool // a confirmed command has left this server behind with its data
}

var errNotCounted = errors.New("the server does not count for the ensemble")

func (w *world) startWriters() {
	for _, c := range w.clusters {
		for _, h := range w.hosts {
			wr := &writer{w: w, c: c, h: h}
			c.writers = append(c.writers, wr)
			wr.loop.Store(hostclient.NewWriter(hostclient.Options{
				Client: client.Config{Servers: []string{wr.address()}, Dial: wr.dial(w.fixture.ClientConfig().Dial)},
				Root:   parent, Pause: 10 * time.Millisecond, Steady: true, Value: func(string) []byte { return nil }, Then: wr.acknowledged,
			}))
			w.t.Cleanup(wr.loop.Load().Leave)
		}
	}
}

type dialer = func(ctx context.Context, network, address string) (net.Conn, error)

// dial connects only for a new session. A session ends with its connection, so that a server with older data cannot turn the
// writer away.
func (wr *writer) dial(connect dialer) dialer {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if loop := wr.loop.Load(); loop != nil && loop.Session() != nil && loop.Session().Err() == nil {
			go loop.Session().Leave() // it waits for this function
			return nil, errors.New("the connection is lost")
		}
		if !wr.counts() {
			return nil, errNotCounted
		}
		return connect(ctx, network, address)
	}
}

// acknowledged enters a write into the ledger, and waits until the next one is due.
func (wr *writer) acknowledged(ctx context.Context, c *client.Client, write hostclient.Write) error {
	if wr.counts() {
		wr.c.ledger.record(path.Base(write.Path), write.Began)
	}
	for ctx.Err() == nil && c.Err() == nil {
		if time.Sleep(20 * time.Millisecond); !wr.counts() {
			return errNotCounted
		}
		if rested := time.Since(write.At); wr.asked.Load() || rested > idlePause || wr.busy.Load() && rested > busyPause {
			break
		}
	}
	return nil
}

// counts reports whether the host can have a server whose answers count for the ensemble.
func (wr *writer) counts() bool { return wr.h.On() && wr.w.isFor(wr.c, wr.h) && !wr.givenUp.Load() }

func (wr *writer) address() string {
	return net.JoinHostPort(wr.h.Addr.String(), strconv.Itoa(wr.c.port()))
}

// A role is what a server says about itself. It is empty if the server does not serve.
type role struct {
	mode  string
	epoch uint32
}

func (wr *writer) role(ctx context.Context) role {
	answer, _ := hostclient.Srvr(ctx, wr.w.fixture.Controller(), wr.address(), answerLimit) // no answer has no mode
	return role{answer.Mode, answer.Zxid.Epoch()}
}

// list waits for a new write, and returns the znodes that the server then has, or nil if it acknowledges none. They must
// include every write that any server acknowledged before the call.
func (wr *writer) list(ctx context.Context) writes {
	ctx, cancel := context.WithTimeout(ctx, 2*answerLimit)
	defer cancel()
	wr.asked.Store(true)
	defer wr.asked.Store(false)
	for loop := wr.loop.Load(); loop.Await(ctx, 2) == nil; { // the first one may have begun before the call
		if children, _, err := loop.Session().Children(ctx, parent); err == nil {
			has := make(writes, len(children))
			for _, name := range children {
				has[name] = true
			}
			return has
		}
	}
	return nil
}
