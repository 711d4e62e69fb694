package e2e

import (
	"errors"
	"testing"

	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/internal/hostclient"
	"github.com/zkctl/zkctl/test/testbed"
)

const sessionTimeout = fixture.SessionTimeout

// newLeader waits until the other hosts report a leader other than old.
func (w *world) newLeader(t *testing.T, inv string, old *testbed.Host) *testbed.Host {
	t.Helper()
	s := w.AwaitStatus(t, inv, "a leader besides "+old.Name, func(s fixture.Status) bool {
		return s.Leader != "" && s.Leader != old.Name && s.Verdict != "not_serving"
	})
	return w.Named(t, s.Leader)
}

// keep returns a writer that has written through some servers, and has ended.
func (w *world) keep(t *testing.T, hosts []*testbed.Host) *hostclient.Writer {
	t.Helper()
	wr := w.StartWriter(t, hosts...)
	wr.Close()
	return wr
}

// create creates a znode through some servers.
func (w *world) create(t *testing.T, hosts []*testbed.Host, path string) {
	t.Helper()
	conn, _ := w.Connect(t, hosts)
	defer conn.Close()
	hostclient.Create(t, conn, path, nil)
}

// hasNot checks that none of some servers has a znode.
func (w *world) hasNot(t *testing.T, hosts []*testbed.Host, path string) {
	t.Helper()
	for _, h := range hosts {
		c := w.Session(t, h)
		if _, err := c.Stat(t.Context(), path); !errors.Is(err, client.ErrNoNode) {
			t.Errorf("%s may have %s: %v", h.Name, path, err)
		}
		must(t, c.Close())
	}
}

// verify waits until the ensemble is healthy, and checks that the servers on some hosts, or all, have the writes of a writer.
func (w *world) verify(t *testing.T, wr *hostclient.Writer, inv string, hosts ...*testbed.Host) {
	t.Helper()
	wr.Halt()
	w.Healthy(t, inv)
	w.Verify(t, wr, hosts...)
}
