package overload

import (
	"errors"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/rawconn"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// patience limits the time for one step of a client. A session lasts longer,
// because clients do not send pings while they wait for an answer.
const (
	patience       = 120 * time.Second
	sessionTimeout = 10 * time.Minute
)

// A client creates its requests byte by byte. Its methods must not be called
// concurrently.
type client struct {
	net.Conn
	xid int32
}

func dial(address string) (*client, error) {
	nc, err := net.DialTimeout("tcp", address, patience)
	if err != nil {
		return nil, err
	}
	return &client{Conn: nc}, nc.SetDeadline(time.Now().Add(patience))
}

// open returns a client with a session.
func open(address string) (*client, error) {
	c, err := dial(address)
	if err != nil {
		return nil, err
	}
	if _, err := rawconn.Handshake(c, sessionTimeout, true); err != nil {
		_ = c.Close()
		return nil, fmt.Errorf("handshake: %w", err)
	}
	return c, nil
}

// openSlow is like open, for a client with little room for answers.
func openSlow(address string) (*client, error) {
	c, err := open(address)
	if err == nil {
		_ = c.Conn.(*net.TCPConn).SetReadBuffer(4 << 10)
	}
	return c, err
}

// connect is like open, but must succeed. The client is closed with the test.
func connect(t *testing.T, address string) *client {
	t.Helper()
	c, err := open(address)
	testutil.Must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func (c *client) send(b []byte) error {
	_, err := c.Write(b)
	return err
}

// request returns the frame of a request.
func (c *client) request(op proto.Op, body []byte) []byte {
	c.xid++
	return rawconn.Frame(append(proto.RequestHeader{Xid: c.xid, Op: op}.Append(nil), body...))
}

func (c *client) read() ([]byte, error) { return rawconn.Read(c) }

// do sends a request and reads its reply.
func (c *client) do(op proto.Op, body []byte) (*jute.Decoder, error) {
	if err := c.SetDeadline(time.Now().Add(patience)); err != nil {
		return nil, err
	}
	if err := c.send(c.request(op, body)); err != nil {
		return nil, err
	}
	b, err := c.read()
	if err != nil {
		return nil, fmt.Errorf("%v: %w", op, err)
	}
	d := jute.NewDecoder(b)
	var h proto.ReplyHeader
	h.Decode(d)
	want := c.xid
	if op == proto.OpPing {
		want = proto.XidPing
	}
	if h.Xid != want {
		return nil, fmt.Errorf("%v: reply to %d, want %d", op, h.Xid, want)
	}
	return d, errors.Join(d.Err(), h.Err.Err())
}

// events reads this number of replies without an error, and this number of
// events, each for another znode that was created.
func (c *client) events(replies, events int) error {
	seen := make(map[string]bool, events)
	for replies > 0 || len(seen) < events {
		if err := c.SetDeadline(time.Now().Add(patience)); err != nil {
			return err
		}
		b, err := c.read()
		if err != nil {
			return fmt.Errorf("after %d events, with %d replies missing: %w", len(seen), replies, err)
		}
		d := jute.NewDecoder(b)
		var h proto.ReplyHeader
		h.Decode(d)
		if h.Xid != proto.XidEvent {
			if err := errors.Join(d.Err(), h.Err.Err()); err != nil {
				return fmt.Errorf("reply to %d: %w", h.Xid, err)
			}
			replies--
			continue
		}
		var e proto.WatcherEvent
		e.Decode(d)
		switch {
		case d.Err() != nil:
			return d.Err()
		case e.Type != proto.EventCreated || seen[e.Path]:
			return fmt.Errorf("an unexpected event, or one for the second time: %+v", e)
		}
		seen[e.Path] = true
	}
	return nil
}

func (c *client) create(t *testing.T, path string, data []byte) {
	t.Helper()
	_, err := c.do(proto.OpCreate, proto.CreateRequest{Path: path, Data: data, ACL: proto.WorldAnyone()}.Append(nil, proto.OpCreate))
	testutil.Must(t, err)
}

func setData(path string, data []byte) []byte {
	return proto.SetDataRequest{Path: path, Data: data, Version: -1}.Append(nil)
}

func getData(path string) []byte { return proto.PathWatch{Path: path}.Append(nil) }
