package server

import (
	"net"
	"os"
	"os/exec"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// heldByAnother makes another process listen on an address.
func heldByAnother(t *testing.T, address *net.TCPAddr) {
	t.Helper()
	l, err := net.ListenTCP("tcp", address)
	testutil.Must(t, err)
	socket, err := l.File()
	testutil.Must(t, err)
	other := exec.CommandContext(t.Context(), "cat")
	other.ExtraFiles = []*os.File{socket}
	testutil.StartPiped(t, other)
	testutil.Must(t, socket.Close())
	testutil.Must(t, l.Close())
}

func TestOwnPortIsNoConflict(t *testing.T) {
	port := testutil.Listen(t).Addr().(*net.TCPAddr).Port
	check := func(next string, accepted bool) {
		t.Helper()
		// The running configuration lacks the port, as that of a member that reconfig has added does.
		if err := checkNext(t.Context(), &config.Config{}, &config.Config{ClientPortAddress: next, ClientPort: port}); (err == nil) != accepted {
			t.Errorf("to %q: %v", next, err)
		}
	}
	for _, next := range []string{"127.0.0.1", "localhost", "", "0.0.0.0", "127.0.0.2"} {
		check(next, true)
	}
	heldByAnother(t, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2), Port: port})
	check("127.0.0.1", true)
	check("127.0.0.2", false)
	check("", false)
}
