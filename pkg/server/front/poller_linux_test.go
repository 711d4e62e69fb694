package front

import (
	"bytes"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// lent returns the number of connections that pollers read, and whether any poller runs.
func (s *Server) lent() (n int, running bool) {
	for i := range s.pollers.all {
		p := &s.pollers.all[i]
		p.mu.Lock()
		n, running = n+len(p.loans), running || p.set != nil
		p.mu.Unlock()
	}
	return n, running
}

// A slowLog takes as long as a disk, so that several writes are under way.
type slowLog struct{ memory }

func (slowLog) Sync() error { time.Sleep(2 * time.Millisecond); return nil }

func setRoot(size int) []byte { return setData("/", make([]byte, size)) }

// succeeded reads the answer to the request that the client has sent before its last ago ones.
func (c *client) succeeded(ago int32) {
	c.t.Helper()
	if code, _ := c.reply(c.xid - ago); code != proto.OK {
		c.t.Fatalf("request %d: %v", c.xid-ago, code)
	}
}

// Whatever happens to connections while a poller reads them, they behave like others.
func TestPoller(t *testing.T) {
	for name, then := range map[string]func(*Server, *client){
		"a read": func(_ *Server, c *client) {
			c.raw(c.request(proto.OpGetData, getData("/")))
			c.succeeded(0)
		},
		"two writes at once": func(_ *Server, c *client) {
			c.raw(append(c.request(proto.OpSetData, setRoot(1)), c.request(proto.OpSetData, setRoot(2))...))
			c.succeeded(1)
			c.succeeded(0)
		},
		"a write in pieces": func(_ *Server, c *client) {
			for _, b := range c.request(proto.OpSetData, setRoot(1)) {
				c.raw([]byte{b})
			}
			c.succeeded(0)
		},
		"a large write": func(_ *Server, c *client) {
			c.raw(c.request(proto.OpSetData, setRoot(200_000)))
			c.succeeded(0)
		},
		"the end of the session": func(_ *Server, c *client) {
			c.raw(c.request(proto.OpCloseSession, nil))
			c.succeeded(0)
			c.gone("after the last answer")
		},
		"garbage":           func(_ *Server, c *client) { c.raw(bytes.Repeat([]byte{0xff}, 20)); c.gone("after the last answer") },
		"the client leaves": func(_ *Server, c *client) { _ = c.Close() },
		"the server closes": func(s *Server, c *client) { s.closeAll(); c.gone("after the last answer") },
		"silence":           func(*Server, *client) {},
	} {
		t.Run(name, func(t *testing.T) {
			s, _ := startWith(t, slowLog{}, nil)
			clients := make([]*client, 32)
			for i := range clients {
				clients[i] = session(t, s, 60_000)
			}
			eventually(t, "a poller reads the connections", func() bool {
				for _, c := range clients {
					c.raw(c.request(proto.OpSetData, setRoot(10)))
				}
				for _, c := range clients {
					c.succeeded(0)
				}
				n, _ := s.lent()
				return n >= len(clients)/2
			})
			for _, c := range clients {
				then(s, c)
			}
			eventually(t, "the pollers end", func() bool { _, running := s.lent(); return !running })
		})
	}
}
