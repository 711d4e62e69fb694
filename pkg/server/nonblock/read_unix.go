//go:build unix

package nonblock

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
)

// maxUnnoticed is the number of reads without a wait after which the Go scheduler learns of them. It
// can then interrupt a goroutine whose client sends without a pause.
const maxUnnoticed = 16

type reader struct {
	conn      *net.TCPConn
	raw       syscall.RawConn
	call      func(fd uintptr) bool // made once, so that a read allocates nothing
	b         []byte
	n         int
	err       error
	busy      int              // reads since the last wait
	once      func(fd uintptr) // like call, for reads that must not wait
	impatient bool
}

// NewReader returns a reader that behaves like conn, deadlines included, but needs less processor time.
// Only one goroutine may use it at a time. For a TCP connection it has the method SetWait(bool), too.
func NewReader(conn net.Conn) io.Reader {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return conn
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return conn
	}
	r := &reader{conn: tcp, raw: raw}
	r.call, r.once = r.try, func(fd uintptr) { r.try(fd) }
	return r
}

// try reports whether the read is done. Otherwise it must wait for bytes.
func (r *reader) try(fd uintptr) bool {
	for r.n, r.err = read(fd, r.b); errors.Is(r.err, syscall.EINTR); {
		r.n, r.err = read(fd, r.b)
	}
	if errors.Is(r.err, syscall.EAGAIN) {
		r.busy = 0
		return false
	}
	return true
}

// SetWait sets whether Read waits for bytes. If not, it ignores the deadline, and fails with EAGAIN instead.
func (r *reader) SetWait(wait bool) { r.impatient = !wait }

func (r *reader) Read(b []byte) (int, error) {
	if r.busy++; r.busy > maxUnnoticed && !r.impatient || len(b) == 0 {
		r.busy = 0
		return r.conn.Read(b)
	}
	r.b = b
	var err error
	if r.impatient {
		err = r.raw.Control(r.once)
	} else {
		err = r.raw.Read(r.call)
	}
	r.b = nil
	switch {
	case err != nil:
		return 0, err
	case r.err != nil:
		return 0, &net.OpError{Op: "read", Net: "tcp", Source: r.conn.LocalAddr(), Addr: r.conn.RemoteAddr(), Err: os.NewSyscallError("read", r.err)}
	case r.n == 0:
		return 0, io.EOF
	}
	return r.n, nil
}
