package transport

import (
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/zkctl/zkctl/test/sshserver"
)

// fakeServer is an SSH server in this process. It is for behavior that sshd cannot be configured to have.
type fakeServer struct {
	host, port string
	key        ssh.Signer
	logins     atomic.Int32 // number of successful logins
}

// startFake starts a server with the given authentication methods. exec handles the commands; if it is nil, they are
// run.
func startFake(t *testing.T, cfg *ssh.ServerConfig, exec func(ssh.Channel, string)) *fakeServer {
	t.Helper()
	key, err := ssh.NewSignerFromKey(newEd25519(t))
	must(t, err)
	cfg.AddHostKey(key)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	s := &fakeServer{key: key}
	s.host, s.port, _ = net.SplitHostPort(l.Addr().String())
	if exec == nil {
		exec = runHere
	}
	var conns conns
	t.Cleanup(func() { l.Close(); conns.closeAll() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			conns.add(conn)
			go s.serve(conn, cfg, exec)
		}
	}()
	return s
}

func (s *fakeServer) serve(conn net.Conn, cfg *ssh.ServerConfig, exec func(ssh.Channel, string)) {
	_, chans, reqs, err := ssh.NewServerConn(conn, cfg)
	if err != nil {
		return
	}
	s.logins.Add(1)
	sshserver.Serve(chans, reqs, exec)
}

func (s *fakeServer) known() string {
	return "[" + s.host + "]:" + s.port + " " + string(ssh.MarshalAuthorizedKey(s.key.PublicKey()))
}

var runHere, sendStatus = sshserver.Shell(), sshserver.SendStatus

// conns is a set of connections that can be closed together.
type conns struct {
	mu  sync.Mutex
	all []net.Conn
}

func (c *conns) add(conn net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all = append(c.all, conn)
}

func (c *conns) closeAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.all {
		conn.Close()
	}
}

// wire is a TCP relay that can be interrupted or become silent.
type wire struct {
	host, port string
	conns      conns
	silent     chan struct{} // closed when data is no longer forwarded
}

func startWire(t *testing.T, to string) *wire {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	w := &wire{silent: make(chan struct{})}
	w.host, w.port, _ = net.SplitHostPort(l.Addr().String())
	t.Cleanup(func() { l.Close(); w.conns.closeAll() })
	go func() {
		for {
			a, err := l.Accept()
			if err != nil {
				return
			}
			b, err := net.Dial("tcp", to)
			if err != nil {
				a.Close()
				continue
			}
			w.conns.add(a)
			w.conns.add(b)
			go w.relay(a, b)
			go w.relay(b, a)
		}
	}()
	return w
}

func (w *wire) relay(to, from net.Conn) {
	defer to.Close()
	buf := make([]byte, 32<<10)
	for {
		n, err := from.Read(buf)
		if err != nil {
			return
		}
		select {
		case <-w.silent:
			continue
		default:
		}
		if _, err := to.Write(buf[:n]); err != nil {
			return
		}
	}
}
