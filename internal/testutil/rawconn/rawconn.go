// Package rawconn speaks the frames of the client protocol, for tests that a client library would get in the way of.
package rawconn

import (
	"encoding/binary"
	"io"
	"net"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
)

// Dial returns a connection that is closed with the test. Unless patience is 0, it sets the deadline.
func Dial(t testing.TB, address string, patience time.Duration) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	testutil.Must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	if patience > 0 {
		testutil.Must(t, conn.SetDeadline(time.Now().Add(patience)))
	}
	return conn
}

// Frame returns a payload with its length before it.
func Frame(payload []byte) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(payload))), payload...)
}

// Read returns the payload of the next frame.
func Read(r io.Reader) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	payload := make([]byte, binary.BigEndian.Uint32(head[:]))
	_, err := io.ReadFull(r, payload)
	return payload, err
}

// Ask sends a frame, and returns the payload of the answer.
func Ask(t testing.TB, conn net.Conn, payload []byte) []byte {
	t.Helper()
	_, err := conn.Write(Frame(payload))
	testutil.Must(t, err)
	answer, err := Read(conn)
	testutil.Must(t, err)
	return answer
}

// A Hello is a connect request. It is encoded here, so that a mistake in the server's own encoder does not go unnoticed.
type Hello struct {
	Zxid     int64 // the last one that the client has seen
	Timeout  time.Duration
	Session  int64  // 0 for a new one
	Password []byte // nil for 16 zeros
	Old      bool   // as in version 3.3 and earlier, without the read-only flag
	ReadOnly bool
}

// Bytes returns the payload of the request.
func (h Hello) Bytes() []byte {
	if h.Password == nil {
		h.Password = make([]byte, 16)
	}
	b := binary.BigEndian.AppendUint32(nil, 0) // protocol version
	b = binary.BigEndian.AppendUint64(b, uint64(h.Zxid))
	b = binary.BigEndian.AppendUint32(b, uint32(h.Timeout.Milliseconds()))
	b = binary.BigEndian.AppendUint64(b, uint64(h.Session))
	b = append(b, Frame(h.Password)...)
	switch {
	case h.Old:
		return b
	case h.ReadOnly:
		return append(b, 1)
	}
	return append(b, 0)
}

// Send sends the request, and returns the payload of the answer.
func (h Hello) Send(conn net.Conn) ([]byte, error) {
	if _, err := conn.Write(Frame(h.Bytes())); err != nil {
		return nil, err
	}
	return Read(conn)
}

// Handshake asks for a new session, and returns the payload of the answer. Old clients send no read-only flag.
func Handshake(conn net.Conn, timeout time.Duration, readOnlyFlag bool) ([]byte, error) {
	return Hello{Timeout: timeout, Old: !readOnlyFlag}.Send(conn)
}

// Session is [Dial] and the [Handshake] of an old client. To close the connection does not end the session.
func Session(t testing.TB, address string, timeout, patience time.Duration) net.Conn {
	t.Helper()
	conn := Dial(t, address, patience)
	_, err := Handshake(conn, timeout, false)
	testutil.Must(t, err)
	return conn
}

// Word sends a four-letter word, and reads until the server closes the connection.
func Word(t testing.TB, address string, word []byte, patience time.Duration) string {
	t.Helper()
	conn := Dial(t, address, patience)
	defer func() { _ = conn.Close() }()
	_, err := conn.Write(word)
	testutil.Must(t, err)
	answer, err := io.ReadAll(conn)
	testutil.Must(t, err)
	return string(answer)
}
