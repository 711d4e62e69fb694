package probe

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"path"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// Dial connects to the client port of a server. If that fails, it connects from the server's machine m, which may be nil.
func Dial(ctx context.Context, m *Host, v inventory.Server) (net.Conn, error) {
	conf, err := ClientTLS(v)
	if errors.Is(err, fs.ErrNotExist) && m != nil && v.TLS.ByZkctl() { // trust what the server trusts, and show no certificate
		var text []byte
		text, err = m.Conn.ReadFile(ctx, path.Join(v.ManagedTLSDir(), authority.CertFile))
		conf = &tls.Config{MinVersion: tls.VersionTLS12, ServerName: TLSFiles(v).ServerName, RootCAs: x509.NewCertPool()}
		conf.RootCAs.AppendCertsFromPEM(text)
	}
	if err != nil {
		return nil, err
	}
	address, remote := clientEndpoint(v), m == nil || !m.Local
	if v.Connection == inventory.ConnectLocal {
		address, remote = LocalEndpoint(v), false
	}
	// The loopback address of another machine must not be tried here, where another ensemble may listen on it.
	err = errors.New("its client address " + address + " can be reached only on its host")
	if !remote || !NamesLoopback(v.ClientAddress) || NamesLoopback(v.Address) {
		direct, cancel := context.WithTimeout(ctx, Timeout)
		defer cancel()
		var conn net.Conn
		if conn, err = (fourletter.Client{TLS: conf}).Dial(direct, address); err == nil {
			return conn, nil
		}
	}
	if !remote || m == nil || m.Connect == nil {
		return nil, err
	}
	conn, forwardErr := m.Connect(ctx, LocalEndpoint(v))
	switch {
	case forwardErr != nil:
		return nil, fmt.Errorf("%w; by way of SSH: %w", err, forwardErr)
	case conf != nil:
		return tls.Client(withDeadlines(conn), conf), nil
	}
	return withDeadlines(conn), nil
}

// withDeadlines returns a connection to the same peer that supports deadlines. Those of SSH do not.
func withDeadlines(conn net.Conn) net.Conn {
	ours, theirs := net.Pipe()
	relay := func(to, from net.Conn) {
		_, _ = io.Copy(to, from) // the user of the connection sees that it has ended
		_ = to.Close()
	}
	go relay(conn, theirs)
	go relay(theirs, conn)
	return ours
}

// ask sends a word by way of [Dial], and parses the answer.
func ask[A any](ctx context.Context, m *Host, v inventory.Server, word string, parse func([]byte) (A, error)) (none A, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*Timeout)
	defer cancel()
	conn, err := Dial(ctx, m, v)
	if err != nil {
		return none, err
	}
	text, err := exchange(ctx, conn, word)
	if err != nil {
		return none, err
	}
	return parse(text)
}

// exchange sends a word, reads the answer, and closes the connection.
func exchange(ctx context.Context, conn net.Conn, word string) ([]byte, error) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if _, err := io.WriteString(conn, word); err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.LimitReader(conn, limit.Answer))
	if err != nil && len(text) > 0 || ctx.Err() != nil { // a server that does not know the word may reset the connection
		return nil, errors.Join(context.Cause(ctx), err)
	}
	return text, nil
}

// Logins returns the clients of a server. If it runs a release that does not tell their logins, they have none.
func Logins(ctx context.Context, m *Host, v inventory.Server) ([]fourletter.ConnectionLogin, error) {
	a, err := ask(ctx, m, v, fourletter.Logn, fourletter.ParseLogn)
	if !errors.Is(err, fourletter.ErrEmpty) {
		return a.Logins, err
	}
	cons, err := ask(ctx, m, v, fourletter.Cons, fourletter.ParseCons)
	for _, c := range cons.Connections {
		if c.Session != nil && c.Session.ID != 0 {
			a.Logins = append(a.Logins, fourletter.ConnectionLogin{Address: c.Address, Session: int64(c.Session.ID)})
		}
	}
	return a.Logins, err
}

// Sessions returns the sessions of the whole ensemble, with or without a connection.
func Sessions(ctx context.Context, m *Host, v inventory.Server) (map[fourletter.SessionID]bool, error) {
	dump, err := ask(ctx, m, v, fourletter.Dump, fourletter.ParseDump)
	all := make(map[fourletter.SessionID]bool)
	for _, set := range dump.Sets {
		for _, id := range set.Sessions {
			all[id] = true
		}
	}
	for _, s := range dump.Global {
		all[s.ID] = true
	}
	return all, err
}
