package findings

import (
	"context"
	"testing"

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

// load starts n writers, which use one session and write size bytes as fast as they get answers.
func (s *scene) load(t *testing.T, n, size int, hosts ...*testbed.Host) {
	t.Helper()
	conn, _ := s.Connect(t, hosts)
	s.clients = append(s.clients, conn)
	const path = "/load"
	hostclient.Create(t, conn, path, nil)
	data := make([]byte, size)
	var ctx context.Context
	ctx, s.stopLoad = context.WithCancel(t.Context())
	for range n {
		go func() {
			for ctx.Err() == nil {
				_, _ = conn.Set(path, data, -1) // only the load matters
			}
		}()
	}
}

// catchUp waits until a write has passed through each server. TCP may need some seconds after the repair of a link.
func catchUp(t *testing.T, s *scene) {
	t.Helper()
	for _, h := range s.Servers {
		s.Fill(t, 0, 0, h)
	}
}

// disconnect closes all sessions. The writers stop first: on a closed session they would spin, and starve the testbed's relays,
// which run in this process.
func disconnect(_ *testing.T, s *scene) {
	if s.stopLoad != nil {
		s.stopLoad()
	}
	for _, conn := range s.clients {
		conn.Close()
	}
}
