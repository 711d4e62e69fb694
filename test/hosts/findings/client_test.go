package findings

import (
	"errors"
	"fmt"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/test/testbed"
)

// connect opens n sessions with the server, all from one address.
func (s *scene) connect(t *testing.T, n int) {
	t.Helper()
	for range n {
		conn, _ := s.Connect(t, []*testbed.Host{s.h})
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
	conn, _ := s.Connect(t, hosts)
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
