package findings

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil/rawconn"
	"github.com/zkctl/zkctl/test/internal/hostclient"
	"github.com/zkctl/zkctl/test/testbed"
)

// A client uses one connection until that ends. It calls did when it has done what makes it a fault.
type client func(ctx context.Context, conn net.Conn, did func())

// clients returns an action that starts n clients of the server on the controller, which is not the operator's machine. They
// connect again and again until stopClients. The action returns when they have done their part so many times.
func clients(n, times int, c client) action {
	return func(t *testing.T, s *scene) {
		t.Helper()
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		var done atomic.Int64
		s.stopClients = func() { cancel(); wg.Wait() }
		t.Cleanup(s.stopClients)
		for range n {
			wg.Go(func() {
				for ok := true; ok; ok = pause(ctx) {
					if conn, err := s.Controller().Dial(ctx, "tcp", s.h.Name+":2181"); err == nil {
						keep := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now().Add(time.Second)) })
						c(ctx, conn, func() { done.Add(1) })
						keep()
						_ = conn.Close()
					}
				}
			})
		}
		eventually(t, "the clients", func() error {
			if have := done.Load(); have < int64(times) {
				return fmt.Errorf("%d of %d attempts", have, times)
			}
			return nil
		})
	}
}

// load starts n writers, which use one session and write size bytes as fast as they get answers.
func (s *scene) load(t *testing.T, n, size int, hosts ...*testbed.Host) {
	t.Helper()
	conn, _ := s.Connect(t, hosts)
	path, data := fmt.Sprint("/load", n), make([]byte, size)
	hostclient.Create(t, conn, path, nil)
	ctx, cancel := context.WithCancel(t.Context())
	// The writers stop first: on a closed session they would spin, and starve the testbed's relays, which run in this process.
	s.stopClients = func() { cancel(); conn.Close() }
	for range n {
		go func() {
			for ctx.Err() == nil {
				_, _ = conn.Set(path, data, -1) // only the load matters
			}
		}()
	}
}

func stopClients(_ *testing.T, s *scene) { s.stopClients() }

// pause is the time between two pings or two attempts of a client. It reports whether the client goes on.
func pause(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(500 * time.Millisecond):
		return true
	}
}

const sessionTimeout = 10 * time.Second

// idle keeps a session, and closes it at the end.
func idle(ctx context.Context, conn net.Conn, did func()) {
	_, err := rawconn.Handshake(conn, sessionTimeout, false)
	if err == nil {
		did()
	}
	ping := rawconn.Frame([]byte{0xff, 0xff, 0xff, 0xfe, 0, 0, 0, 11})
	for err == nil && pause(ctx) {
		if _, err = conn.Write(ping); err == nil {
			_, err = rawconn.Read(conn)
		}
	}
	if err == nil {
		_, _ = conn.Write(rawconn.Frame([]byte{0, 0, 0, 1, 0xff, 0xff, 0xff, 0xf5})) // or else it expires
		_, _ = rawconn.Read(conn)
	}
}

// oversized returns a client that tries to set the data of the root to 1.4 MB. It keeps its session, as a library does.
func oversized() client {
	const size = 1_400_000
	request := binary.BigEndian.AppendUint32([]byte{0, 0, 0, 1, 0, 0, 0, 5, 0, 0, 0, 1, '/'}, size)
	request = append(append(request, make([]byte, size)...), 0xff, 0xff, 0xff, 0xff)
	hello := rawconn.Hello{Timeout: sessionTimeout}
	return func(_ context.Context, conn net.Conn, did func()) {
		answer, err := hello.Send(conn)
		if err != nil || len(answer) < 36 {
			return
		}
		hello.Session, hello.Password = int64(binary.BigEndian.Uint64(answer[8:])), answer[20:36]
		_, _ = conn.Write(rawconn.Frame(request)) // the server may hang up after the length
		_, _ = rawconn.Read(conn)
		did()
	}
}

// fromTheFuture has seen the zxids of a former ensemble, which went through many more elections.
func fromTheFuture(_ context.Context, conn net.Conn, did func()) {
	if _, err := (rawconn.Hello{Zxid: 500 << 32, Timeout: sessionTimeout}).Send(conn); err != nil {
		did()
	}
}

// healthCheck takes the client port for a web server.
func healthCheck(_ context.Context, conn net.Conn, did func()) {
	if _, err := io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n"); err == nil {
		_, _ = io.Copy(io.Discard, conn) // until the server hangs up
		did()
	}
}
