package findings

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/hostclient"
	"github.com/zkctl/zkctl/test/testbed"
)

// client returns a session with one of the servers on some hosts, from a machine beside the operator's.
func (w *world) client(t *testing.T, hosts ...*testbed.Host) *zk.Conn {
	t.Helper()
	return harness.Connect(t, w.tb, w.log, hosts, 10*time.Second, 3*time.Second)
}

// write creates n znodes with a size through the servers on some hosts, below a znode of its own, and returns its path.
func (w *world) write(t *testing.T, n, size int, hosts ...*testbed.Host) string {
	t.Helper()
	conn := w.client(t, hosts...)
	defer conn.Close()
	root, data := fmt.Sprintf("/w%d", time.Now().UnixNano()), make([]byte, size)
	hostclient.Create(t, conn, root, data)
	for i := range n {
		hostclient.Create(t, conn, fmt.Sprintf("%s/n%06d", root, i), data)
	}
	return root
}

// connect opens n sessions with the server, all from one address.
func (s *scene) connect(t *testing.T, n int) {
	t.Helper()
	for range n {
		conn := s.client(t, s.h)
		s.clients = append(s.clients, conn)
	}
	for i, conn := range s.clients {
		eventually(t, fmt.Sprintf("session %d", i), func() error {
			_, _, err := conn.Exists("/")
			return err
		})
	}
}

// load starts n writers, which use one session and write as fast as they get answers.
func (s *scene) load(t *testing.T, n int, hosts ...*testbed.Host) {
	t.Helper()
	conn := s.client(t, hosts...)
	s.clients = append(s.clients, conn)
	const path = "/load"
	eventually(t, "the first write", func() error {
		if _, err := conn.Create(path, nil, 0, zk.WorldACL(zk.PermAll)); !errors.Is(err, zk.ErrNodeExists) {
			return err
		}
		return nil
	})
	for range n {
		go func() {
			for {
				if _, err := conn.Set(path, nil, -1); errors.Is(err, zk.ErrClosing) || errors.Is(err, zk.ErrConnectionClosed) && conn.State() == zk.StateDisconnected {
					return
				}
			}
		}()
	}
}

// disconnect closes all sessions.
func (s *scene) disconnect() {
	for _, conn := range s.clients {
		conn.Close()
	}
	s.clients = nil
}
