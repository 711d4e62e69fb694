package probe

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/zkctl/zkctl/inventory"
)

// channel has no deadlines, like a connection by way of SSH.
type channel struct{ net.Conn }

func (channel) SetDeadline(time.Time) error { return errors.ErrUnsupported }

// Another ensemble may listen on this machine at the loopback address that a remote server has for its clients.
func TestDialRemoteLoopback(t *testing.T) {
	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	v := inventory.Server{Address: "zk1.invalid", ClientAddress: "127.0.0.1"}
	v.Ports.Client = other.Addr().(*net.TCPAddr).Port
	forwarded, end := net.Pipe()
	defer func() { _ = end.Close() }()
	m := &Host{Connect: func(context.Context, string) (net.Conn, error) { return channel{forwarded}, nil }}
	conn, err := Dial(t.Context(), m, v)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
		t.Fatal(err)
	}
	go func() {
		_, _ = io.WriteString(end, "host") // the test notices what is missing
		_ = end.Close()
	}()
	if got, err := io.ReadAll(conn); string(got) != "host" || err != nil {
		t.Errorf("with a connection to the host: %q, %v", got, err)
	}
	if _, err := Dial(t.Context(), nil, v); err == nil {
		t.Error("without a connection to the host, it connects to this machine")
	}
}
