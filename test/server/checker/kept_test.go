package checker

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil/rawconn"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// sharedPath is written and watched by all streams.
const sharedPath = "/shared"

// A stream is one connection with a session of its own, which sends requests
// without waiting. It does not use a library, because libraries hide a new
// connection, and the events that were missed before it.
type stream struct {
	conn net.Conn
	in   *bufio.Reader
	xid  int32
	own  string // a znode that only this stream writes
	view view

	timeout time.Duration // of its session; 0 means twice sessionTimeout
}

func (s *stream) patience() time.Duration { return cmp.Or(s.timeout, 2*sessionTimeout) }

// A view is what a stream was told. Its methods return an error if the next
// frame does not fit.
type view struct {
	xid     int32 // of the last answer
	zxid    int64 // of the last answer
	event   int64 // zxid of the last event
	version int32 // of the stream's own znode
	shared  int32 // version of sharedPath, as the events tell
	known   bool  // sharedPath was read
	kept    int   // how often the epoch has changed
}

// errWrong marks a frame that no correct server sends.
var errWrong = errors.New("wrong")

func (v *view) notified(zxid int64) error {
	if zxid <= max(v.event, v.zxid) {
		return fmt.Errorf("%w: an event of %#x after one of %#x and an answer at %#x", errWrong, zxid, v.event, v.zxid)
	}
	v.event = zxid
	v.shared++
	return nil
}

func (v *view) answered(h proto.ReplyHeader) error {
	switch {
	case h.Xid != v.xid+1 || h.Zxid < v.zxid && h.Err == proto.OK:
		return fmt.Errorf("%w: answer %d at %#x after answer %d at %#x", errWrong, h.Xid, h.Zxid, v.xid, v.zxid)
	case h.Err == proto.ErrSessionExpired:
		return h.Err
	case h.Err != proto.OK:
		return fmt.Errorf("%w: request %d fails: %w", errWrong, h.Xid, h.Err)
	}
	if v.zxid != 0 && h.Zxid>>32 != v.zxid>>32 {
		v.kept++
	}
	v.xid, v.zxid = h.Xid, h.Zxid
	return nil
}

// sawOwn checks the version of the own znode, after this many more writes.
func (v *view) sawOwn(version, writes int32) error {
	if v.version += writes; version != v.version {
		return fmt.Errorf("%w: version %d after %d writes", errWrong, version, v.version)
	}
	return nil
}

// sawShared checks that there was one event for each change of sharedPath.
func (v *view) sawShared(version int32) error {
	if v.known && version != v.shared {
		return fmt.Errorf("%w: %s has version %d, and the events make it %d", errWrong, sharedPath, version, v.shared)
	}
	v.shared, v.known = version, true
	return nil
}

// A request has a function that checks the body of its answer, or nil.
type request struct {
	op    proto.Op
	body  []byte
	check func(*jute.Decoder) error
}

// runStreams uses one server with one stream after the other. It adds the
// changes of the leader that a stream has outlived to kept.
func runStreams(ctx context.Context, on cluster, address string, l *log, kept *atomic.Int64) {
	for ctx.Err() == nil {
		<-time.After(pace)
		conn, err := on.Dial("tcp", address, sessionTimeout)
		if err != nil {
			continue
		}
		s := &stream{conn: conn, in: bufio.NewReader(conn)}
		for err = s.open(); err == nil && ctx.Err() == nil; {
			err = s.round()
			kept.Add(int64(s.view.kept))
			s.view.kept = 0
		}
		if errors.Is(err, errWrong) {
			l.fault("a connection to %s: %v", address, err)
		}
		_ = conn.Close()
	}
}

// greet is the handshake. The session is new unless hello names one.
func (s *stream) greet(hello rawconn.Hello) (*jute.Decoder, error) {
	hello.Timeout, hello.Old = s.patience(), true
	if _, err := s.conn.Write(rawconn.Frame(hello.Bytes())); err != nil {
		return nil, err
	}
	return s.read()
}

func (s *stream) open() error {
	if _, err := s.greet(rawconn.Hello{}); err != nil {
		return err
	}
	return s.exchange(
		s.createOwn(),
		request{proto.OpAddWatch, proto.PathMode{Path: sharedPath, Mode: proto.WatchPersistent}.Append(nil), nil},
	)
}

func (s *stream) createOwn() request {
	create := proto.CreateRequest{Path: "/stream-", ACL: proto.WorldAnyone(), Flags: proto.ModeEphemeralSequential}
	return request{proto.OpCreate, create.Append(nil, proto.OpCreate), func(d *jute.Decoder) error { s.own = d.String(); return d.Err() }}
}

func versionIn(d *jute.Decoder) int32 {
	var stat proto.Stat
	stat.Decode(d)
	return stat.Version
}

// round sends writes, reads and a sync at once. Each read must see exactly the
// writes before it.
func (s *stream) round() error {
	set := func(path string) []byte { return proto.SetDataRequest{Path: path, Version: -1}.Append(nil) }
	write := request{proto.OpSetData, set(s.own), func(d *jute.Decoder) error { return s.view.sawOwn(versionIn(d), 1) }}
	read := request{proto.OpExists, proto.PathWatch{Path: s.own}.Append(nil), func(d *jute.Decoder) error { return s.view.sawOwn(versionIn(d), 0) }}
	look := request{proto.OpExists, proto.PathWatch{Path: sharedPath}.Append(nil), func(d *jute.Decoder) error { return s.view.sawShared(versionIn(d)) }}
	return s.exchange(write, read, request{proto.OpSetData, set(sharedPath), nil}, look, request{proto.OpSync, jute.AppendString(nil, "/"), nil}, read, write, look)
}

func (s *stream) frames(requests []request) (out []byte) {
	for _, r := range requests {
		s.xid++
		out = jute.AppendBuffer(out, append(proto.RequestHeader{Xid: s.xid, Op: r.op}.Append(nil), r.body...))
	}
	return out
}

// exchange reads while it sends, because the server may wait for that.
func (s *stream) exchange(requests ...request) error {
	conn, out := s.conn, s.frames(requests)
	go func() { _, _ = conn.Write(out) }() // after an error, the read fails too
	return s.expect(requests)
}

// expect reads and checks the answers to requests.
func (s *stream) expect(requests []request) (err error) {
	for err == nil && len(requests) > 0 {
		var d *jute.Decoder
		if d, err = s.read(); err != nil {
			break
		}
		var h proto.ReplyHeader
		if h.Decode(d); h.Xid == proto.XidEvent {
			err = s.view.notified(h.Zxid)
			continue
		}
		if err = s.view.answered(h); err == nil && requests[0].check != nil {
			err = requests[0].check(d)
		}
		requests = requests[1:]
	}
	return err
}

func (s *stream) read() (*jute.Decoder, error) {
	if err := s.conn.SetDeadline(time.Now().Add(s.patience())); err != nil {
		return nil, err
	}
	frame, err := rawconn.Read(s.in)
	return jute.NewDecoder(frame), err
}

// TestViewChecks gives each check of a stream a frame that it must reject.
func TestViewChecks(t *testing.T) {
	answer := func(xid int32, zxid int64, code proto.Code) func(*view) error {
		return func(v *view) error { return v.answered(proto.ReplyHeader{Xid: xid, Zxid: zxid, Err: code}) }
	}
	for _, c := range []struct {
		name  string
		frame func(*view) error
		want  string
	}{
		{"the next answer", answer(6, 21, proto.OK), ""},
		{"an answer is left out", answer(7, 21, proto.OK), "answer 7"},
		{"an answer is repeated", answer(5, 20, proto.OK), "answer 5"},
		{"an answer goes back", answer(6, 19, proto.OK), "answer 6 at 0x13"},
		{"a request fails", answer(6, 21, proto.ErrNoNode), "request 6 fails"},
		{"an event and its change", func(v *view) error { return errors.Join(v.notified(21), v.sawShared(4)) }, ""},
		{"an event is lost", func(v *view) error { return v.sawShared(4) }, "the events make it 3"},
		{"an event is repeated", func(v *view) error { return errors.Join(v.notified(21), v.notified(21)) }, "an event of 0x15"},
		{"an event is late", func(v *view) error { return v.notified(20) }, "an event of 0x14"},
		{"a write", func(v *view) error { return v.sawOwn(3, 1) }, ""},
		{"a write is done twice", func(v *view) error { return v.sawOwn(4, 1) }, "version 4 after 3 writes"},
		{"a read sees a later write", func(v *view) error { return v.sawOwn(3, 0) }, "version 3 after 2 writes"},
	} {
		err := c.frame(&view{xid: 5, zxid: 20, event: 18, version: 2, shared: 3, known: true})
		if (err == nil) != (c.want == "") || err != nil && (!errors.Is(err, errWrong) || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
}
