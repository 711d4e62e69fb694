package operations

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

const (
	sessionTimeout = 10 * time.Second
	root           = "/written"
	pause          = 10 * time.Millisecond // between writes
)

// connect creates a client on the controller for the servers of some hosts.
func (w *world) connect(t *testing.T, hosts []*testbed.Host) *zk.Conn {
	t.Helper()
	conn := harness.Connect(t, w.tb, w.log, hosts, sessionTimeout, time.Second)
	if w.login != "" {
		eventually(t, "a client's login", func() error { return conn.AddAuth("digest", []byte(w.login)) })
	}
	return conn
}

// A write is a znode whose creation was acknowledged.
type write struct {
	name   string
	server string
	at     time.Time
}

// writer is a client that creates one znode after the other.
type writer struct {
	pace sample.Pace
	conn *zk.Conn
	stop context.CancelFunc
	done chan struct{}

	mu      sync.Mutex
	acked   []write
	longest time.Duration // between two acknowledgements
}

// newWriter starts a client of all hosts, whether they have servers or not.
func (w *world) newWriter(t *testing.T) *writer {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	wr := &writer{conn: w.connect(t, w.servers()), stop: stop, done: make(chan struct{})}
	eventually(t, "a client's first write", func() error {
		_, err := wr.conn.Create(root, nil, 0, zk.WorldACL(zk.PermAll))
		if errors.Is(err, zk.ErrNodeExists) {
			return nil
		}
		return err
	})
	go wr.run(ctx)
	t.Cleanup(func() { wr.halt(); wr.conn.Close() })
	wr.progress(t)
	return wr
}

func (wr *writer) run(ctx context.Context) {
	defer close(wr.done)
	last := time.Now()
	for n := 0; ctx.Err() == nil; n++ {
		name := fmt.Sprintf("n%08d", n)
		_, err := wr.conn.Create(path.Join(root, name), nil, 0, zk.WorldACL(zk.PermAll))
		if err == nil {
			now := time.Now()
			wr.mu.Lock()
			wr.acked = append(wr.acked, write{name, wr.conn.Server(), now})
			wr.longest = max(wr.longest, now.Sub(last))
			wr.mu.Unlock()
			last = now
		}
		select {
		case <-ctx.Done():
		case <-wr.pace.Next(pause):
		}
	}
}

func (wr *writer) halt() {
	wr.stop()
	<-wr.done
}

func (wr *writer) count() int {
	wr.mu.Lock()
	defer wr.mu.Unlock()
	return len(wr.acked)
}

// progress waits until more writes are acknowledged.
func (wr *writer) progress(t *testing.T) {
	t.Helper()
	before := wr.count()
	eventually(t, "progress of the writing client", func() error {
		wr.pace.Hurry(time.Second)
		if n := wr.count(); n < before+20 {
			return fmt.Errorf("%d writes acknowledged before and %d now", before, n)
		}
		return nil
	})
}

// has asks each server for all writes that were acknowledged until now, except
// those from one number to another.
func (w *world) has(t *testing.T, wr *writer, hosts []*testbed.Host, except [2]int) {
	t.Helper()
	wr.mu.Lock()
	acked := slices.Clone(wr.acked)
	wr.mu.Unlock()
	for _, h := range hosts {
		have := w.children(t, h)
		lost := 0
		for i, ack := range acked {
			if have[ack.name] || except[0] <= i && i < except[1] {
				continue
			}
			if lost++; lost <= 3 {
				t.Errorf("%s: %s is lost, which %s acknowledged at %s", h.Name, ack.name, ack.server, ack.at.UTC().Format("15:04:05.000"))
			}
		}
		if lost > 0 {
			t.Errorf("%s: %d of %d acknowledged writes are lost", h.Name, lost, len(acked))
		}
	}
}

// children returns the written znodes that a server has, after a sync.
func (w *world) children(t *testing.T, h *testbed.Host) map[string]bool {
	t.Helper()
	conn := w.connect(t, []*testbed.Host{h})
	defer conn.Close()
	have := make(map[string]bool)
	eventually(t, "the znodes of "+h.Name, func() error {
		if _, err := conn.Sync(root); err != nil {
			return err
		}
		names, _, err := conn.Children(root)
		for _, name := range names {
			have[name] = true
		}
		return err
	})
	return have
}
