package front

import (
	"bytes"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// copiedAnswer returns a multiRead whose answer, of 500 KB, clients cannot share.
func copiedAnswer() []byte {
	return multiRead(proto.OpGetData, slices.Repeat([]string{"/small"}, 100)...)
}

// TestManySlowReaders: the server limits the output for all slow readers together. It
// closes those that make no progress, and serves the others.
func TestManySlowReaders(t *testing.T) {
	const clients, limit = 20, 4 << 20
	s, p := start(t, func(c *Config) { c.MaxQueued, c.stallLimit = limit, time.Second })
	other := session(t, s, 60000)
	data := bytes.Repeat([]byte("x"), 500<<10)
	other.raw(other.request(proto.OpCreate, proto.CreateRequest{Path: "/big", Data: data, ACL: proto.WorldAnyone()}.Append(nil, proto.OpCreate)))
	other.reply(1)
	other.create("/small", data[:5<<10])
	for range clients {
		c := session(t, s, 60000).narrow(s)
		_ = c.Conn.(*net.TCPConn).SetReadBuffer(4 << 10)
		var b []byte
		for range 60 { // 30 MB of answers
			b = append(b, c.request(proto.OpMultiRead, copiedAnswer())...)
		}
		c.raw(b)
	}
	guards := p.Stats().Guards
	eventually(t, "a slow reader was closed", func() bool { return guards.SlowReadersClosed.Load() > 0 })
	eventually(t, "the queued output is below the limit", func() bool { return s.outputBytes() <= limit })
	for range 10 {
		other.raw(other.request(proto.OpGetData, getData("/big")))
		if code, d := other.reply(other.xid); code != proto.OK || !bytes.Equal(d.Buffer(), data) {
			t.Errorf("the client that reads: %v", code)
		}
	}
}

// TestQueuedIsCounted: output counts until the client has read it.
func TestQueuedIsCounted(t *testing.T) {
	s, _ := start(t, nil)
	c := session(t, s, 60000)
	data := bytes.Repeat([]byte("x"), 500<<10)
	c.create("/small", data[:5<<10])
	for range 100 {
		c.raw(c.request(proto.OpMultiRead, copiedAnswer()))
	}
	c.raw(c.request(proto.OpCloseSession, nil))
	eventually(t, "something is queued", func() bool { return s.output.bytes.Load() > 0 })
	if n, err := io.Copy(io.Discard, c); err != nil || n < int64(100*len(data)) {
		t.Errorf("%d bytes received, %v", n, err)
	}
	eventually(t, "nothing is queued", func() bool { return s.output.bytes.Load() == 0 })
}
