package front

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// large is the size of answers that do not fit into the socket buffers of a narrow connection.
const large = 512 << 10

// narrow makes the server's buffer for the connection small.
func (c *client) narrow(s *Server) *client {
	s.mu.Lock()
	defer s.mu.Unlock()
	for x := range s.conns {
		if x.raw.RemoteAddr().String() == c.LocalAddr().String() {
			_ = x.raw.(*net.TCPConn).SetWriteBuffer(64 << 10)
		}
	}
	return c
}

func (c *client) must(op proto.Op, body []byte) *jute.Decoder {
	c.t.Helper()
	c.raw(c.request(op, body))
	code, d := c.reply(c.xid)
	if code != proto.OK {
		c.t.Fatalf("%v: %v", op, code)
	}
	return d
}

func (c *client) create(path string, data []byte) {
	c.t.Helper()
	c.must(proto.OpCreate, proto.CreateRequest{Path: path, Data: data, ACL: proto.WorldAnyone()}.Append(nil, proto.OpCreate))
}

func setData(path string, data []byte) []byte {
	return proto.SetDataRequest{Path: path, Data: data, Version: -1}.Append(nil)
}

func filled(n, size int) []byte { return bytes.Repeat([]byte{byte(n)}, size) }

func childName(n int) string { return fmt.Sprintf("%04d", n) + strings.Repeat("n", large/16) }

func multiRead(op proto.Op, paths ...string) []byte {
	var ops []proto.MultiOp
	for _, path := range paths {
		ops = append(ops, proto.MultiOp{Op: op, Body: &proto.PathWatch{Path: path}})
	}
	return proto.AppendMulti(nil, ops)
}

// A herd is a request that many clients send before any of them reads.
type herd struct {
	name   string
	op     proto.Op
	body   func(n int) []byte
	change func(admin *client, n int) // after the request of client n; may be nil
	waits  bool                       // the answers need more memory than there is
}

func herds() []herd {
	path := func(path string) func(int) []byte { return func(int) []byte { return getData(path) } }
	return []herd{
		{name: "one list", op: proto.OpGetChildren2, body: path("/list")},
		{name: "one value", op: proto.OpGetData, body: path("/v0")},
		{name: "different values", op: proto.OpGetData, body: func(n int) []byte { return getData(fmt.Sprint("/v", n)) }},
		{name: "multi with large values", op: proto.OpMultiRead, body: func(int) []byte { return multiRead(proto.OpGetData, "/v0", "/small", "/none", "/v1") }},
		{name: "multi with lists", op: proto.OpMultiRead, body: func(int) []byte { return multiRead(proto.OpGetChildren, "/list", "/", "/list") }},
		{name: "multi with small values", op: proto.OpMultiRead, waits: true, body: func(int) []byte {
			return multiRead(proto.OpGetData, strings.Fields(strings.Repeat("/small ", large/4096))...)
		}},
		{name: "a changing value", op: proto.OpGetData, body: path("/v0"), waits: true, change: func(admin *client, n int) {
			admin.must(proto.OpSetData, setData("/v0", filled(0, large)))
		}},
		{name: "a changing list", op: proto.OpGetChildren, body: path("/list"), waits: true, change: func(admin *client, n int) {
			admin.create("/list/x", nil)
			admin.must(proto.OpDelete, jute.AppendInt(jute.AppendString(nil, "/list/x"), -1))
		}},
	}
}

// TestHerd: many clients ask for more than the limit. All get the right answers, in order.
func TestHerd(t *testing.T) {
	const clients, limit = 12, 4 * large
	s, p, conf := secure(t, func(c *Config) { c.MaxQueued, c.TLS.Unify, c.stallLimit = limit, true, patience })
	admin := session(t, s, 60000)
	admin.create("/list", nil)
	admin.create("/small", filled(1, 4096))
	for n := range 16 {
		admin.create("/list/"+childName(n), nil)
		admin.create(fmt.Sprint("/v", n), filled(n, large))
	}
	for _, h := range herds() {
		var all []*client
		var want [][]byte
		for n := range clients {
			want = append(want, admin.must(h.op, h.body(n)).Rest())
			if n%4 == 0 {
				all = append(all, dialTLS(t, s, conf).session(60000).narrow(s))
			} else {
				all = append(all, session(t, s, 60000).narrow(s))
			}
		}
		for n, c := range all {
			before := p.Stats().Sent.Load() + s.output.nwaiting.Load()
			c.raw(append(c.request(h.op, h.body(n)), c.request(proto.OpExists, getData("/"))...))
			eventually(t, "the request is answered or waits", func() bool { return p.Stats().Sent.Load()+s.output.nwaiting.Load() > before })
			if h.change != nil {
				h.change(admin, n)
			}
		}
		if got, waiting := s.outputBytes(), s.output.nwaiting.Load(); got > limit+2*large || h.waits != (waiting > 0 || got > limit/4) {
			t.Errorf("%s: the output has %d bytes, and %d answers wait", h.name, got, waiting)
		}
		admin.must(proto.OpGetData, getData("/small")) // small answers never wait
		var readers sync.WaitGroup
		for n, c := range all {
			readers.Go(func() {
				_, d := c.reply(1)
				got, same := d.Rest(), len(want[n])
				if h.change != nil && h.op == proto.OpGetData {
					same -= proto.StatSize
				}
				if len(got) != len(want[n]) || !bytes.Equal(got[:same], want[n][:same]) {
					t.Errorf("%s: client %d got a wrong answer of %d bytes", h.name, n, len(got))
				}
				_, _ = c.reply(2)
				_ = c.Close()
			})
		}
		readers.Wait()
		eventually(t, "no memory is counted", func() bool { return s.outputBytes() == 0 })
	}
	if n := p.Stats().Guards.SlowReadersClosed.Load(); n > 0 || p.Stats().Outstanding() != 0 {
		t.Errorf("%d connections were closed, %d requests are outstanding", n, p.Stats().Outstanding())
	}
}

// TestAnswerAboveLimit: one answer may exceed the limit, and what follows it keeps its order.
func TestAnswerAboveLimit(t *testing.T) {
	s, p := start(t, func(c *Config) { c.MaxQueued = large / 8 })
	admin, c := session(t, s, 60000), session(t, s, 60000).narrow(s)
	admin.create("/list", nil)
	for n := range 32 {
		admin.create("/list/"+childName(n), nil)
	}
	c.raw(c.request(proto.OpGetChildren, proto.PathWatch{Path: "/list", Watch: true}.Append(nil)))
	eventually(t, "the list is being sent", func() bool { return len(holdersOf(s, func(c *conn) bool { return c.sending.shared > 0 })) > 0 })
	admin.create("/list/new", nil)
	if got := p.OutdatedBytes(); got < 2*large {
		t.Errorf("%d bytes are counted for the old list", got)
	}
	c.raw(c.request(proto.OpGetChildren, getData("/list")))
	_, d := c.reply(1)
	if names := d.Strings(); len(names) != 32 || names[31] != childName(31) {
		t.Errorf("%d names", len(names))
	}
	_, _ = c.reply(proto.XidEvent)
	if _, d := c.reply(2); len(d.Strings()) != 33 {
		t.Error("the second list lacks the new child")
	}
}

func holdersOf(s *Server, which func(*conn) bool) (list []*conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		c.mu.Lock()
		if which(c) {
			list = append(list, c)
		}
		c.mu.Unlock()
	}
	return list
}

// TestReadBeforeOwnWrite: a read is not delayed beyond a later write of its session.
func TestReadBeforeOwnWrite(t *testing.T) {
	s, p := start(t, func(c *Config) { c.MaxQueued = 3 * large })
	c, stuck := session(t, s, 60000), session(t, s, 60000).narrow(s)
	c.create("/a", filled(1, large))
	stuck.raw(stuck.request(proto.OpGetData, getData("/a")))
	eventually(t, "the value is being sent", func() bool { return len(holdersOf(s, func(c *conn) bool { return c.sending.shared > 0 })) > 0 })
	c.must(proto.OpSetData, setData("/a", filled(2, large)))
	if p.OutdatedBytes() != large {
		t.Fatalf("%d bytes are outdated", p.OutdatedBytes())
	}
	b := c.request(proto.OpSetData, setData("/", nil))
	b = append(b, c.request(proto.OpGetData, getData("/a"))...)
	c.raw(append(b, c.request(proto.OpSetData, setData("/a", nil))...))
	_, _ = c.reply(3)
	if _, d := c.reply(4); len(d.Buffer()) != large {
		t.Error("the read has seen the write after it")
	}
	_, _ = c.reply(5)
}

// TestSlowClientKeepsSession: the server reads no requests while an answer is being sent. The
// session lasts nevertheless if the client reads or sends pings, and expires otherwise.
func TestSlowClientKeepsSession(t *testing.T) {
	const timeout = 2 * time.Second
	s, _, conf := secure(t, func(c *Config) { c.TLS.Unify = true })
	admin := session(t, s, 60000)
	admin.create("/a", filled(1, large))
	connect := func(path string, c *client) *client {
		c.session(int32(timeout.Milliseconds())).narrow(s)
		c.must(proto.OpCreate, proto.CreateRequest{Path: path, ACL: proto.WorldAnyone(), Flags: 1}.Append(nil, proto.OpCreate))
		c.raw(c.request(proto.OpMultiRead, multiRead(proto.OpGetData, strings.Fields(strings.Repeat("/a ", 30))...)))
		return c
	}
	readers := []*client{connect("/reads", dial(t, s)), connect("/reads-tls", dialTLS(t, s, conf))}
	pings := connect("/pings", dial(t, s))
	connect("/dead", dial(t, s))
	exists := func(path string) bool {
		admin.raw(admin.request(proto.OpExists, getData(path)))
		code, _ := admin.reply(admin.xid)
		return code == proto.OK
	}
	tick := time.NewTicker(timeout / 20)
	defer tick.Stop()
	for left := 10; left > 0; <-tick.C { // until a while after the end of the session that began last
		for _, c := range readers {
			if _, err := io.CopyN(io.Discard, c, 128<<10); err != nil {
				t.Fatal(err)
			}
		}
		pings.raw(pings.request(proto.OpPing, nil))
		if !exists("/dead") {
			left--
		}
	}
	for _, path := range []string{"/reads", "/reads-tls", "/pings"} {
		if !exists(path) {
			t.Errorf("the session of %s has expired", path)
		}
	}
}

// TestEventsThatAreNotRead: events cannot wait, so they end the connection at the limit.
func TestEventsThatAreNotRead(t *testing.T) {
	s, p := start(t, func(c *Config) { c.MaxQueued = large })
	admin, c := session(t, s, 60000), session(t, s, 60000).narrow(s)
	path := "/" + childName(0)
	admin.create(path, nil)
	c.must(proto.OpAddWatch, jute.AppendInt(jute.AppendString(nil, path), 0))
	eventually(t, "the watcher is closed", func() bool {
		admin.must(proto.OpSetData, setData(path, nil))
		return p.Stats().Guards.SlowReadersClosed.Load() == 1
	})
	eventually(t, "no memory is counted", func() bool { return s.outputBytes() == 0 && s.output.excess.Load() == 0 })
}

// TestWriteAfterUnreadAnswer: a connection that waits for its client does not keep a write, which
// those of all other clients would have to wait for.
func TestWriteAfterUnreadAnswer(t *testing.T) {
	s, _, conf := secure(t, func(c *Config) { c.TLS.Unify = true })
	other := session(t, s, 60000)
	other.create("/a", filled(1, large))
	for n, stuck := range []*client{session(t, s, 60000), dialTLS(t, s, conf).session(60000)} {
		path := fmt.Sprint("/after", n)
		create := proto.CreateRequest{Path: path, ACL: proto.WorldAnyone()}.Append(nil, proto.OpCreate)
		stuck.narrow(s).raw(append(stuck.request(proto.OpGetData, getData("/a")), stuck.request(proto.OpCreate, create)...))
		eventually(t, "the write is applied", func() bool {
			other.raw(other.request(proto.OpExists, getData(path)))
			code, _ := other.reply(other.xid)
			return code == proto.OK
		})
		other.must(proto.OpSetData, setData("/", nil))
	}
}
