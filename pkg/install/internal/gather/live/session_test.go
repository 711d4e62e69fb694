package live

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/client"
)

// A server that does not serve closes the connection, and one that hangs never answers. Neither is asked a second time.
func TestSessionUsesOneConnection(t *testing.T) {
	for name, tc := range map[string]struct {
		closes bool
		limit  time.Duration
		want   error
	}{
		"closes": {true, time.Hour, client.ErrConnectionLost},
		"hangs":  {false, 10 * time.Millisecond, os.ErrDeadlineExceeded},
	} {
		ours, theirs := net.Pipe()
		t.Cleanup(func() { _ = theirs.Close() })
		if tc.closes {
			_ = theirs.Close()
		}
		if _, err := OpenSession(t.Context(), ours, "pipe", tc.limit, nil); !errors.Is(err, tc.want) {
			t.Errorf("a server that %s: %v, want %v", name, err, tc.want)
		}
	}
}
