package vm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/internal/hostclient"
)

// A writer creates znodes with values. After each, one multi empties the znode before it and sets the root, whose version so
// counts the empty znodes. Otherwise the values would fill the guest's memory.
type writer struct {
	*hostclient.Writer
	emptied atomic.Int32 // multis that were acknowledged
	refused atomic.Bool  // a multi has failed
}

// value returns the value of a znode: up to 512 KiB, and mostly small. Some are zeros, like the unused part of a log.
func value(path string) []byte {
	r := rand.New(rand.NewPCG(uint64(crc32.ChecksumIEEE([]byte(path))), 0))
	bits := r.IntN(14) // the log writes its zeros in advance only between small batches
	if r.IntN(10) == 0 {
		bits += 6
	}
	value := make([]byte, r.IntN(1<<bits))
	if r.IntN(4) > 0 {
		for i := range value {
			value[i] = byte(r.Uint32())
		}
	}
	return value
}

func (g *guest) clientConfig(port int, timeout time.Duration) client.Config {
	return client.Config{Servers: []string{fmt.Sprint(guestAddr, ":", port)}, Timeout: timeout, Dial: g.ctl.Dial}
}

// startWriter starts a writer that waits for pause after each znode.
func startWriter(t *testing.T, cfg client.Config, root string, pause time.Duration) *writer {
	w, previous := new(writer), ""
	w.Writer = hostclient.NewWriter(hostclient.Options{Client: cfg, Root: root, Pause: pause, Steady: true, Value: value,
		Then: func(ctx context.Context, c *client.Client, write hostclient.Write) (err error) {
			if previous != "" {
				if _, err = c.Multi(ctx, client.SetOp(previous, nil, 0), client.SetOp(root, nil, w.emptied.Load())); err == nil {
					w.emptied.Add(1)
				} else {
					w.refused.Store(true)
				}
			}
			previous = write.Path
			return err
		}})
	t.Cleanup(w.Leave)
	return w
}

// wantNoFailure ends the test if a request has failed, or the writer has lost its connection.
func (w *writer) wantNoFailure(t *testing.T) {
	t.Helper()
	if r := w.Report(); r.Unknown+r.Dropped+r.Expired > 0 || w.refused.Load() {
		t.Fatalf("a write to %s has failed: %+v", w.Client.Servers[0], r)
	}
}

// lost returns what a server lacks of the acknowledged writes, or nil. The values that it has must be right in any case.
func (w *writer) lost(t *testing.T, c *client.Client) error {
	t.Helper()
	lost := w.Check(t.Context(), c, w.Acked())
	if !errors.Is(lost, hostclient.ErrLost) {
		testutil.Must(t, lost)
	}
	have, err := hostclient.List(t.Context(), c, w.Root)
	if testutil.Must(t, err); len(have) == 0 {
		return lost
	}
	_, root, err := c.Get(t.Context(), w.Root)
	testutil.Must(t, err)
	if n := w.emptied.Load(); root.Version < n {
		lost = errors.Join(lost, fmt.Errorf("%s has the version %d after %d writes", w.Root, root.Version, n))
	}
	lastEmpty := ""
	for _, write := range w.Acked()[:root.Version] {
		delete(have, lastEmpty)
		lastEmpty = write.Path
	}
	for path := range have {
		want := value(path)
		if path == lastEmpty {
			want = nil
		}
		// The ephemeral znode of the writer may expire meanwhile.
		if got, _, err := c.Get(t.Context(), path); !errors.Is(err, client.ErrNoNode) && (err != nil || !bytes.Equal(got, want)) {
			t.Errorf("%s has %d bytes, but not the %d that were written (%v)", path, len(got), len(want), err)
		}
	}
	return lost
}

// lostOn asks the server at a port for the writes of some writers.
func (g *guest) lostOn(t *testing.T, port int, writers []*writer) (lost error) {
	t.Helper()
	g.connect(t, patient, port).Close() // it waits for the boot
	c := zkclient.Visit(t, g.clientConfig(port, patient.Timeout))
	defer c.Leave()
	for _, w := range writers {
		lost = errors.Join(lost, w.lost(t, c))
	}
	return lost
}

func acked(writers ...*writer) (n int) {
	for _, w := range writers {
		n += w.Report().Writes
	}
	return n
}
