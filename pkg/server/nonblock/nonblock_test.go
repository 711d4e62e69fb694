package nonblock

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
)

// pair returns both ends of a connection.
func pair(t *testing.T) (a, b *net.TCPConn) {
	t.Helper()
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	testutil.Must(t, err)
	defer func() { _ = ln.Close() }()
	a, err = net.DialTCP("tcp", nil, ln.Addr().(*net.TCPAddr))
	testutil.Must(t, err)
	b, err = ln.AcceptTCP()
	testutil.Must(t, err)
	t.Cleanup(func() { _, _ = a.Close(), b.Close() })
	return a, b
}

// All bytes arrive in order, although the socket takes only a part of them.
func TestPiecesArrive(t *testing.T) {
	from, to := pair(t)
	testutil.Must(t, from.SetWriteBuffer(64<<10))
	arrived := make(chan []byte)
	go func() {
		got, _ := io.ReadAll(NewReader(to)) // an error changes the bytes
		arrived <- got
	}()
	source := rand.NewChaCha8([32]byte{})
	random, w := rand.New(source), New(from)
	var want []byte
	for range 30 {
		var pieces net.Buffers
		for range 1 + random.IntN(2*maxPieces) {
			piece := make([]byte, []int{0, 1, 68, 50_001}[random.IntN(4)])
			_, _ = source.Read(piece)
			pieces, want = append(pieces, piece), append(want, piece...)
		}
		rest := w.WritePieces(pieces)
		if _, err := rest.WriteTo(from); err != nil {
			t.Error(err)
		}
	}
	_ = from.Close()
	if got := <-arrived; !bytes.Equal(got, want) {
		t.Errorf("%d bytes arrived, which differ from the %d that were sent", len(got), len(want))
	}
	if rest := w.WritePieces(net.Buffers{{1}}); len(rest) != 1 {
		t.Error("a closed connection took a byte")
	}
}

func TestReaderErrors(t *testing.T) {
	for want, cause := range map[error]func(own, other *net.TCPConn) error{
		io.EOF:                 func(_, other *net.TCPConn) error { return other.Close() },
		net.ErrClosed:          func(own, _ *net.TCPConn) error { return own.Close() },
		os.ErrDeadlineExceeded: func(own, _ *net.TCPConn) error { return own.SetReadDeadline(time.Now().Add(time.Millisecond)) },
		syscall.ECONNRESET:     func(_, other *net.TCPConn) error { return errors.Join(other.SetLinger(0), other.Close()) },
	} {
		own, other := pair(t)
		r := NewReader(own)
		testutil.Must(t, cause(own, other))
		if n, err := r.Read(make([]byte, 1)); n != 0 || !errors.Is(err, want) {
			t.Errorf("read %d bytes with the error %v, want %v", n, err, want)
		}
	}
}
