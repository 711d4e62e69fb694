// Package gozk connects tests with github.com/go-zookeeper/zk, a client that shares no code with the server.
package gozk

import (
	"io"
	"log"
	"net"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
)

// Quiet returns a logger that drops everything.
func Quiet() zk.Logger { return log.New(io.Discard, "", 0) }

// A Client says how to connect.
type Client struct {
	Timeout  time.Duration // of the session
	Patience time.Duration // limits the wait for the session, unless it is 0
	Dialer   zk.Dialer     // nil for TCP
}

// Connect returns a client with a session. It is closed with the test.
func (c Client) Connect(t testing.TB, servers ...string) *zk.Conn {
	t.Helper()
	if c.Dialer == nil {
		c.Dialer = net.DialTimeout
	}
	conn, events, err := zk.Connect(servers, c.Timeout, zk.WithLogger(Quiet()), zk.WithDialer(c.Dialer))
	testutil.Must(t, err)
	t.Cleanup(conn.Close)
	var late <-chan time.Time
	if c.Patience > 0 {
		late = time.After(c.Patience)
	}
	for {
		select {
		case e := <-events:
			if e.State == zk.StateHasSession {
				return conn
			}
		case <-late:
			t.Fatalf("no session with %s within %v", servers, c.Patience)
		}
	}
}
