package audit

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/zkctl/zkctl/internal/logqueue"
)

// maxWaiting limits the size in bytes of the events that wait for a slow disk. Further
// events are lost, which is logged.
const maxWaiting = 64 << 20

// overhead is the approximate size in bytes of an event without its texts.
const overhead = 160

// kept is the context for the server's log, which must drop neither events nor the report of their loss.
var kept = logqueue.Keep(context.Background())

// A Log writes events in a goroutine of its own, so that Write never waits for the disk.
// Its methods are safe for concurrent use.
type Log struct {
	sink func([]stamped) error
	log  *slog.Logger
	done chan struct{}

	mu      sync.Mutex
	wake    sync.Cond
	waiting []stamped
	bytes   int
	lost    int
	closed  bool
}

// A stamped event has the time at which it happened.
type stamped struct {
	Event
	at time.Time
}

// ToWriter returns a Log that writes lines in the format of the audit log in Apache's
// logback.xml: time, level, name of the logger, event. Each call of w.Write has all lines
// that are ready.
func ToWriter(w io.Writer, log *slog.Logger) *Log {
	var buf []byte
	return start(log, func(events []stamped) error {
		buf = buf[:0]
		for _, e := range events {
			buf = e.at.AppendFormat(buf, "2006-01-02 15:04:05,000")
			buf = fmt.Appendf(buf, " %s audit.Slf4jAuditLogger: ", e.level())
			buf = append(e.Append(buf), '\n')
		}
		_, err := w.Write(buf)
		return err
	})
}

// ToLogger returns a Log that writes to the server's own log.
func ToLogger(log *slog.Logger) *Log {
	return start(log, func(events []stamped) error {
		for _, e := range events {
			var attrs []slog.Attr
			e.pairs(func(name, value string) { attrs = append(attrs, slog.String(name, value)) })
			log.LogAttrs(kept, e.level(), "audit", attrs...)
		}
		return nil
	})
}

func start(log *slog.Logger, sink func([]stamped) error) *Log {
	l := &Log{sink: sink, log: cmp.Or(log, slog.New(slog.DiscardHandler)), done: make(chan struct{})}
	l.wake.L = &l.mu
	go l.run()
	return l
}

// Write queues an event. A nil Log ignores it.
func (l *Log) Write(e Event) {
	if l == nil {
		return
	}
	size := overhead + len(e.User) + len(e.Znode) + len(e.ACL)
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.closed:
	case l.bytes+size > maxWaiting:
		l.lost++
	default:
		l.waiting, l.bytes = append(l.waiting, stamped{e, time.Now()}), l.bytes+size
		l.wake.Signal()
	}
}

// Close writes the queued events. Later events are ignored.
func (l *Log) Close() {
	if l == nil {
		return
	}
	l.mu.Lock()
	l.closed = true
	l.wake.Signal()
	l.mu.Unlock()
	<-l.done
}

func (l *Log) run() {
	defer close(l.done)
	var err error
	for {
		events, lost, more := l.take()
		if !more {
			return
		}
		previous := err
		if err = l.sink(events); err != nil && previous == nil {
			l.log.ErrorContext(kept, "cannot write the audit log: events are lost", "err", err)
		}
		if lost > 0 {
			l.log.ErrorContext(kept, "the audit log is too slow: events are lost", "events", lost)
		}
	}
}

// take waits for events and returns all of them; more is false at the end.
func (l *Log) take() (events []stamped, lost int, more bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.waiting) == 0 && !l.closed {
		l.wake.Wait()
	}
	events, lost = l.waiting, l.lost
	l.waiting, l.bytes, l.lost = nil, 0, 0
	return events, lost, len(events) > 0
}
