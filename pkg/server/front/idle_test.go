package front

import (
	"runtime"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

func liveBytes() int64 {
	runtime.GC()
	runtime.GC() // empties the pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// burst sends a request n times at once, and reads the answers.
func (c *client) burst(n int, op proto.Op, body []byte) {
	c.t.Helper()
	var stream []byte
	for range n {
		stream = append(stream, c.request(op, body)...)
	}
	c.raw(stream)
	for xid := c.xid - int32(n) + 1; xid <= c.xid; xid++ {
		if code, _ := c.reply(xid); code != proto.OK {
			c.t.Fatalf("request %d: %v", xid, code)
		}
	}
}

func setOfSize(size int) []byte {
	return proto.SetDataRequest{Path: "/", Data: make([]byte, size), Version: -1}.Append(nil)
}

func TestIdleConnectionsGiveMemoryBack(t *testing.T) {
	s, _ := start(t, nil)
	bursts := func(c *client) {
		c.burst(200, proto.OpExists, getData("/"))
		c.burst(1, proto.OpSetData, setOfSize(4000))
		c.burst(100, proto.OpSetData, setOfSize(500))
		c.burst(20, proto.OpSetData, setOfSize(0))
	}
	bursts(session(t, s, 60000)) // for the memory that all connections share
	clients := make([]*client, 200)
	for i := range clients {
		clients[i] = session(t, s, 60000)
	}
	before := liveBytes()
	for _, c := range clients {
		bursts(c)
	}
	eventually(t, "a connection keeps less than 2 KiB of its bursts", func() bool {
		return liveBytes()-before < int64(len(clients))*2<<10
	})
	for _, c := range clients {
		bursts(c)
	}
}

// The wait after which a connection counts as idle is a read that times out. TLS must survive that, and a
// silent client must still lose its connection.
func TestIdleAfterBurst(t *testing.T) {
	s, _, conf := secure(t, nil)
	c := dialTLS(t, s, conf).session(2000)
	for range 2 {
		c.burst(200, proto.OpSetData, setOfSize(500))
		request := c.request(proto.OpSetData, setOfSize(2000))
		for _, part := range [][]byte{request[:2], request[2:]} {
			c.raw(part)
			time.Sleep(200 * time.Millisecond) // the silence is the input
		}
		if code, _ := c.reply(c.xid); code != 0 {
			t.Fatalf("setData: %v", code)
		}
	}
	c.gone("a silent client")
}
