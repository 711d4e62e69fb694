//go:build linux

package main

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// Sizes in bytes.
const (
	requestHead = 8 // xid and operation
	multiHead   = 9
	maxRequest  = 4 << 20
)

// sessionTimeout is what every session gets, in ms. None expires.
const sessionTimeout = 30000

// request is what the answer to a request depends on.
type request struct {
	xid   int32
	op    proto.Op
	path  int32 // its length
	write bool
}

// newSession returns an ID that tells the server and the connection.
func (s *server) newSession(fd int) int64 {
	s.sessions++
	return int64(s.id)<<56 | s.sessions<<24 | int64(fd)
}

func serverOf(session int64) int { return int(uint64(session) >> 56) }
func fdOf(session int64) int     { return int(session & (1<<24 - 1)) }

// request handles the first request in b, and returns its length. That is 0 if it is incomplete.
func (s *server) request(c *conn, b []byte) int {
	if len(b) < 4 || c.closing {
		return 0
	}
	size := int(int32At(b, 0))
	if size < requestHead || size > maxRequest { // a four-letter word
		s.status(c)
		return 0
	}
	if len(b) < 4+size {
		return 0
	}
	r, body := request{xid: int32At(b, 4), op: proto.Op(int32At(b, 8))}, b[4+requestHead:4+size]
	if c.session == 0 {
		c.session, r.op, body = s.newSession(c.fd), proto.OpCreateSession, b[:4]
	}
	switch r.op {
	case proto.OpCreate, proto.OpCreate2:
		r.write, r.path = true, int32At(body, 0)
	case proto.OpSetData, proto.OpDelete, proto.OpMulti, proto.OpCreateSession, proto.OpCloseSession:
		r.write = true
	}
	if !r.write && c.waiting.empty() {
		s.answer(c, r)
		return 4 + size
	}
	c.waiting.push(r)
	if r.write {
		s.submit(c.session, r.xid, r.op, body)
	}
	return 4 + size
}

// status answers like srvr.
func (s *server) status(c *conn) {
	mode := "follower"
	if s.servers == 0 {
		mode = "standalone"
	} else if s.leads() {
		mode = "leader"
	}
	c.out = fmt.Appendf(c.out, "Zookeeper version: 3.9.0-floor\nLatency min/avg/max: 0/0.0/0\nReceived: 0\nSent: 0\nConnections: 0\n"+
		"Outstanding: 0\nZxid: 0x%x\nMode: %s\nNode count: 0\n", s.committed, mode)
	c.closing = true
	s.toSend(c)
}

// valueSize returns the length of the value that a request writes, or of the first one in a multi.
func valueSize(op proto.Op, body []byte) int {
	switch op {
	case proto.OpMulti:
		return valueSize(proto.Op(int32At(body, 0)), body[multiHead:])
	case proto.OpCreate, proto.OpCreate2, proto.OpSetData:
		return int(int32At(body, 4+int(int32At(body, 0))))
	}
	return 0
}

// answer appends an answer of the right size. Its paths, values and stats are zeros. A multi, which only prepares the measured
// loads, gets one empty result.
func (s *server) answer(c *conn, r request) {
	start := len(c.out)
	b := proto.ReplyHeader{Xid: r.xid, Zxid: s.committed}.Append(append(c.out, 0, 0, 0, 0))
	switch r.op {
	case proto.OpCreateSession:
		var password [proto.PasswordSize]byte
		b = proto.ConnectResponse{Timeout: sessionTimeout, SessionID: c.session, Password: password[:], HasReadOnly: true}.Append(b[:start+4])
	case proto.OpGetData:
		b = appendZeros(jute.AppendInt(b, int32(s.valueSize)), s.valueSize+proto.StatSize)
	case proto.OpSetData, proto.OpExists:
		b = appendZeros(b, proto.StatSize)
	case proto.OpCreate:
		b = appendZeros(jute.AppendInt(b, r.path), int(r.path))
	case proto.OpCreate2:
		b = appendZeros(jute.AppendInt(b, r.path), int(r.path)+proto.StatSize)
	case proto.OpGetChildren:
		b = appendZeros(b, 4)
	case proto.OpGetChildren2:
		b = appendZeros(b, 4+proto.StatSize)
	case proto.OpMulti:
		b = proto.AppendMultiHeader(proto.AppendMultiHeader(b, proto.OpCheck, false, proto.OK), -1, true, -1)
	case proto.OpCloseSession:
		c.closing = true
	case proto.OpDelete, proto.OpPing:
	default:
		b = proto.ReplyHeader{Xid: r.xid, Zxid: s.committed, Err: proto.ErrUnimplemented}.Append(b[:start+4])
	}
	binary.BigEndian.PutUint32(b[start:], uint32(len(b)-start-4))
	c.out = b
	s.toSend(c)
}

func appendZeros(b []byte, n int) []byte {
	b = slices.Grow(b, n)[:len(b)+n]
	clear(b[len(b)-n:])
	return b
}
