package interop

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/rawconn"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// A raw client creates its requests byte by byte.
type raw struct {
	t    *testing.T
	conn net.Conn
	xid  int32 // of the last request

	session  int64
	timeout  int32
	password []byte
	readOnly []byte // rest of the handshake's answer
	events   []proto.WatcherEvent
}

// rawPatience limits the time of each read.
const rawPatience = 30 * time.Second

// rawTimeout is the session timeout of raw clients, which do not send pings.
const rawTimeout = 20 * time.Second

func dialRaw(t *testing.T, address string) *raw {
	t.Helper()
	return &raw{t: t, conn: rawconn.Dial(t, address, 0)}
}

// oldHello returns the handshake of an old client for a new session.
func oldHello(timeout time.Duration) rawconn.Hello { return rawconn.Hello{Timeout: timeout, Old: true} }

// greet connects, sends a handshake and reads the answer. If the server closes the
// connection immediately, dial, write or read may return the error.
func greet(t *testing.T, address string, hello rawconn.Hello) (r *raw, err error) {
	r = &raw{t: t}
	if r.conn, err = net.DialTimeout("tcp", address, rawPatience); err != nil {
		return r, err
	}
	t.Cleanup(func() { _ = r.conn.Close() })
	if _, err := r.conn.Write(rawconn.Frame(hello.Bytes())); err != nil {
		return r, err
	}
	return r, r.readHandshake()
}

// openRaw returns a raw client with its own session.
func openRaw(t *testing.T, address string, timeout time.Duration) *raw {
	t.Helper()
	r, err := greet(t, address, oldHello(timeout))
	if err != nil || r.session == 0 {
		t.Fatalf("session 0x%x, %v", r.session, err)
	}
	return r
}

// resume asks for the client's session on another connection.
func (r *raw) resume(address string, timeout time.Duration) (*raw, error) {
	return greet(r.t, address, rawconn.Hello{Timeout: timeout, Session: r.session, Password: r.password, Old: true})
}

// write sends one frame.
func (r *raw) write(payload []byte) {
	r.t.Helper()
	_, err := r.conn.Write(rawconn.Frame(payload))
	testutil.Must(r.t, err)
}

// read receives one frame.
func (r *raw) read() ([]byte, error) {
	if err := r.conn.SetReadDeadline(time.Now().Add(rawPatience)); err != nil {
		return nil, err
	}
	return rawconn.Read(r.conn)
}

func (r *raw) readHandshake() error {
	frame, err := r.read()
	if err != nil {
		return err
	}
	return r.decodeHandshake(frame)
}

func (r *raw) decodeHandshake(frame []byte) error {
	d := jute.NewDecoder(frame)
	_ = d.Int()
	r.timeout, r.session, r.password = d.Int(), d.Long(), d.Buffer()
	r.readOnly = d.Rest()
	return d.Err()
}

// next returns the next request and its xid. The first one has the xid 1.
func (r *raw) next(op proto.Op, body []byte) (payload []byte, xid int32) {
	switch op {
	case proto.OpPing:
		xid = proto.XidPing
	case proto.OpAuth:
		xid = proto.XidAuth
	default:
		r.xid++
		xid = r.xid
	}
	return append(jute.AppendInt(jute.AppendInt(nil, xid), int32(op)), body...), xid
}

// send sends a request, and returns its xid.
func (r *raw) send(op proto.Op, body []byte) int32 {
	r.t.Helper()
	payload, xid := r.next(op, body)
	r.write(payload)
	return xid
}

// exchange sends a request and reads a frame. The connection may already be closed.
func (r *raw) exchange(op proto.Op, body []byte) ([]byte, error) {
	payload, _ := r.next(op, body)
	_, _ = r.conn.Write(rawconn.Frame(payload)) // if the connection is closed, read returns the error
	return r.read()
}

type answer struct {
	proto.ReplyHeader
	body []byte
}

// receive returns the next answer and stores the events that come before it.
func (r *raw) receive() answer {
	r.t.Helper()
	for {
		frame, err := r.read()
		testutil.Must(r.t, err)
		d := jute.NewDecoder(frame)
		a := answer{ReplyHeader: proto.ReplyHeader{Xid: d.Int(), Zxid: d.Long(), Err: proto.Code(d.Int())}}
		if a.Xid != proto.XidEvent {
			a.body = d.Rest()
			return a
		}
		var event proto.WatcherEvent
		event.Decode(d)
		r.events = append(r.events, event)
	}
}

// ask sends a request, and returns its answer.
func (r *raw) ask(op proto.Op, body []byte) answer {
	r.t.Helper()
	xid, a := r.send(op, body), r.receive()
	if a.Xid != xid {
		r.t.Fatalf("%v: answer %+v to xid %d", op, a.ReplyHeader, xid)
	}
	return a
}

// expect is like ask, but fails the test unless the answer has a code. An error has no body.
func (r *raw) expect(code proto.Code, op proto.Op, body []byte) answer {
	r.t.Helper()
	a := r.ask(op, body)
	if a.Err != code || code != proto.OK && len(a.body) != 0 {
		r.t.Fatalf("%v: answer %+v, want %v", op, a, code)
	}
	return a
}

// call sends a request that must succeed.
func (r *raw) call(op proto.Op, body []byte) answer {
	r.t.Helper()
	return r.expect(proto.OK, op, body)
}

// wantClosed fails the test unless the server closes the connection without
// sending anything.
func (r *raw) wantClosed(what string) {
	r.t.Helper()
	frame, err := r.read()
	if err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		r.t.Errorf("%s: % x, %v; want the connection closed", what, frame, err)
	}
}

// The following functions return bodies of requests.

func createBody(path string, data []byte, flags int32) []byte {
	b := jute.AppendBuffer(jute.AppendString(nil, path), data)
	b = jute.AppendInt(b, 1) // one ACL
	b = jute.AppendInt(b, 31)
	b = jute.AppendString(jute.AppendString(b, "world"), "anyone")
	return jute.AppendInt(b, flags)
}

func pathWatch(path string, watch bool) []byte {
	return jute.AppendBool(jute.AppendString(nil, path), watch)
}

func setBody(path string, data []byte) []byte {
	return jute.AppendInt(jute.AppendBuffer(jute.AppendString(nil, path), data), -1)
}

// pathText returns the body of a request that has only a path.
func pathText(path string) []byte { return jute.AppendString(nil, path) }

// A request is an operation with its body. It can also be part of a multi.
type request struct {
	op   proto.Op
	body []byte
}

func multiBody(ops ...request) []byte {
	var b []byte
	for _, o := range ops {
		b = append(multiHeader(b, int32(o.op), false), o.body...)
	}
	return multiHeader(b, -1, true)
}

func checkBody(path string, version int32) []byte {
	return jute.AppendInt(jute.AppendString(nil, path), version)
}

// dataOf returns the data in the answer to getData.
func dataOf(a answer) []byte { return jute.NewDecoder(a.body).Buffer() }

func multiHeader(b []byte, op int32, done bool) []byte {
	return jute.AppendInt(jute.AppendBool(jute.AppendInt(b, op), done), -1)
}

// ephemeralFlag is CreateMode.EPHEMERAL.
const ephemeralFlag = 1

// numbered returns data that contains the number of the write.
func numbered(i int) []byte { return fmt.Append(nil, i) }

func sameBytes(t *testing.T, what string, got, want []byte) {
	t.Helper()
	if !bytes.Equal(got, want) {
		t.Errorf("%s: %d bytes % x, want %d bytes % x", what, len(got), got[:min(40, len(got))], len(want), want[:min(40, len(want))])
	}
}

// nextData decodes a part of the answer to a multiRead, which must be that of a successful getData.
func nextData(t *testing.T, d *jute.Decoder) string {
	t.Helper()
	if op, done, code := d.Int(), d.Bool(), d.Int(); op != int32(proto.OpGetData) || done || code != 0 {
		t.Fatalf("a part of the answer has the header %d %v %d", op, done, code)
	}
	data := d.Buffer()
	new(proto.Stat).Decode(d)
	return string(data)
}
