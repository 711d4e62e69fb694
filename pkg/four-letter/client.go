package fourletter

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/pkg/server/certname"
)

const (
	defaultTimeout = 5 * time.Second
	defaultPort    = "2181"
	maxAnswer      = 64 << 20 // in bytes, for the words that do not list connections, sessions or watches
)

// Client sends words to servers. The zero Client does not use TLS. It can be used from many
// goroutines.
type Client struct {
	// TLS is the TLS configuration; nil means a plain connection. An empty ServerName is
	// replaced by the host of the server. A certificate without alternative names is valid for
	// its common name, like those of many Java servers.
	TLS *tls.Config
	// Timeout limits the connection and the answer, if ctx has no deadline; 0 means 5 s. It starts
	// again with every 256 KiB of an answer.
	Timeout time.Duration
	// Via opens the connections; nil means TCP from this machine. It must limit its own time: Timeout
	// starts when it has connected.
	Via Dialer
}

// A Dialer opens a connection to an address, for example through a tunnel.
type Dialer interface {
	Dial(ctx context.Context, address string) (net.Conn, error)
}

// A redialer is a Dialer with a second way to a server.
type redialer interface {
	// Redial gets the error of a word, or nil. It returns a connection on which the server tells more, or nil.
	Redial(ctx context.Context, address, word string, err error) net.Conn
}

// opened is a Dialer that has its result already.
type opened struct {
	conn net.Conn
	err  error
}

func (o opened) Dial(context.Context, string) (net.Conn, error) { return o.conn, o.err }

// AskError is the error of a word, with the server and a remedy.
type AskError struct {
	Word, Address string
	Err           error  // wraps a sentinel of this package, or comes from package net
	Try           string // an instruction, without a full stop
}

// Error returns the error in one line, without Try.
func (e *AskError) Error() string { return fmt.Sprintf("%s %s: %v", e.Word, e.Address, e.Err) }

// Unwrap returns Err.
func (e *AskError) Unwrap() error { return e.Err }

// Remedy returns Try.
func (e *AskError) Remedy() string { return e.Try }

// Ask sends a word to a server without TLS, see [Client.Ask].
func Ask(ctx context.Context, address, word string) ([]byte, error) {
	return Client{}.Ask(ctx, address, word)
}

// Ask sends the word to a server and returns its complete answer. The address is host or host:port;
// the default port is 2181. An error is an [AskError]. It wraps [ErrBadWord], [ErrNotWhitelisted],
// [ErrNotServing], [ErrEmpty] or an error of the network.
func (c Client) Ask(ctx context.Context, address, word string) ([]byte, error) {
	return c.ask(ctx, address, word, word, nil)
}

// AskWith is Ask for a word that a line with its argument follows.
func (c Client) AskWith(ctx context.Context, address, word, argument string) ([]byte, error) {
	return c.ask(ctx, address, word, word+" "+argument+"\n", nil)
}

func (c Client) ask(ctx context.Context, address, word, request string, login func(Step) error) ([]byte, error) {
	if !isWord(word) {
		return nil, &AskError{word, address, ErrBadWord, "write one of " + strings.Join(Words(), ", ")}
	}
	address = WithPort(address)
	answer, err := c.askOnce(ctx, address, word, request, login)
	if via, ok := c.Via.(redialer); ok {
		if conn := via.Redial(ctx, address, word, err); conn != nil {
			c.Via = opened{conn: conn}
			return c.askOnce(ctx, address, word, request, login)
		}
	}
	return answer, err
}

func (c Client) askOnce(ctx context.Context, address, word, request string, login func(Step) error) ([]byte, error) {
	answer, err := c.exchange(ctx, address, word, request, login)
	if err == nil && len(answer) < 2*len(NotServingAnswer) {
		err = refusal(string(answer))
	}
	if err == nil && isCut(word, answer) {
		err = fmt.Errorf("%w: %w after %d bytes", ErrFormat, errCut, len(answer))
	}
	if err != nil {
		return nil, &AskError{word, address, err, c.advice(word, address, err)}
	}
	return answer, nil
}

func isWord(s string) bool {
	return len(s) == 4 && strings.Trim(s, "abcdefghijklmnopqrstuvwxyz") == ""
}

// WithPort adds ZooKeeper's client port, 2181, to an address without a port. An IPv6 host may have
// brackets.
func WithPort(address string) string {
	if _, _, err := net.SplitHostPort(address); err == nil {
		return address
	}
	return net.JoinHostPort(strings.Trim(address, "[]"), defaultPort)
}

func (c Client) exchange(ctx context.Context, address, word, request string, login func(Step) error) ([]byte, error) {
	if c.Via != nil {
		conn, err := c.Via.Dial(ctx, address)
		c.Via = opened{conn, err}
	}
	dialing, watch := ctx, func(r io.Reader) io.Reader { return r }
	if _, ok := ctx.Deadline(); !ok {
		timeout := cmp.Or(c.Timeout, defaultTimeout)
		var stopDial, stop func()
		dialing, stopDial = context.WithTimeout(ctx, timeout)
		defer stopDial()
		ctx, watch, stop = limit.Paced(ctx, timeout)
		defer stop()
	}
	conn, err := c.Dial(dialing, address)
	if c.TLS != nil && dialing.Err() == nil && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)) {
		return nil, ErrEmpty // a port without TLS closes the connection during the handshake
	}
	if errors.Is(err, os.ErrDeadlineExceeded) { // the socket has noticed the deadline before the context
		return nil, fmt.Errorf("%w: %w", err, context.DeadlineExceeded)
	}
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	// If ctx is cancelled, closing the connection ends a read.
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	var answer []byte
	if login != nil {
		err = logIn(conn, login)
	}
	if err == nil {
		answer, err = converse(conn, watch(conn), word, request)
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return answer, err
}

// Dial connects to a server, with TLS if the client has a TLS configuration. The server's
// certificate must be valid for ServerName or, if that is empty, for the host of address.
func (c Client) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := c.connect(ctx, address)
	if err != nil || c.TLS == nil {
		return conn, err
	}
	conf := c.TLS.Clone()
	if conf.ServerName == "" {
		conf.ServerName, _, _ = net.SplitHostPort(address)
	}
	if !conf.InsecureSkipVerify {
		conf = certname.Rule{Roots: conf.RootCAs, Host: conf.ServerName, Now: conf.Time}.Apply(conf)
	}
	secure := tls.Client(conn, conf)
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = conn.Close() // the handshake has the error
		return nil, err
	}
	return secure, nil
}

func (c Client) connect(ctx context.Context, address string) (net.Conn, error) {
	if c.Via != nil {
		return c.Via.Dial(ctx, address)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

func converse(w io.Writer, r io.Reader, word, request string) ([]byte, error) {
	if _, err := io.WriteString(w, request); err != nil {
		return nil, err
	}
	most := maxAnswer
	if isList(word) || request != word {
		most = limit.Answer
	}
	answer, err := io.ReadAll(io.LimitReader(r, int64(most)+1))
	switch {
	case len(answer) > most:
		return nil, fmt.Errorf("%w: it is longer than %d bytes", ErrFormat, most)
	case len(answer) > 0 && (err == nil || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, io.ErrUnexpectedEOF)):
		return answer, nil // a server that closes early may reset the connection after its answer
	case err != nil && !errors.Is(err, syscall.ECONNRESET):
		return nil, err
	}
	if word == Hash && err == nil {
		return nil, nil // a new server has no digests yet
	}
	return nil, ErrEmpty
}

// orTooMany is the other reason for which a server closes a connection without an answer.
const orTooMany = "; if it is, this address may have all the connections that maxClientCnxns allows: ask from another one. " +
	"An Apache server at maxCnxns refuses all addresses"

// advice returns the remedy for an error.
func (c Client) advice(word, address string, err error) string {
	host, port, _ := net.SplitHostPort(address)
	var dns *net.DNSError
	if do := TLSAdvice(host, port, err); do != "" {
		return do
	}
	switch {
	case errors.Is(err, ErrNotWhitelisted):
		return fmt.Sprintf("add 4lw.commands.whitelist=srvr,%s (or *) to zoo.cfg on %s and restart the server there", word, host)
	case errors.Is(err, ErrLoginRefused):
		return "check the user and the password"
	case errors.Is(err, errCut):
		return fmt.Sprintf("ask again; if the answer is cut again, look at the log of the server on %s", host)
	case errors.Is(err, context.DeadlineExceeded) && isList(word) && !errors.As(err, new(*net.OpError)):
		return "raise --timeout: a server with many clients, ephemerals or watches needs time to list them"
	case errors.Is(err, ErrNotServing):
		return "look at the other servers of the ensemble: without a majority none of them serves"
	case errors.Is(err, ErrEmpty) && c.TLS == nil:
		return fmt.Sprintf("check that port %s is the client port and not one for TLS, the quorum or elections (--tls asks over TLS)", port) + orTooMany
	case errors.Is(err, ErrEmpty):
		return fmt.Sprintf("check that port %s is the secure client port (--tls=false asks without TLS)", port) + orTooMany
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Sprintf("check on %s that the server runs and that clientPort in its zoo.cfg is %s", host, port)
	case errors.As(err, &dns):
		return fmt.Sprintf("check the host name %s", host)
	case isTimeout(err):
		return fmt.Sprintf("check that %s is up and that no firewall drops connections to port %s; an Apache server at its limit of open files is also silent", host, port)
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH):
		return fmt.Sprintf("check the route from here to %s", host)
	}
	return fmt.Sprintf("look at the log of the server on %s", host)
}

func isTimeout(err error) bool {
	var timeout net.Error
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) || errors.As(err, &timeout) && timeout.Timeout()
}
