// Package route connects to the servers of an inventory: over the network, or else through SSH to their hosts. No other
// package makes that choice.
//
//	route.go     the choice for one connection
//	tunnel.go    connections from a host
//	word.go      four-letter words, which zkctl on the host can also send
//	withheld.go  the words that a server answers only to its own host
//	logins.go    whether a command that needs no SSH otherwise logs in
//	key.go       the key of a server, for a client that has none
//	peers.go     whether the other hosts reach a port that this machine does not
package route

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/internal/hostname"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// HeadStart is how long the network may be silent before SSH is tried.
const HeadStart = time.Second

// A Memory has what a run has learned about the network. The zero value knows nothing.
type Memory struct {
	works    atomic.Bool // a server has accepted a connection from this machine
	silent   sync.Map    // addresses that gave no answer here, and accepted a connection on their hosts
	tunneled sync.Map    // names of the servers that were last reached on their hosts
	answered sync.Map    // by address: whether the last srvr was answered over the network
	withheld sync.Map    // by name: the error of the last Redial

	keyMu sync.Mutex
	key   *tls.Certificate // see Way.Key
}

// A Way leads to one server. It is safe for concurrent use.
type Way struct {
	Memory  *Memory
	Server  inventory.Server
	Timeout time.Duration // for a connection and for an answer; a login does not count
	OnlySSH bool          // the network is not tried

	// Host returns the connection to the server's host. It is called only when that is needed.
	Host func(context.Context) (transport.Host, error)

	// ReadKey reads a client certificate on that host. It is nil if none is needed from there.
	ReadKey func(context.Context, transport.Host, inventory.Server) (tls.Certificate, error)
}

// ErrNoHost is the error of [Way].Host if SSH is not to be used.
var ErrNoHost = errors.New("it can be reached only on its host, to which there is no connection")

// Tunneled reports whether the server was last reached on its host. w may be nil.
func (w *Way) Tunneled() bool {
	if w == nil {
		return false
	}
	_, is := w.Memory.tunneled.Load(w.Server.Name)
	return is
}

// connect chooses between the network and a tunnel.
func (w *Way) connect(ctx context.Context, address string) (net.Conn, error) {
	if w.Server.Connection == inventory.ConnectLocal {
		return w.direct(ctx, address)
	}
	if _, silent := w.Memory.silent.Load(address); silent || w.OnlySSH {
		conn, err := w.tunnel(ctx, address)
		if !conclusive(err) {
			w.Memory.silent.Delete(address)
		}
		return conn, err
	}
	direct := begin(ctx, func(ctx context.Context) (net.Conn, error) { return w.direct(ctx, address) })
	defer direct.abandon()
	answered := direct.endsWithin(HeadStart)
	if answered && direct.err == nil {
		return direct.take()
	}
	conn, err := w.tunnel(ctx, address)
	if err == nil && !answered {
		w.Memory.silent.Store(address, true)
	}
	if conclusive(err) {
		return conn, err
	}
	if noTunnel(err) && !direct.endsWithin(HeadStart) { // a word needs the rest of its time: see Ask
		return nil, &bothError{fmt.Errorf("dial tcp %s: %w", address, context.DeadlineExceeded), err}
	}
	conn, directErr := direct.take()
	if directErr == nil || errors.Is(err, ErrNoHost) {
		return conn, directErr
	}
	return nil, &bothError{directErr, err}
}

// conclusive reports whether the result of a tunnel shows the state of the server: it listens, or it does not.
func conclusive(err error) bool { return err == nil || errors.Is(err, errNotListening) }

func (w *Way) direct(ctx context.Context, address string) (net.Conn, error) {
	conn, err := dial(ctx, address, w.Timeout)
	if err == nil {
		w.Memory.works.Store(true)
		w.Memory.tunneled.Delete(w.Server.Name)
	}
	return conn, err
}

func (w *Way) tunnel(ctx context.Context, address string) (net.Conn, error) {
	host, err := w.Host(ctx)
	if err != nil {
		return nil, err
	}
	conn, err := w.dialOn(ctx, host, address)
	if err != nil {
		w.Memory.tunneled.Delete(w.Server.Name)
		return nil, err
	}
	w.Memory.tunneled.Store(w.Server.Name, true)
	return conn, nil
}

// dialOn connects to a port of the server from its own host.
func (w *Way) dialOn(ctx context.Context, host transport.Host, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, w.Timeout)
	defer cancel()
	_, port, _ := net.SplitHostPort(address)
	number, _ := strconv.Atoi(port) // the host refuses port 0
	conn, err := From{host}.Dial(ctx, OnHost(w.Server, number))
	if errors.Is(err, syscall.ECONNREFUSED) && w.Server.IsApache() { // the inventory does not have all of its zoo.cfg
		if bound, err := (From{host}).Dial(ctx, address); err == nil {
			return bound, nil
		}
	}
	return conn, err
}

// A bothError has the errors of the network and of SSH.
type bothError struct{ network, ssh error }

func (e *bothError) Error() string {
	line, _, _ := strings.Cut(e.ssh.Error(), "\n")
	return e.network.Error() + "; through SSH: " + line
}

func (e *bothError) Unwrap() error { return e.network }

// An attempt is a connection that is being opened.
type attempt struct {
	cancel context.CancelFunc
	done   chan struct{}
	conn   net.Conn
	err    error
}

func begin(ctx context.Context, open func(context.Context) (net.Conn, error)) *attempt {
	ctx, cancel := context.WithCancel(ctx)
	a := &attempt{cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(a.done)
		a.conn, a.err = open(ctx)
	}()
	return a
}

func (a *attempt) endsWithin(limit time.Duration) bool {
	select {
	case <-a.done:
		return true
	case <-time.After(limit):
		return false
	}
}

// take waits for the result.
func (a *attempt) take() (conn net.Conn, err error) {
	<-a.done
	conn, a.conn = a.conn, nil
	return conn, a.err
}

// abandon closes the connection, unless it was taken.
func (a *attempt) abandon() {
	a.cancel()
	if conn, _ := a.take(); conn != nil {
		_ = conn.Close() // nothing was sent
	}
}

// A Network opens TCP connections from this machine.
type Network func(ctx context.Context, address string) (net.Conn, error)

type networkKey struct{}

// WithNetwork returns a context in which n replaces the network of this machine. It is for simulations.
func WithNetwork(ctx context.Context, n Network) context.Context {
	return context.WithValue(ctx, networkKey{}, n)
}

func dial(ctx context.Context, address string, limit time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if n, ok := ctx.Value(networkKey{}).(Network); ok {
		return n(ctx, address)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// OnHost returns the host:port at which a port of a server is reached from its own machine. A port that is not for
// clients is taken for that of the AdminServer.
func OnHost(v inventory.Server, port int) string {
	key := "admin.serverAddress"
	switch port {
	case v.Ports.SecureClient:
		key = "secureClientPortAddress"
	case v.Ports.Client:
		key = "clientPortAddress"
	}
	host, _ := v.Config.Get(key)
	switch host {
	case "", "0.0.0.0":
		host = "127.0.0.1"
	case "::":
		host = "::1"
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}

// ClientBinding returns the key that binds the client port of a server to one address, and that address, or "".
func ClientBinding(v inventory.Server) (key, address string) {
	key = "clientPortAddress"
	if port, _ := v.ClientPort(); port == v.Ports.SecureClient {
		key = "secureClientPortAddress"
	}
	if address, _ = v.Config.Get(key); address == "0.0.0.0" || address == "::" {
		address = ""
	}
	return key, address
}

// boundToLoopback reports whether the inventory keeps the client port of a server to its own host.
func boundToLoopback(v inventory.Server) bool {
	_, address := ClientBinding(v)
	return NamesLoopback(address)
}

// NamesLoopback reports whether a name or an address is one of the loopback interface.
func NamesLoopback(host string) bool { return hostname.IsLoopback(host) }
