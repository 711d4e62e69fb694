package load

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/bench"
	"github.com/zkctl/zkctl/test/ensemble"
)

// TestFollowerLags delays a follower while the znodes of a load are created on the leader. The load must find them on both.
func TestFollowerLags(t *testing.T) {
	e := ensemble.Start(t, steady())
	leader, follower := e.WaitLeader(), e.Follower()
	cfg := config(e)
	cfg.Client.Servers, cfg.Connections, cfg.Keys = []string{e.Addr(leader), e.Addr(follower)}, 2, 3
	var control sync.Once
	cfg.Client.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		control.Do(func() { addr = e.Addr(leader) })
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	b, err := bench.Open(t.Context(), cfg)
	testutil.Must(t, err)
	_, err = b.Run(t.Context(), bench.Load{Kind: bench.Create, Duration: time.Millisecond}) // connects
	testutil.Must(t, err)
	e.OneWay(leader, follower)
	defer time.AfterFunc(300*time.Millisecond, e.Heal).Stop()
	if _, err := b.Run(t.Context(), bench.Load{Kind: bench.Watch, Watched: 3, Duration: time.Millisecond}); err != nil {
		t.Error(err)
	}
	if err := b.Close(t.Context()); err != nil {
		t.Error(err)
	}
}
