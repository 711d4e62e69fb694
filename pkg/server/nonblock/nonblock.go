// Package nonblock writes to network connections without waiting for room in the socket's
// buffer, so that a goroutine with other work can write, too. It also reads with less
// work for the Go scheduler.
package nonblock

import (
	"net"
	"syscall"
)

// A Writer writes to a connection of the operating system. Only one goroutine may use it at
// a time, and none may write to the connection otherwise meanwhile.
type Writer struct {
	raw  syscall.RawConn
	call func(fd uintptr) // made once, so that a write allocates nothing
	b    []byte
	n    int
	err  error
}

// New returns nil if the connection has no socket of its own, such as one with TLS.
func New(conn net.Conn) *Writer {
	sc, ok := conn.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return nil
	}
	w := &Writer{raw: raw}
	w.call = func(fd uintptr) { w.n, w.err = writeFD(fd, w.b) }
	return w
}

// Write writes as much of b as there is room for, and returns how much that was. That it is
// less than all of b is no error.
func (w *Writer) Write(b []byte) (int, error) {
	w.b, w.n, w.err = b, 0, nil
	err := w.raw.Control(w.call) // unlike raw.Write, it ignores the deadline of an earlier write
	w.b = nil
	if err != nil {
		return 0, err
	}
	return w.n, w.err
}

// maxPieces is the most pieces that WritePieces writes.
const maxPieces = 16

// WritePieces writes as much as there is room for, and returns the rest. It changes pieces, but not
// their bytes. After an error it returns all of them, so that the caller's next write reports it.
func (w *Writer) WritePieces(pieces net.Buffers) net.Buffers {
	n := 0
	_ = w.raw.Control(func(fd uintptr) { n, _ = writev(fd, pieces[:min(len(pieces), maxPieces)]) })
	for len(pieces) > 0 && n >= len(pieces[0]) {
		n, pieces = n-len(pieces[0]), pieces[1:]
	}
	if len(pieces) > 0 {
		pieces[0] = pieces[0][n:]
	}
	return pieces
}
