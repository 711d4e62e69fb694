package live

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"
	"path"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/internal/hostread"
	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// Way returns the way to a server, and the address of its client port.
func (pr *Prober) Way(v inventory.Server) (way *route.Way, address string) {
	m := pr.Hosts.ConnectedTo(v)
	way = &route.Way{Memory: &pr.routes, Server: v, Timeout: spec.Timeout,
		OnlySSH: route.NamesLoopback(v.ClientAddress) && !route.NamesLoopback(v.Address), // here, another ensemble may have that address
		Host: func(context.Context) (transport.Host, error) {
			if m == nil {
				return nil, route.ErrNoHost
			}
			return m.Host, nil
		}}
	if hostread.LendsKey(v) {
		way.ReadKey = hostread.Key
	}
	if v.Connection == inventory.ConnectLocal {
		return way, spec.LocalEndpoint(v)
	}
	if m == nil {
		way.Timeout = spec.DirectTimeout
	}
	return way, spec.ClientEndpoint(v)
}

// clientTLS is [spec.ClientTLS]. Without the files of managed TLS, it trusts what the server trusts, and shows no certificate.
func (pr *Prober) clientTLS(ctx context.Context, v inventory.Server) (*tls.Config, error) {
	conf, err := spec.ClientTLS(v)
	if m := pr.Hosts.ConnectedTo(v); errors.Is(err, fs.ErrNotExist) && m != nil && v.TLS.ByZkctl() {
		var text []byte
		text, err = m.Host.ReadFile(ctx, path.Join(v.ManagedTLSDir(), authority.CertFile))
		conf = &tls.Config{MinVersion: tls.VersionTLS12, ServerName: spec.TLSFiles(v).ServerName, RootCAs: x509.NewCertPool()}
		conf.RootCAs.AppendCertsFromPEM(text)
	}
	return conf, err
}

// Ask sends a word to a server. The answer may be a long list.
func (pr *Prober) Ask(ctx context.Context, v inventory.Server, word string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*spec.Timeout)
	defer cancel()
	conf, err := pr.clientTLS(ctx, v)
	if err != nil {
		return nil, err
	}
	way, address := pr.Way(v)
	return way.Ask(ctx, conf, address, word)
}

// Status returns the state of a server in the ensemble. Clients may be unable to connect to it: see [Prober.CheckClients].
func (pr *Prober) Status(ctx context.Context, v inventory.Server) fourletter.Status {
	way, address := pr.Way(v)
	conf, err := spec.ClientTLS(v)
	status := fourletter.Unasked(address, err)
	if err == nil {
		_, _ = way.Key(ctx) // before the time runs; the handshake reports an error
		asking, cancel := context.WithTimeout(ctx, spec.DirectTimeout+way.Timeout)
		defer cancel()
		status = statusFrom(address, func(word string) ([]byte, error) { return way.Ask(asking, conf, address, word) })
	}
	m := pr.Hosts.ConnectedTo(v)
	if status.State != fourletter.Unreachable || m == nil {
		return status
	}
	// The inventory may not have the port or the certificates with which the server runs.
	absent := errors.Is(status.Err, syscall.ECONNREFUSED) || errors.Is(status.Err, context.DeadlineExceeded)
	moving := !pr.State.Found[v.Name].Apache && (pr.State.ListensElsewhere(v) || conf != nil && slices.ContainsFunc(pr.Hosts.Servers, pr.State.ListensElsewhere))
	if err == nil && !moving && (absent || m.Local) {
		return status
	}
	own := fourletter.StatusFrom(address, func(word string) ([]byte, error) { return way.AskByConfig(ctx, m.Installed(v).ConfigFile(), word) })
	if own.State != fourletter.Unreachable || err != nil {
		return own
	}
	return status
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

// Connections returns the clients of a server. If it runs a release that does not tell their logins, they have none.
func (pr *Prober) Connections(ctx context.Context, v inventory.Server) ([]fourletter.ConnectionLogin, error) {
	a, err := parsed(ctx, pr, v, fourletter.Logn, fourletter.ParseLogn)
	if !errors.Is(err, fourletter.ErrEmpty) {
		return a.Logins, err
	}
	cons, err := parsed(ctx, pr, v, fourletter.Cons, fourletter.ParseCons)
	for _, c := range cons.Connections {
		if c.Session != nil && c.Session.ID != 0 {
			a.Logins = append(a.Logins, fourletter.ConnectionLogin{Address: c.Address, Session: int64(c.Session.ID)})
		}
	}
	return a.Logins, err
}

// sessions returns the sessions of the whole ensemble, with or without a connection.
func (pr *Prober) sessions(ctx context.Context, v inventory.Server) (map[fourletter.SessionID]bool, error) {
	dump, err := parsed(ctx, pr, v, fourletter.Dump, fourletter.ParseDump)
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

// parsed returns the answer to a word.
func parsed[A any](ctx context.Context, pr *Prober, v inventory.Server, word string, parse func([]byte) (A, error)) (none A, err error) {
	text, err := pr.Ask(ctx, v, word)
	if err != nil {
		return none, err
	}
	return parse(text)
}
