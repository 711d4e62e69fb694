package vm

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
)

// A writer changes the value of its znode again and again. Each write also creates a child with its number, so that a later
// write cannot hide the loss of an earlier one.
type writer struct {
	id    int
	acked atomic.Int64 // writes so far
}

func (w *writer) path() string { return fmt.Sprint("/w", w.id) }

// value returns the value of a write: up to 512 KiB, and mostly small. Some are zeros, like the unused part of a log.
func (w *writer) value(n int64) []byte {
	r := rand.New(rand.NewPCG(uint64(w.id), uint64(n)))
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

// run writes until a write fails.
func (w *writer) run(conn *zk.Conn) error {
	for n := w.acked.Load(); ; n = w.acked.Add(1) {
		_, err := conn.Multi(&zk.CreateRequest{Path: fmt.Sprint(w.path(), "/", n), Acl: zk.WorldACL(zk.PermAll)},
			&zk.SetDataRequest{Path: w.path(), Data: w.value(n), Version: int32(n)})
		if err != nil {
			return err
		}
	}
}

// lost returns the number of acknowledged writes that a server lacks. It may have one more, whose answer did not arrive.
func (w *writer) lost(t *testing.T, conn *zk.Conn) (lost int64) {
	t.Helper()
	acked := w.acked.Load()
	_, err := conn.Sync(w.path())
	testutil.Must(t, err)
	names, _, err := conn.Children(w.path())
	if errors.Is(err, zk.ErrNoNode) {
		return acked
	}
	testutil.Must(t, err)
	lost = acked
	for _, name := range names {
		if n, err := strconv.ParseInt(name, 10, 64); err != nil || n > acked {
			t.Errorf("%s has the child %s after %d writes", w.path(), name, acked)
		} else if n < acked {
			lost--
		}
	}
	value, stat, err := conn.Get(w.path())
	testutil.Must(t, err)
	if n := int64(len(names)); int64(stat.Version) != n || n > 0 && !bytes.Equal(value, w.value(n-1)) {
		t.Errorf("%s has %d children, but not the value of that write (version %d, %d bytes)", w.path(), n, stat.Version, len(value))
	}
	w.acked.Store(int64(len(names)))
	return lost
}

// A load is a set of writers that share a client.
type load []*writer

func newLoad(t *testing.T, conn *zk.Conn, first, writers int) (l load) {
	t.Helper()
	for id := first; id < first+writers; id++ {
		w := &writer{id: id}
		gozk.Create(t, conn, w.path(), "", 0)
		l = append(l, w)
	}
	return l
}

// start starts the writers. stop closes their client. failed has the errors with which they end.
func (l load) start(conn *zk.Conn) (stop func(), failed <-chan error) {
	var wg sync.WaitGroup
	errs := make(chan error, len(l))
	for _, w := range l {
		wg.Go(func() { errs <- w.run(conn) })
	}
	return func() { conn.Close(); wg.Wait() }, errs
}

func (l load) acked() (n int64) {
	for _, w := range l {
		n += w.acked.Load()
	}
	return n
}

func (l load) lost(t *testing.T, conn *zk.Conn) (n int64) {
	t.Helper()
	for _, w := range l {
		n += w.lost(t, conn)
	}
	return n
}
