package front

import (
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// TestClosedConnectionMetrics ends connections in all ways that are counted.
func TestClosedConnectionMetrics(t *testing.T) {
	// No session expires, which could close a silent connection before its own deadline does.
	s, p := startWithTick(t, time.Hour, memory{}, func(c *Config) { c.MaxPerIP = 1 })
	g := p.Stats().Guards
	alone := func() {
		eventually(t, "all connections are closed", func() bool { s.mu.Lock(); defer s.mu.Unlock(); return len(s.conns) == 0 })
	}
	dial(t, secondPort(t, s, 50*time.Millisecond)).gone("nothing said")
	session(t, s, 100).gone("silence")
	alone()
	dropped := func(n int64) {
		eventually(t, "the closed connection is counted", func() bool { return g.ConnectionsDropped.Load() == n })
	}
	dial(t, s).Close()
	dropped(1)
	alone()
	c := session(t, s, 10000)
	dial(t, s).gone("the second of an address")
	c.Close()
	dropped(2)
	alone()
	c = session(t, s, 10000)
	c.raw(c.request(proto.OpCloseSession, nil))
	c.reply(1)
	c.gone("closeSession")
	alone()
	if r, d, e := g.ConnectionsRejected.Load(), g.ConnectionsDropped.Load(), g.ConnectionsExpired.Load(); r != 1 || d != 2 || e != 2 {
		t.Errorf("%d rejected, %d dropped, %d expired", r, d, e)
	}
}

// TestLimitsArePerPort: each port counts its own connections, as Apache's
// factories do.
func TestLimitsArePerPort(t *testing.T) {
	one, _ := start(t, func(c *Config) { c.MaxPerIP, c.MaxConns = 1, 1 })
	two := secondPort(t, one, patience)
	session(t, one, 10000)
	session(t, two, 10000)
	dial(t, two).gone("the second at one port")
}
