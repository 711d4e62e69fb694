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
	Timeout  time.Duration   // of the session
	Patience time.Duration   // limits the wait for the session, unless it is 0
	Dialer   zk.Dialer       // nil for TCP
	Hosts    zk.HostProvider // nil for the order of the library
	Logger   zk.Logger       // nil for none
}

// Start returns a client that connects in the background, and the events of its session. It is closed with the test.
func (c Client) Start(t testing.TB, servers ...string) (*zk.Conn, <-chan zk.Event) {
	t.Helper()
	if c.Dialer == nil {
		c.Dialer = net.DialTimeout
	}
	if c.Hosts == nil {
		c.Hosts = zk.NewDNSHostProvider()
	}
	if c.Logger == nil {
		c.Logger = Quiet()
	}
	conn, events, err := zk.Connect(servers, c.Timeout, zk.WithLogger(c.Logger), zk.WithDialer(c.Dialer), zk.WithHostProvider(c.Hosts))
	testutil.Must(t, err)
	t.Cleanup(conn.Close)
	return conn, events
}

// Dial is [Client.Start] for a caller that does not read the events.
func (c Client) Dial(t testing.TB, servers ...string) *zk.Conn {
	t.Helper()
	conn, events := c.Start(t, servers...)
	go func() {
		for range events { // or the client drops events that tests wait for
		}
	}()
	return conn
}

// Connect returns a client with a session. It is closed with the test.
func (c Client) Connect(t testing.TB, servers ...string) *zk.Conn {
	t.Helper()
	conn, events := c.Start(t, servers...)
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

// Create creates a znode that everybody may use. It must succeed.
func Create(t testing.TB, c *zk.Conn, path, data string, flags int32) {
	t.Helper()
	var value []byte
	if data != "" {
		value = []byte(data)
	}
	if _, err := c.Create(path, value, flags, zk.WorldACL(zk.PermAll)); err != nil {
		t.Fatalf("create %s: %v", path, err)
	}
}
