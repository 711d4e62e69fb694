// Package probe asks servers for their state, over the network or on their hosts, and checks that clients can connect to
// them. It changes nothing.
package probe

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// A Host is a machine on which a server can be asked, or from which a port can be tried.
type Host struct {
	driver.Host
	Local bool // it is this machine
	// Resolve returns the address that a server on the machine uses for a name. It is nil if that is unknown.
	Resolve func(name string) netip.Addr
	// Connect opens a connection from the machine. It may be nil.
	Connect func(ctx context.Context, address string) (net.Conn, error)
}

// Status asks one server over the network, at the port in the inventory. If that fails, it asks on the server's
// own machine m, which is nil if there is no connection to it.
func Status(ctx context.Context, m *Host, v inventory.Server) fourletter.Status {
	if v.Connection == inventory.ConnectLocal {
		return Ask(ctx, Timeout, v, LocalEndpoint(v))
	}
	if m == nil {
		return Ask(ctx, DirectTimeout, v, clientEndpoint(v))
	}
	if m.Local {
		return Ask(ctx, Timeout, v, clientEndpoint(v))
	}
	status := Ask(ctx, DirectTimeout, v, clientEndpoint(v))
	if status.State != fourletter.Unreachable || ctx.Err() != nil {
		return status
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	if inside, err := m.statusFromHost(ctx, v); err == nil && inside.State != fourletter.Unreachable {
		inside.Address = status.Address
		return inside
	}
	return status
}

// StatusByConfig asks a server on its machine, at the port in a zoo.cfg there. address names it in the result.
func (m *Host) StatusByConfig(ctx context.Context, program, config, address string) fourletter.Status {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	return fourletter.StatusFrom(address, func(word string) ([]byte, error) {
		res, err := m.Conn.Run(ctx, transport.Command{Argv: []string{program, "4lw", "--config", config, word}, Reads: true})
		return res.Stdout, err
	})
}

// Ask asks a server at an address, with TLS if the inventory says so.
func Ask(ctx context.Context, timeout time.Duration, v inventory.Server, address string) fourletter.Status {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conf, err := ClientTLS(v)
	if err != nil {
		return fourletter.Unasked(address, err)
	}
	return fourletter.Client{TLS: conf}.Status(ctx, address)
}

// statusFromHost asks a server on its own machine with `zkctl 4lw`. This works if the network permits only SSH. It
// opens a listener on the loopback interface that forwards each request to that command.
func (m *Host) statusFromHost(ctx context.Context, v inventory.Server) (fourletter.Status, error) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return fourletter.Status{}, err
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			conn, err := lis.Accept()
			if err != nil {
				return
			}
			wg.Go(func() { m.answer(ctx, v, conn) })
		}
	})
	status := fourletter.Client{}.Status(ctx, lis.Addr().String())
	err = lis.Close()
	wg.Wait()
	return status, err
}

// answer reads a four-letter word from conn, sends it to the server on its machine, and writes the answer to conn.
func (m *Host) answer(ctx context.Context, v inventory.Server, conn net.Conn) {
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	word := make([]byte, 4)
	if n, err := conn.Read(word); err != nil || n != len(word) {
		return
	}
	if _, secure := v.ClientPort(); v.IsApache() && !secure && m.forward(ctx, LocalEndpoint(v), word, conn) { // the host may have no zkctl
		return
	}
	res, err := m.Conn.Run(ctx, transport.Command{Argv: Command(v, string(word)), Reads: true})
	var exit *transport.ExitError
	if err != nil && !errors.As(err, &exit) {
		return
	}
	if exit != nil && bytes.Contains(exit.Stderr, []byte(fourletter.ErrNotServing.Error())) { // zkctl 4lw prints this answer as an error
		res.Stdout = []byte(fourletter.NotServingAnswer)
	}
	_, _ = conn.Write(res.Stdout) // if this fails, the client gets an incomplete answer and reports that
}

// forward sends a word from the machine to an address, and copies the answer to w. It reports whether it could connect.
func (m *Host) forward(ctx context.Context, address string, word []byte, w io.Writer) bool {
	if m.Connect == nil {
		return false
	}
	server, err := m.Connect(ctx, address)
	if err != nil {
		return false
	}
	hangUp := func() { _ = server.Close() }
	defer hangUp()
	defer context.AfterFunc(ctx, hangUp)()
	if _, err := server.Write(word); err == nil {
		_, _ = io.Copy(w, server) // the client reports an incomplete answer
	}
	return true
}

// Until calls is at every interval until it returns true or ctx ends.
func Until(ctx context.Context, interval time.Duration, is func() bool) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for !is() {
		select {
		case <-ctx.Done():
			if err := context.Cause(ctx); !errors.Is(err, context.DeadlineExceeded) {
				return err
			}
			return errors.New("timed out")
		case <-tick.C:
		}
	}
	return nil
}
