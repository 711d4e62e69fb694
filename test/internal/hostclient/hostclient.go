// Package hostclient has clients for the servers on a testbed.
package hostclient

import (
	"context"
	"errors"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/test/testbed"
)

const patience = 3 * time.Minute

var eventually = testutil.Waiter{Limit: patience, Pause: 100 * time.Millisecond}.NoError

// Addresses returns the client addresses of the servers on some hosts.
func Addresses(hosts []*testbed.Host) (servers []string) {
	for _, h := range hosts {
		servers = append(servers, h.Addr.String()+":2181")
	}
	return servers
}

// Dialer connects from the controller. One attempt takes at most limit.
func Dialer(tb *testbed.Testbed, limit time.Duration) zk.Dialer {
	return func(network, address string, timeout time.Duration) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(context.Background(), min(timeout, limit))
		defer cancel()
		return tb.Controller().Dial(ctx, network, address)
	}
}

// Start is [gozk.Client.Start] on the controller, for the servers of some hosts.
func Start(t *testing.T, tb *testbed.Testbed, log zk.Logger, hosts []*testbed.Host, session, dial time.Duration) (*zk.Conn, <-chan zk.Event) {
	t.Helper()
	return gozk.Client{Timeout: session, Dialer: Dialer(tb, dial), Logger: log}.Start(t, Addresses(hosts)...)
}

// Create tries to create a znode until it exists.
func Create(t *testing.T, conn *zk.Conn, path string, data []byte) {
	t.Helper()
	eventually(t, "create "+path, func() error {
		if _, err := conn.Create(path, data, 0, zk.WorldACL(zk.PermAll)); !errors.Is(err, zk.ErrNodeExists) {
			return err
		}
		return nil
	})
}

// Children returns the paths that a server has below root, after a sync.
func Children(t *testing.T, conn *zk.Conn, root string) map[string]bool {
	t.Helper()
	have := make(map[string]bool)
	eventually(t, "the children of "+root, func() error {
		if _, err := conn.Sync(root); err != nil {
			return err
		}
		names, _, err := conn.Children(root)
		for _, name := range names {
			have[root+"/"+name] = true
		}
		return err
	})
	return have
}

// Srvr returns the answer of a server to srvr. It is empty, with an error, if the server does not serve or not answer in time.
func Srvr(ctx context.Context, from *testbed.Controller, address string, limit time.Duration) (fourletter.SrvrAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	text, err := fourletter.Client{Via: via{from}}.Ask(ctx, address, fourletter.Srvr)
	if err != nil {
		return fourletter.SrvrAnswer{}, err
	}
	return fourletter.ParseSrvr(text)
}

// Leader returns the index of the one server that leads, and its epoch. It is an error if one of the servers does not serve.
func Leader(ctx context.Context, from *testbed.Controller, addresses []string, limit time.Duration) (leader int, epoch uint32, err error) {
	leaders := 0
	for i, address := range addresses {
		switch answer, err := Srvr(ctx, from, address, limit); {
		case err != nil:
			return 0, 0, err
		case answer.Mode == "leader", answer.Mode == "standalone":
			leader, epoch, leaders = i, answer.Zxid.Epoch(), leaders+1
		case answer.Mode != "follower" && answer.Mode != "observer":
			return 0, 0, fmt.Errorf("%s has the mode %q", address, answer.Mode)
		}
	}
	if leaders != 1 {
		return 0, 0, fmt.Errorf("there are %d leaders", leaders)
	}
	return leader, epoch, nil
}

type via struct{ from *testbed.Controller }

func (v via) Dial(ctx context.Context, address string) (net.Conn, error) {
	return v.from.Dial(ctx, "tcp", address)
}
