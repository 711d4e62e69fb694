// Package logqueue writes a server's log in the background, so that a hung disk or a full pipe does
// not stop the server. Messages that do not fit in the queue are counted, and the log says so later.
package logqueue

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"sync"
	"time"
)

const (
	maxBytes  = 4 << 20         // of the messages that wait
	flushWait = 5 * time.Second // for output that accepts nothing
)

// A Queue holds messages until they are written. It is safe for concurrent use.
type Queue struct {
	out    io.Writer
	direct *slog.Logger // writes to out; only for the goroutine that writes

	mu      sync.Mutex
	waiting []message     // the first one is being written; a goroutine runs while there is any
	bytes   int           // of these
	began   time.Time     // when the write of the first one began
	written chan struct{} // is closed and replaced after each write
}

type message struct {
	text    []byte
	dropped int // how many messages directly after it did not fit
}

// New returns a logger that writes to out through a queue. Format must return a handler that writes
// each message in one call.
func New(out io.Writer, format func(io.Writer) slog.Handler) (*slog.Logger, *Queue) {
	q := &Queue{out: out, direct: slog.New(format(out)), written: make(chan struct{})}
	return slog.New(handler{format(writer(q.offer)), format(writer(q.keep))}), q
}

// offer queues a message, or counts it.
func (q *Queue) offer(text []byte) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.bytes >= maxBytes {
		q.waiting[len(q.waiting)-1].dropped++
		return
	}
	q.add(text)
}

// keep waits until it can queue a message. It leaves half of the queue to those that cannot wait.
func (q *Queue) keep(text []byte) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.bytes >= maxBytes/2 {
		q.awaitWrite(nil)
	}
	q.add(text)
}

// add queues a message; q.mu is locked.
func (q *Queue) add(text []byte) {
	q.waiting, q.bytes = append(q.waiting, message{text: bytes.Clone(text)}), q.bytes+len(text)
	if len(q.waiting) == 1 {
		q.began = time.Now()
		go q.writeAll()
	}
}

// awaitWrite unlocks q.mu until the end of a write, and reports whether that came before the limit.
func (q *Queue) awaitWrite(limit <-chan time.Time) bool {
	written := q.written
	q.mu.Unlock()
	defer q.mu.Lock()
	select {
	case <-written:
		return true
	case <-limit:
		return false
	}
}

func (q *Queue) writeAll() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.waiting) > 0 {
		m := q.waiting[0]
		q.waiting[0] = message{}
		q.mu.Unlock()
		if m.text != nil {
			_, _ = q.out.Write(m.text) // there is no place to report an error
		}
		if m.dropped > 0 {
			q.direct.Error("messages were dropped here, because the log did not accept them in time; check its disk, or the program that reads it", "dropped", m.dropped)
		}
		q.mu.Lock()
		if q.waiting[0].dropped == 0 { // otherwise more were dropped meanwhile
			q.waiting = q.waiting[1:]
		}
		close(q.written)
		q.bytes, q.began, q.written = q.bytes-len(m.text), time.Now(), make(chan struct{})
	}
}

// Flush waits until all messages are written. It returns false if one write has taken five seconds.
func (q *Queue) Flush() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.waiting) > 0 {
		if !q.awaitWrite(time.After(flushWait - time.Since(q.began))) {
			return false
		}
	}
	return true
}

type keepKey struct{}

// Keep returns a context whose messages are never dropped. Logging them may wait for the output.
func Keep(ctx context.Context) context.Context { return context.WithValue(ctx, keepKey{}, true) }

// handler has a second handler for the messages that wait, since a handler is locked while it writes.
type handler struct {
	slog.Handler
	keeping slog.Handler
}

func (h handler) Handle(ctx context.Context, r slog.Record) error {
	if ctx.Value(keepKey{}) != nil {
		return h.keeping.Handle(ctx, r)
	}
	return h.Handler.Handle(ctx, r)
}

func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.Handler.WithAttrs(attrs), h.keeping.WithAttrs(attrs)}
}

func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.keeping.WithGroup(name)}
}

type writer func([]byte)

func (w writer) Write(b []byte) (int, error) {
	w(b)
	return len(b), nil
}
