package operators

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/pkg/client"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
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
	page   int  // counts the calls of reset
	closed bool // the ensemble is half replaced, so new writes are given up in advance
}

func newLedger() *ledger { return &ledger{owed: make(writes)} }

// begin is called before a write. The function that it returns records the acknowledgement.
func (l *ledger) begin() func(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	page := l.page
	return func(name string) {
		l.mu.Lock()
		defer l.mu.Unlock()
		if page == l.page && !l.closed {
			l.owed[name] = true
		}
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
	l.owed, l.closed = make(writes), closed
	maps.Copy(l.owed, owed)
	l.page++
}

// open makes new writes count again.
func (l *ledger) open() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		l.closed = false
		l.page++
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
	w *world
	c *cluster
	h *host

	busy    atomic.Bool
	givenUp atomic.Bool // a confirmed command has left this server behind with its data

	mu      sync.Mutex // held during a request
	session *client.Client
}

func (w *world) startWriters() {
	ctx, cancel := context.WithCancel(w.t.Context())
	var running sync.WaitGroup
	w.stopWriters = func() { cancel(); running.Wait() }
	w.t.Cleanup(w.stopWriters)
	for _, c := range w.clusters {
		for _, h := range w.hosts {
			wr := &writer{w: w, c: c, h: h}
			c.writers = append(c.writers, wr)
			running.Go(func() { wr.run(ctx) })
		}
	}
}

func (wr *writer) run(ctx context.Context) {
	defer wr.leave()
	tick := time.NewTicker(busyPause)
	defer tick.Stop()
	for last := time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if wr.counts() && (wr.busy.Load() || time.Since(last) > idlePause) {
			_, _ = wr.write(ctx, false) // servers may be down at any time
			last = time.Now()
		}
	}
}

// counts reports whether the host can have a server whose answers count for the ensemble.
func (wr *writer) counts() bool { return wr.h.On() && wr.w.isFor(wr.c, wr.h) && !wr.givenUp.Load() }

func (wr *writer) address() string {
	return net.JoinHostPort(wr.h.Addr.String(), strconv.Itoa(wr.c.port()))
}

// mode returns the role of the server, or "" if it does not serve.
func (wr *writer) mode(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, answerLimit)
	defer cancel()
	conn, err := wr.w.tb.Controller().Dial(ctx, "tcp", wr.address())
	if err != nil {
		return ""
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if _, err := io.WriteString(conn, "srvr"); err != nil {
		return ""
	}
	text, _ := io.ReadAll(conn) // a part of an answer has no mode
	answer, _ := fourletter.ParseSrvr(text)
	return answer.Mode
}

// write creates a znode. With list, it then returns the znodes that the server has. These must include every write that any
// server acknowledged before the call.
func (wr *writer) write(ctx context.Context, list bool) (has writes, err error) {
	wr.mu.Lock()
	defer wr.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, answerLimit)
	defer cancel()
	if err := wr.connect(ctx); err != nil {
		return nil, err
	}
	name := fmt.Sprintf("%s-%s-%09d", wr.c.label, wr.h.Name, wr.w.tools.written.Add(1))
	acknowledged := wr.c.ledger.begin()
	_, err = wr.session.Create(ctx, parent+"/"+name, nil)
	if errors.Is(err, client.ErrNoNode) {
		_, _ = wr.session.Create(ctx, parent, nil) // another writer may be faster
		_, err = wr.session.Create(ctx, parent+"/"+name, nil)
	}
	if err != nil {
		return nil, err
	}
	if wr.counts() {
		acknowledged(name)
	}
	if !list {
		return nil, nil
	}
	children, _, err := wr.session.Children(ctx, parent)
	has = make(writes, len(children))
	for _, name := range children {
		has[name] = true
	}
	return has, err
}

// connect opens a session unless there is one. A session ends with its connection, so that a server with older data cannot
// turn the writer away.
func (wr *writer) connect(ctx context.Context) (err error) {
	if wr.session != nil && wr.session.Err() == nil {
		return nil
	}
	if wr.mode(ctx) == "" {
		return errors.New("the server does not serve")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var dialed atomic.Bool
	var opened atomic.Pointer[client.Client]
	wr.session, err = client.Open(ctx, client.Config{
		Servers: []string{wr.address()},
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			if !dialed.Swap(true) {
				return wr.w.tb.Controller().Dial(ctx, network, address)
			}
			cancel()
			if session := opened.Load(); session != nil {
				go session.Leave() // it waits for this function
			}
			return nil, errors.New("the connection is lost")
		},
	})
	opened.Store(wr.session)
	return err
}

func (wr *writer) leave() {
	wr.mu.Lock()
	defer wr.mu.Unlock()
	if wr.session != nil {
		wr.session.Leave()
	}
}
