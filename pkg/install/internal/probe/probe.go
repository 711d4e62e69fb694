// Package probe asks servers for their state, over the network or on their hosts, and checks that clients can connect to
// them. It changes nothing.
package probe

import (
	"bytes"
	"context"
	"errors"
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
	if _, err := ClientTLS(v); err != nil && m != nil {
		return m.StatusByConfig(ctx, v.Paths.Binary, v.ConfigFile(), clientEndpoint(v))
	}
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
	inside := fourletter.StatusFrom(status.Address, func(word string) ([]byte, error) { return m.askOnHost(ctx, v, word) })
	if inside.State != fourletter.Unreachable {
		return inside
	}
	return status
}

// StatusByConfig asks a server on its machine, at the port in a zoo.cfg there. address names it in the result.
func (m *Host) StatusByConfig(ctx context.Context, program, config, address string) fourletter.Status {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	return fourletter.StatusFrom(address, func(word string) ([]byte, error) {
		return m.askWith(ctx, []string{program, "4lw", "--config", config, word})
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
	address = fourletter.WithPort(address)
	return statusFrom(address, func(word string) ([]byte, error) { return fourletter.Client{TLS: conf}.Ask(ctx, address, word) })
}

// headStart is how long the other words wait for the answer to srvr, which would count their connections as clients.
const headStart = 30 * time.Millisecond

// statusFrom is [fourletter.StatusFrom], but the words for a distant server are on their way at the same time.
func statusFrom(address string, ask func(word string) ([]byte, error)) fourletter.Status {
	early := make(map[string]func() ([]byte, error))
	for _, word := range []string{fourletter.Mntr, fourletter.Envi} {
		answer := sync.OnceValues(func() ([]byte, error) { return ask(word) })
		defer time.AfterFunc(headStart, func() { _, _ = answer() }).Stop()
		early[word] = answer
	}
	return fourletter.StatusFrom(address, func(word string) ([]byte, error) {
		if answer := early[word]; answer != nil {
			delete(early, word) // a repeated word needs a new answer
			return answer()
		}
		return ask(word)
	})
}

// askOnHost asks a server on its own machine. This works if the network permits only SSH.
func (m *Host) askOnHost(ctx context.Context, v inventory.Server, word string) ([]byte, error) {
	if _, secure := v.ClientPort(); v.IsApache() && !secure && m.Connect != nil { // the host may have no zkctl
		if conn, err := m.Connect(ctx, LocalEndpoint(v)); err == nil {
			return exchange(ctx, conn, word)
		}
	}
	return m.askWith(ctx, Command(v, word))
}

// askWith returns the answer that a command `zkctl 4lw` gets.
func (m *Host) askWith(ctx context.Context, argv []string) ([]byte, error) {
	res, err := m.Conn.Run(ctx, transport.Command{Argv: argv, Reads: true})
	var exit *transport.ExitError
	if errors.As(err, &exit) && bytes.Contains(exit.Stderr, []byte(fourletter.ErrNotServing.Error())) { // it prints this answer as an error
		return []byte(fourletter.NotServingAnswer), nil
	}
	return res.Stdout, err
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
