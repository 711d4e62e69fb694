package front

import (
	"net"
	"net/netip"
	"testing"
)

// TestCloseAfterEnd closes a connection again after its goroutine has ended, as when
// the end of its session is applied later. No writer may be started, as Serve may have
// returned.
func TestCloseAfterEnd(t *testing.T) {
	s, _ := start(t, nil)
	near, far := net.Pipe()
	defer func() { _, _ = near.Close(), far.Close() }()
	c := newConn(s, near, netip.MustParseAddr("127.0.0.1"))
	c.waitWritten()
	c.Frame(func(b []byte) []byte { return append(b, "late"...) })
	c.Close()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.writing || c.queued.size() > 0 {
		t.Errorf("a writer was started: %t, %d bytes are queued", c.writing, c.queued.size())
	}
}
