package hostclient

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/test/sample"
)

// A Write is a znode whose creation was acknowledged.
type Write struct {
	Path, Server string
	At           time.Time
}

// A Writer is a client that creates one znode after the other, and records which of them were acknowledged.
type Writer struct {
	Conn *zk.Conn
	Root string

	// Read these after Halt.
	Unknown int           // writes without an answer
	Longest time.Duration // between two acknowledgements

	pace  sample.Pace
	stop  context.CancelFunc
	done  sync.WaitGroup
	mu    sync.Mutex
	acked []Write
}

// StartWriter returns after the first writes below root. Between two writes is at least pause.
func StartWriter(t *testing.T, conn *zk.Conn, root string, pause time.Duration) *Writer {
	t.Helper()
	Create(t, conn, root, nil)
	ctx, stop := context.WithCancel(t.Context())
	wr := &Writer{Conn: conn, Root: root, stop: stop}
	wr.done.Go(func() { wr.run(ctx, pause) })
	t.Cleanup(wr.Halt)
	wr.Progress(t)
	return wr
}

func (wr *Writer) run(ctx context.Context, pause time.Duration) {
	last := time.Now()
	for n := 0; ctx.Err() == nil; n++ {
		path := fmt.Sprintf("%s/n%08d", wr.Root, n)
		if _, err := wr.Conn.Create(path, []byte(path), 0, zk.WorldACL(zk.PermAll)); err != nil {
			wr.Unknown++
		} else {
			now := time.Now()
			wr.Longest, last = max(wr.Longest, now.Sub(last)), now
			wr.mu.Lock()
			wr.acked = append(wr.acked, Write{path, wr.Conn.Server(), now})
			wr.mu.Unlock()
		}
		select {
		case <-ctx.Done():
		case <-wr.pace.Next(pause):
		}
	}
}

// Halt ends the writes.
func (wr *Writer) Halt() {
	wr.stop()
	wr.done.Wait()
}

// Acked returns the writes that were acknowledged until now.
func (wr *Writer) Acked() []Write {
	wr.mu.Lock()
	defer wr.mu.Unlock()
	return slices.Clone(wr.acked)
}

// Progress waits until more writes are acknowledged.
func (wr *Writer) Progress(t *testing.T) {
	t.Helper()
	before := len(wr.Acked())
	eventually(t, "progress of the writing client", func() error {
		wr.pace.Hurry(time.Second)
		if n := len(wr.Acked()); n < before+20 {
			return fmt.Errorf("%d writes acknowledged before and %d now", before, n)
		}
		return nil
	})
}

// WantWrites checks that the [Children] of a host include some writes.
func WantWrites(t *testing.T, host string, have map[string]bool, acked []Write) {
	t.Helper()
	lost := slices.DeleteFunc(slices.Clone(acked), func(w Write) bool { return have[w.Path] })
	for _, w := range lost[:min(3, len(lost))] {
		t.Errorf("%s: %s is lost, which %s acknowledged at %s", host, w.Path, w.Server, w.At.UTC().Format("15:04:05.000"))
	}
	if len(lost) > 0 {
		t.Errorf("%s: %d of %d acknowledged writes are lost", host, len(lost), len(acked))
	}
}
