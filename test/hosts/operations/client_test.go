package operations

import (
	"slices"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/hostclient"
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

// newWriter starts a client of all hosts, whether they have servers or not.
func (w *world) newWriter(t *testing.T) *hostclient.Writer {
	t.Helper()
	return hostclient.StartWriter(t, w.connect(t, w.servers()), root, pause)
}

// has asks each server for all writes that were acknowledged until now, except
// those from one number to another.
func (w *world) has(t *testing.T, wr *hostclient.Writer, hosts []*testbed.Host, except [2]int) {
	t.Helper()
	acked := wr.Acked()
	if except[0] < except[1] {
		acked = slices.Delete(acked, except[0], except[1])
	}
	for _, h := range hosts {
		conn := w.connect(t, []*testbed.Host{h})
		hostclient.WantWrites(t, h.Name, hostclient.Children(t, conn, root), acked)
		conn.Close()
	}
}
