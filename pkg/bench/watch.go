package bench

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// watching is the load Watch. The first connection writes to one znode after the other. The others watch all of them, and set
// a watch again after its event. The next write follows when all have done so.
type watching struct {
	b    *Bench
	l    *load
	keys int
	// interval is the time between two writes, or 0 if the next one follows when all watchers are ready.
	interval float64
	key      atomic.Int64 // the znode of the last write
	wrote    atomic.Int64 // when it was sent
	// waiting is how many watchers are not ready for the next write. ready gets a value when there is none left.
	waiting atomic.Int64
	ready   chan struct{}
	refused atomic.Bool // the last write has failed, or a watch was not set
	stopped atomic.Bool // no more watches are set
}

// watcher is what a connection knows about its watches. The connection's mutex guards it.
type watcher struct {
	state watcherState
	next  int   // the next znode without a watch
	again []int // znodes whose watches have to be set again
}

type watcherState uint8

const (
	unready  watcherState = iota // sets its watches
	ready                        // has all watches
	expected                     // has to get an event
)

// watch measures how long events take.
func (b *Bench) watch(ctx context.Context, spec Load) (*Result, error) {
	w := &watching{b: b, keys: spec.Watched, ready: make(chan struct{}, 1)}
	w.l = &load{send: w.send, late: true, event: w.event, done: w.done, gone: w.gone}
	w.waiting.Store(int64(len(b.conns) - 1))
	b.schedule(w.l, spec)
	w.interval, w.l.interval = w.l.interval, 0 // watches are set at once
	for _, c := range b.conns {
		c.mu.Lock()
		c.watches = watcher{}
		c.mu.Unlock()
		c.start(w.l, watchWindow)
	}
	if err := w.await(ctx, setWatches); err != nil {
		w.stopped.Store(true)
		b.drain()
		return nil, fmt.Errorf("set the watches: %w", err)
	}
	w.l.began = b.now()
	var writer sync.WaitGroup
	writer.Go(func() { w.write(ctx) })
	return b.observe(ctx, w.l, spec, 1, &writer)
}

// watchWindow is how many watches a connection sets at a time. setWatches limits the time until all are set.
const (
	watchWindow = 64
	setWatches  = 5 * time.Minute
)

// send sets a watch.
func (w *watching) send(c *conn, at int64) bool {
	s := &c.watches
	key := s.next
	switch {
	case c.id == 0 || w.stopped.Load():
		return false
	case len(s.again) > 0:
		key = s.again[len(s.again)-1]
		s.again = s.again[:len(s.again)-1]
	case s.next < w.keys:
		s.next++
	default:
		return false
	}
	start := c.begin(proto.OpGetData)
	c.out = jute.AppendBool(w.b.keyPath(c.out, key), true)
	c.end(start, request{at: at, kind: service})
	return true
}

// event records an event. The watch is set again by send.
func (w *watching) event(c *conn, now int64) {
	s := &c.watches
	s.again = append(s.again, int(w.key.Load()))
	before := s.state
	s.state = unready
	switch before {
	case expected:
		w.l.answered(c, request{at: w.wrote.Load(), kind: read}, now, proto.OK)
	case ready: // a write was repeated, and the first one had succeeded
		w.waiting.Add(1)
	}
}

// done notices that all watches are set, or that a write has failed.
func (w *watching) done(c *conn, r request, code proto.Code) {
	s := &c.watches
	switch {
	case r.kind != service:
	case c.id == 0:
		w.refused.Store(code != proto.OK)
		w.signal()
	case code == proto.OK && c.open == 0 && s.next == w.keys && len(s.again) == 0 && s.state == unready:
		s.state = ready
		if w.waiting.Add(-1) == 0 {
			w.signal()
		}
	case code != proto.OK && code != proto.ErrConnectionLoss: // no watch was set
		w.refused.Store(true)
		w.signal()
	}
}

// gone prepares a connection that was lost for the next one, which has no watches.
func (w *watching) gone(c *conn) {
	s := &c.watches
	if c.id == 0 {
		return
	}
	if s.state == expected && w.l.counts(request{at: w.wrote.Load(), kind: read}) {
		w.l.fail("connection lost", 1, c.server+": the connection ended before the event")
	}
	if s.state == ready {
		w.waiting.Add(1)
	}
	*s = watcher{again: s.again[:0]}
}

func (w *watching) signal() {
	select {
	case w.ready <- struct{}{}:
	default:
	}
}

var (
	errRefused = errors.New("a request has failed")
	errLate    = errors.New("not all clients have set their watches in time")
)

// await waits until all watchers are ready.
func (w *watching) await(ctx context.Context, patience time.Duration) error {
	limit := time.NewTimer(patience)
	defer limit.Stop()
	for w.waiting.Load() > 0 {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-limit.C:
			return errLate
		case <-w.ready:
			if w.refused.Swap(false) {
				return errRefused
			}
		}
	}
	return nil
}

// write writes to one znode after the other until the load ends.
func (w *watching) write(ctx context.Context) {
	for n := 0; ; n++ {
		at := w.b.now()
		if w.interval > 0 {
			at = w.b.due(ctx, w.l, w.l.began+int64(float64(n)*w.interval))
		}
		if at >= w.l.to.Load() || ctx.Err() != nil {
			return
		}
		w.expect()
		w.key.Store(int64(n % w.keys))
		w.wrote.Store(at)
		if !w.fire(ctx, n%w.keys, at) {
			return
		}
	}
}

// fire writes to a znode and waits until all watchers are ready again. It repeats a write that has failed.
func (w *watching) fire(ctx context.Context, key int, at int64) bool {
	for {
		if !w.b.conns[0].set(key, at) {
			w.refused.Store(true)
			w.signal()
		}
		switch err := w.await(ctx, w.b.cfg.Timeout); {
		case err == nil:
			return true
		case errors.Is(err, errLate):
			w.giveUp()
			return true
		case w.b.now() >= w.l.to.Load() || ctx.Err() != nil:
			return false
		}
		w.b.sleepUntil(ctx, w.b.now()+int64(10*time.Millisecond))
	}
}

// giveUp counts the events that did not come, and lets those watchers set all their watches again.
func (w *watching) giveUp() {
	for _, c := range w.b.conns[1:] {
		c.mu.Lock()
		if c.watches.state == expected {
			w.l.fail("no event", 1, fmt.Sprintf("%s: no event %v after the write", c.server, w.b.cfg.Timeout))
			c.watches = watcher{}
			c.fill(w.b.now())
			c.flush()
		}
		c.mu.Unlock()
	}
}

// expect changes the state of all watchers before a write.
func (w *watching) expect() {
	for _, c := range w.b.conns[1:] {
		c.mu.Lock()
		if c.watches.state == ready {
			c.watches.state = expected
			w.waiting.Add(1)
		}
		c.mu.Unlock()
	}
}

// set writes to a znode, and reports whether the connection is there.
func (c *conn) set(key int, at int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.nc == nil || c.open == len(c.ring) {
		return false
	}
	start := c.begin(proto.OpSetData)
	c.out = jute.AppendInt(c.value(c.b.keyPath(c.out, key)), -1)
	c.end(start, request{at: at, kind: service})
	c.flush()
	return true
}
