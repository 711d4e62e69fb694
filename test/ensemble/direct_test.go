package ensemble

import (
	"net"
	"os"
	"slices"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
)

// TestConnections finds a connection of this process.
func TestConnections(t *testing.T) {
	need.Program(t, "ss", "iproute2")
	l := testutil.Listen(t)
	c, err := net.Dial("tcp", l.Addr().String())
	testutil.Must(t, err)
	defer c.Close()
	own, all := socketsOf(os.Getpid()), connections("127.0.0.0/24")
	if !slices.ContainsFunc(all, func(x connection) bool {
		return own[x.inode] && x.local.String() == c.LocalAddr().String() && x.remote.String() == l.Addr().String()
	}) {
		t.Errorf("%s to %s is not among %d connections", c.LocalAddr(), l.Addr(), len(all))
	}
}
