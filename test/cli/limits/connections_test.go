package limits

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil/rawconn"
	"github.com/zkctl/zkctl/test/ensemble"
)

// A server at maxCnxns still answers four-letter words, but it is not healthy.
func TestStatusReportsFullServer(t *testing.T) {
	e := ensemble.Start(t, ensemble.Options{Config: map[string]string{"maxCnxns": "1"}})
	open(t, e.Addr(1))
	ensemble.Eventually(t, "connections-full", func() bool {
		conn, err := net.DialTimeout("tcp", e.Addr(1), ensemble.Patience)
		check(t, err)
		defer conn.Close()
		if _, err := rawconn.Handshake(conn, 10*time.Second, false); err == nil {
			t.Fatal("the server accepts a second client")
		}
		out := zkctl(t, e.ConnectString(), "status").out
		return strings.Contains(out, "DEGRADED") && strings.Contains(out, "connections-full") && strings.Contains(out, "maxCnxns")
	})
}
