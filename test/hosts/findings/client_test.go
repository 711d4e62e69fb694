package findings

import (
	"errors"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/test/internal/hostclient"
	"github.com/zkctl/zkctl/test/testbed"
)

// connect opens n sessions with the server, all from one address.
func connect(n int) action {
	return func(t *testing.T, s *scene) {
		for range n {
			conn, _ := s.Connect(t, []*testbed.Host{s.h})
			s.clients = append(s.clients, conn)
		}
		for _, conn := range s.clients {
			hostclient.Children(t, conn, "/zookeeper")
		}
	}
}

// load starts n writers, which use one session and write as fast as they get answers.
func (s *scene) load(t *testing.T, n int, hosts ...*testbed.Host) {
	t.Helper()
	conn, _ := s.Connect(t, hosts)
	s.clients = append(s.clients, conn)
	const path = "/load"
	hostclient.Create(t, conn, path, nil)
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
func disconnect(_ *testing.T, s *scene) {
	for _, conn := range s.clients {
		conn.Close()
	}
}
