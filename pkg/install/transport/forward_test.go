package transport

import (
	"errors"
	"io"
	"net"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/freeport"
)

// greeter accepts connections on loopback, and sends hello to each.
func greeter(t *testing.T) string {
	t.Helper()
	return testutil.Serve(t, func(c net.Conn) {
		_, _ = io.WriteString(c, "hello") // the test notices what is missing
		c.Close()
	})
}

func TestConnect(t *testing.T) {
	addr := greeter(t)
	remote, _ := connected(t)
	for name, h := range map[string]Host{"over SSH": remote, "shared": NewRecall(Shared(remote)), "here": Local("here", nil)} {
		conn, err := Connect(testContext(t), h, addr)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got, err := io.ReadAll(conn)
		conn.Close()
		if string(got) != "hello" || err != nil {
			t.Errorf("%s: %q, %v", name, got, err)
		}
		if conn, err := Connect(testContext(t), h, freeport.Address(t)); err == nil {
			conn.Close()
			t.Errorf("%s: connected to a closed port", name)
		}
	}
}

func TestConnectProhibited(t *testing.T) {
	h, _ := connected(t, "AllowTcpForwarding no")
	conn, err := Connect(testContext(t), h, greeter(t))
	if err == nil {
		conn.Close()
	}
	if !errors.Is(err, ErrForwarding) {
		t.Errorf("%v", err)
	}
}
