package client

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/ensemble"
)

// A standalone Apache server never answers a client that connects while it starts. A pipe stands in for that connection.
func TestSessionSurvivesUnansweredHandshake(t *testing.T) {
	t.Parallel()
	const timeout = 10 * time.Second
	e := ensemble.Start(t, ensemble.Options{Config: map[string]string{"maxSessionTimeout": "10000"}})
	var b breaker
	dials := 0
	c := zkclient.Open(t, client.Config{Servers: e.Addrs(), Timeout: timeout, Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		if dials++; dials != 2 {
			return b.dial(ctx, network, address)
		}
		if end, _ := ctx.Deadline(); time.Until(end) > timeout/2 {
			t.Errorf("one attempt may take %v of the session's %v", time.Until(end), timeout)
		}
		silent, _ := net.Pipe()
		return silent, nil
	}})
	b.next.Store(beforeServer)
	_, err := c.Stat(t.Context(), "/")
	testutil.Must(t, err)
}
