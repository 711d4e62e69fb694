package findings

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/internal/hostclient"
	"github.com/zkctl/zkctl/test/sample"
)

// The load of TestHealthy. It leaves more than half of two cores idle.
const (
	sessions  = 90
	interval  = 500 * time.Millisecond // on average, between two requests of a session
	lookEvery = 30 * time.Second
)

// TestHealthy examines a healthy ensemble under load, which must have no finding. The findings about clients need up to 70 s,
// and those about the growth of subtrees need the ten minutes of a full run.
func TestHealthy(t *testing.T) {
	sample.Long(t)
	t.Parallel()
	duration := 90 * time.Second
	if sample.Full() {
		duration = 10 * time.Minute
	}
	w := &world{Fixture: fixture.Boot(t, kind{}.options()).WithOperator(t).Case(t)}
	args := []string{"init"} // it has the settings of a new user
	for _, h := range w.Servers {
		args = append(args, h.Addr.String())
	}
	w.Write(t, inv, w.OK(t, args...).Stdout)
	w.SetUp().OK(t, "install", "-i", inv, "--yes")
	w.settle(t, nil)

	ops := w.mixedLoad(t)
	looks := 0
	for end := time.Now().Add(duration); time.Now().Before(end); looks++ {
		time.Sleep(min(lookEvery, time.Until(end)))
		if d := w.Doctor(t, "-i", inv); d.Status != 0 || len(d.Findings)+len(d.Notes) > 0 {
			t.Fatalf("after %d examinations and %d requests: exit status %d\n%s%v", looks, ops.Load(), d.Status, d.Text(), d.Notes)
		}
	}
	t.Logf("%d examinations without a finding during %d requests", looks, ops.Load())
	if enough := int64(duration.Seconds()) * sessions / 4; ops.Load() < enough {
		t.Errorf("the clients made only %d requests, and should make %d", ops.Load(), enough)
	}
}

// mixedLoad starts sessions with an ephemeral znode each, which read, write, watch each other and create short-lived znodes
// until the test ends. It returns the number of their requests.
func (w *world) mixedLoad(t *testing.T) *atomic.Int64 {
	t.Helper()
	var ops atomic.Int64
	first, _ := w.Connect(t, w.Servers)
	hostclient.Create(t, first, "/load", nil)
	quit := make(chan struct{})
	var ended sync.WaitGroup
	t.Cleanup(func() { close(quit); ended.Wait() })
	for i := range sessions {
		conn, _ := w.Connect(t, w.Servers[i%len(w.Servers):][:1])
		own := fmt.Sprintf("/load/s%03d", i)
		eventually(t, own, func() error {
			_, err := conn.Create(own, make([]byte, 100), zk.FlagEphemeral, zk.WorldACL(zk.PermAll))
			return err
		})
		ended.Go(func() {
			for {
				select {
				case <-quit:
					return
				case <-time.After(rand.N(2 * interval)):
				}
				if request(conn, own, fmt.Sprintf("/load/s%03d", rand.N(sessions))) == nil {
					ops.Add(1)
				}
			}
		})
	}
	return &ops
}

// request makes one request of a mixed load: 60 % reads, half of them with a watch, and 40 % writes.
func request(conn *zk.Conn, own, other string) (err error) {
	switch n := rand.N(10); {
	case n < 3:
		_, _, err = conn.Get(other)
	case n < 6:
		_, _, _, err = conn.GetW(other)
	case n < 9:
		_, err = conn.Set(own, make([]byte, rand.N(2000)), -1)
	default:
		var path string
		if path, err = conn.Create("/load/q-", nil, zk.FlagSequence, zk.WorldACL(zk.PermAll)); err == nil {
			err = conn.Delete(path, -1)
		}
	}
	return err
}
