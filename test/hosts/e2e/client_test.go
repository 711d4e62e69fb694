package e2e

import (
	"testing"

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

// verify waits until the ensemble is healthy, and checks that the servers on some hosts, or all, have the writes of a writer.
func (w *world) verify(t *testing.T, wr *hostclient.Writer, inv string, hosts ...*testbed.Host) {
	t.Helper()
	wr.Halt()
	w.Healthy(t, inv)
	w.Verify(t, wr, hosts...)
}
