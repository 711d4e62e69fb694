package conformance

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"time"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// These are the time limits of a client.
const (
	dialPatience  = 10 * time.Second
	replyPatience = 10 * time.Second       // for an answer that must arrive
	quiet         = 400 * time.Millisecond // after this, a ping checks whether anything will arrive
	maxFrame      = 64 << 20
)

// A client is one client of a script, with at most one connection at a time.
type client struct {
	name     string
	conn     net.Conn
	frames   chan []byte // frames from the server; closed with the connection
	ended    bool        // the end of the connection was noticed
	told     bool        // and it was shown
	xid      int32
	out      []byte    // to be sent with the next step
	waiting  []pending // requests without an answer, in order
	session  int64
	password []byte
	timeout  int32
	old      bool // the handshake had no read-only flag
	shaken   bool // the handshake has been answered
	mute     bool // part of a frame was sent, so a ping would be read as the rest of it
	closed   bool // the session was closed
	leaving  bool // the server is about to close the connection
}

// A pending is a request without an answer.
type pending struct {
	xid     int32
	op      proto.Op
	verb    string
	sorted  bool // the order of a list in the answer is not defined
	barrier bool // a ping whose answer is not shown
}

func (c *client) dial(address string) error {
	conn, err := net.DialTimeout("tcp", address, dialPatience)
	if err != nil {
		return err
	}
	frames := make(chan []byte, 1<<14)
	go readFrames(conn, frames)
	c.conn, c.frames = conn, frames
	c.ended, c.told, c.shaken, c.mute, c.leaving = false, false, false, false, false
	c.xid, c.out, c.waiting = 0, nil, nil
	return nil
}

// readFrames sends frames to the channel until the connection ends.
func readFrames(conn net.Conn, frames chan<- []byte) {
	defer close(frames)
	r := bufio.NewReader(conn)
	for {
		var head [4]byte
		if _, err := io.ReadFull(r, head[:]); err != nil {
			return
		}
		n := binary.BigEndian.Uint32(head[:])
		if n > maxFrame {
			return
		}
		frame := make([]byte, n)
		if _, err := io.ReadFull(r, frame); err != nil {
			return
		}
		frames <- frame
	}
}

// connected reports whether there is a connection and its end was not noticed
// yet.
func (c *client) connected() bool { return c.conn != nil && !c.ended }

// canPing reports whether the server would read a ping as a separate request.
func (c *client) canPing() bool { return c.connected() && c.shaken && !c.mute }

func (c *client) drop() {
	if c.conn != nil {
		_ = c.conn.Close()
	}
	c.conn, c.frames = nil, nil
}

func appendFrame(b, payload []byte) []byte {
	return append(jute.AppendInt(b, int32(len(payload))), payload...)
}

// queue adds a request to the data that is sent next.
func (c *client) queue(verb string, r request) {
	if r.xid == 0 {
		c.xid++
		r.xid = c.xid
	}
	header := proto.RequestHeader{Xid: r.xid, Op: r.op}.Append(nil)
	c.out = appendFrame(c.out, append(header, r.body...))
	if r.op == proto.OpPing { // the answer always has the xid of pings
		r.xid = proto.XidPing
	}
	c.waiting = append(c.waiting, pending{xid: r.xid, op: r.op, verb: verb, sorted: r.sorted})
}

// flush sends the queued requests. An error means that the server has closed
// the connection.
func (c *client) flush() {
	if len(c.out) > 0 && c.conn != nil {
		_, _ = c.conn.Write(c.out)
	}
	c.out = nil
}

// ping sends a ping. Its answer arrives after all events so far.
func (c *client) ping() {
	c.out = appendFrame(c.out, proto.RequestHeader{Xid: proto.XidPing, Op: proto.OpPing}.Append(nil))
	c.waiting = append(c.waiting, pending{xid: proto.XidPing, op: proto.OpPing, verb: "ping", barrier: true})
	c.flush()
}

// next returns the next frame, or nil if none arrives in time or the connection
// ended.
func (c *client) next(within time.Duration) []byte {
	select {
	case frame, ok := <-c.frames:
		if !ok {
			c.ended = true
		}
		return frame
	default:
	}
	timer := time.NewTimer(within)
	defer timer.Stop()
	select {
	case frame, ok := <-c.frames:
		if !ok {
			c.ended = true
		}
		return frame
	case <-timer.C:
		return nil
	}
}

// answered returns and removes the request that a frame answers.
func (c *client) answered(frame []byte) (pending, bool) {
	if len(frame) < 4 {
		return pending{}, false
	}
	xid := int32(binary.BigEndian.Uint32(frame))
	i := slices.IndexFunc(c.waiting, func(p pending) bool { return p.xid == xid })
	if i < 0 {
		return pending{}, false
	}
	p := c.waiting[i]
	c.waiting = slices.Delete(c.waiting, i, i+1)
	return p, true
}
