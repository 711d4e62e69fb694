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

	session  int64
	timeout  int32
	password []byte
	readOnly []byte // rest of the handshake's answer
	events   []proto.WatcherEvent
}

// rawPatience limits the time of each read.
const rawPatience = 30 * time.Second

func dialRaw(t *testing.T, address string) *raw {
	t.Helper()
	return &raw{t: t, conn: rawconn.Dial(t, address, 0)}
}

// openRaw returns a raw client with its own session.
func openRaw(t *testing.T, address string, timeout time.Duration) *raw {
	t.Helper()
	r := dialRaw(t, address)
	r.write(rawconn.Hello{Timeout: timeout, Old: true}.Bytes())
	if err := r.readHandshake(); err != nil || r.session == 0 {
		t.Fatalf("session 0x%x, %v", r.session, err)
	}
	return r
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
	d := jute.NewDecoder(frame)
	_ = d.Int()
	r.timeout, r.session, r.password = d.Int(), d.Long(), d.Buffer()
	r.readOnly = d.Rest()
	return d.Err()
}

// send sends a request.
func (r *raw) send(xid int32, op proto.Op, body []byte) {
	r.t.Helper()
	r.write(append(jute.AppendInt(jute.AppendInt(nil, xid), int32(op)), body...))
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

// call sends a request and fails the test unless the request succeeds.
func (r *raw) call(xid int32, op proto.Op, body []byte) answer {
	r.t.Helper()
	r.send(xid, op, body)
	a := r.receive()
	if a.Xid != xid || a.Err != proto.OK {
		r.t.Fatalf("%v: answer %+v to xid %d", op, a.ReplyHeader, xid)
	}
	return a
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
