package live

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/login"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/client"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/acltree"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/authplan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

const (
	ConfigNode    = "/zookeeper/config"
	StartAdvice   = "zkctl status shows which servers do not serve, and zkctl start starts them; if a majority is lost for good, use zkctl recover"
	ClientTimeout = 30 * time.Second // for all requests of a client; also its session timeout
)

// LogIn opens a session on a connection, and authenticates it. sasl may be nil.
func LogIn(ctx context.Context, conn net.Conn, server string, creds spec.Credentials, sasl *client.SASL) (*client.Client, error) {
	c, err := OpenSession(ctx, conn, server, ClientTimeout, sasl)
	if err != nil {
		return nil, err
	}
	if err := Request(ctx, ClientTimeout, AddTo(creds, c)); err != nil {
		_ = c.Close() // if that fails, the session expires
		return nil, err
	}
	return c, nil
}

// OpenSession opens a session on a connection. The client ends with that connection or with ctx. It does not connect again,
// because its callers examine one server, or choose the next one themselves. Kerberos finds the principal of the server by its
// address. sasl may be nil.
func OpenSession(ctx context.Context, conn net.Conn, server string, limit time.Duration, sasl *client.SASL) (*client.Client, error) {
	alive, lose := context.WithCancelCause(ctx)
	opening, cancel := context.WithTimeoutCause(alive, limit, os.ErrDeadlineExceeded)
	defer cancel()
	used := false
	c, err := client.Open(opening, client.Config{
		Servers: []string{server}, Timeout: ClientTimeout, SASL: sasl,
		Dial: func(context.Context, string, string) (net.Conn, error) {
			if used {
				lose(client.ErrConnectionLost)
				return nil, client.ErrConnectionLost
			}
			used = true
			return conn, nil
		},
	})
	if err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("the server did not open a session: %w", cmp.Or(context.Cause(opening), err))
	}
	context.AfterFunc(alive, c.Leave)
	return c, nil
}

// AddTo returns the request that authenticates a client.
func AddTo(creds spec.Credentials, c *client.Client) func(context.Context) error {
	return func(ctx context.Context) error {
		if creds.Scheme == "" {
			return nil
		}
		return c.AddAuth(ctx, creds.Scheme, creds.Secret)
	}
}

// Request calls send with a time limit. Its error lacks the operation and the path, because the callers name these.
func Request(ctx context.Context, limit time.Duration, send func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, os.ErrDeadlineExceeded)
	defer cancel()
	err := send(ctx)
	if errors.Is(err, client.ErrClosed) { // see OpenSession
		return client.ErrConnectionLost
	}
	if e, ok := errors.AsType[*client.Error](err); ok {
		return e.Err
	}
	return err
}

// ReadMembers reads the member list. The sync before it makes sure that the list includes all changes acknowledged so far.
func ReadMembers(ctx context.Context, c *client.Client) (text string, err error) {
	err = Request(ctx, ClientTimeout, func(ctx context.Context) error {
		if err := c.Sync(ctx, ConfigNode); err != nil {
			return err
		}
		text, _, err = c.Members(ctx)
		return err
	})
	return text, err
}

// Client opens a session with a server that serves, and returns the name of that server. It prefers the leader. The session has
// the login of the inventory, in addition to creds.
func (pr *Prober) Client(ctx context.Context, creds spec.Credentials) (c *client.Client, name string, err error) {
	servers, statuses := pr.Hosts.Servers, pr.Statuses(ctx)
	var errs []error
	for _, leader := range []bool{true, false} {
		for i, v := range servers {
			if statuses[i].State != fourletter.Serving || (statuses[i].Role == fourletter.ModeLeader) != leader {
				continue
			}
			logins, err := pr.Logins(ctx, v, creds)
			if err != nil {
				return nil, v.Name, err
			}
			if c, err = pr.OpenAs(ctx, v, creds, logins); errors.Is(err, proto.ErrAuthFailed) {
				do := "check the credentials in the file given with --auth-file"
				if creds.Scheme == "" && creds.SASL == nil {
					do = "check auth.superUser and auth.login in the inventory; zkctl install gives the servers new passwords"
				}
				return nil, v.Name, &problem.Problem{Op: "authenticate to", On: v.Name, Err: err, Do: do}
			}
			if err == nil {
				return c, v.Name, nil
			}
			errs = append(errs, fmt.Errorf("%s: %w", v.Name, err))
		}
	}
	if len(errs) == 0 {
		errs = append(errs, errors.New("no server serves"))
	}
	return nil, "", &problem.Problem{Op: "connect to the ensemble as a client", Err: errors.Join(errs...), Do: StartAdvice}
}

// OpenAs opens a session with one server. It tries the logins, which may be nil, until one is not refused.
func (pr *Prober) OpenAs(ctx context.Context, v inventory.Server, creds spec.Credentials, logins []*client.SASL) (*client.Client, error) {
	way, address := pr.Way(v)
	conf, err := pr.clientTLS(ctx, v)
	if err == nil && conf == nil && v.TLS.ByZkctl() && creds.Scheme != "" { // do not send the password without TLS
		address = spec.SecureEndpoint(v)
		conf, err = spec.TLSFiles(v).Config()
	}
	if err != nil {
		return nil, err
	}
	dialing, cancel := context.WithTimeout(ctx, 2*spec.Timeout)
	defer cancel()
	conn, err := way.Client(conf).Dial(dialing, address)
	if err != nil {
		return nil, err
	}
	c, err := LogIn(ctx, conn, v.ClientAddress, creds, logins[0])
	if errors.Is(err, proto.ErrAuthFailed) && len(logins) > 1 {
		return pr.OpenAs(ctx, v, creds, logins[1:])
	}
	return c, err
}

// Logins returns the logins to try at a server, in their order. ACLs and the member list need the super user. The server
// may not have the passwords of the inventory yet, so the super user in the files on its host comes first.
func (pr *Prober) Logins(ctx context.Context, v inventory.Server, creds spec.Credentials) ([]*client.SASL, error) {
	if creds.SASL != nil {
		return []*client.SASL{creds.SASL}, nil
	}
	var out []*client.SASL
	if v.Auth.IsSet() {
		out = pr.loginOnHost(ctx, v)
	}
	if u, ok := v.Auth.User(v.Auth.SuperUser); ok {
		v.Auth.Login = inventory.AuthLogin{User: u.Name}
	}
	sasl, err := login.FromInventory(ctx, v, pr.Hosts.Servers...)
	switch {
	case err != nil && len(out) > 0:
		return out, nil
	case sasl == nil:
		return append(out, nil), err
	}
	previous := sasl.Previous()
	sasl.PreviousPassword = "" // a session of this package has only one connection
	return slices.DeleteFunc(append(out, sasl, previous), func(s *client.SASL) bool { return s == nil }), nil
}

// loginOnHost returns the login of the super user in the files of a server, or none.
func (pr *Prober) loginOnHost(ctx context.Context, v inventory.Server) []*client.SASL {
	var has authplan.Found
	if m := pr.Hosts.ConnectedTo(v); m != nil { // without the files, the inventory's login is left
		_ = m.Look(ctx, func(m *gather.Machine) { has = m.ReadLogins(m.ReadHostConfig(m.Installed(v).ConfigFile())) })
	}
	if u := has.Clients.User(has.Clients.SuperUser); u.Name != "" {
		return []*client.SASL{{User: u.Name, Password: u.Password, Optional: true}}
	}
	return nil
}

// askTree returns a fact that read finds with a session, or why there is none.
func askTree[T any](pr *Prober, key string, creds spec.Credentials, read func(context.Context, *client.Client) (T, error)) (found T, err error) {
	err = pr.Hosts.Try(func() {
		found = gather.AskFleet(pr.Hosts, key, func(ctx context.Context) (none T, err error) {
			c, _, err := pr.Client(ctx, creds)
			if err != nil {
				return none, err
			}
			defer func() { _ = c.Close() }() // if that fails, the session expires
			return read(ctx, c)
		})
	})
	return found, err
}

// CountACLs returns, as a fact, how the znodes differ from each rule.
func (pr *Prober) CountACLs(rules []acltree.Rule) ([]acltree.Count, error) {
	return askTree(pr, "ACLs", spec.Credentials{}, func(ctx context.Context, c *client.Client) (counts []acltree.Count, err error) {
		counts = make([]acltree.Count, len(rules))
		for i := 0; i < len(rules) && err == nil; i++ {
			counts[i], err = acltree.Compare(ctx, c, rules[i], rules)
		}
		return counts, err
	})
}

// Stranded returns, as a fact, the subtrees whose ACLs none of these logins could change.
func (pr *Prober) Stranded(creds spec.Credentials, left authplan.Clients) ([]string, error) {
	return askTree(pr, "stranded", creds, func(ctx context.Context, c *client.Client) ([]string, error) {
		return acltree.Stranded(ctx, c, func(user string) bool { return left.Kerberos || left.User(user).Name != "" })
	})
}

// aclAttempts is how often a subtree is walked if the connection is lost.
const aclAttempts = 3

// SetACLs applies one of the rules.
func (pr *Prober) SetACLs(ctx context.Context, rule acltree.Rule, all []acltree.Rule) error {
	for attempt := 1; ; attempt++ {
		c, _, err := pr.Client(ctx, spec.Credentials{})
		if err != nil {
			return err
		}
		err = acltree.Apply(ctx, c, rule, all)
		_ = c.Close() // if that fails, the session expires
		do := "run the command again; it continues with the znodes that are left"
		switch lost := errors.Is(err, client.ErrConnectionLost) || errors.Is(err, client.ErrClosed); {
		case err == nil:
			return nil
		case lost && attempt < aclAttempts:
			if _, err := pr.Verify(ctx); err != nil {
				return err
			}
			continue
		case errors.Is(err, client.ErrNoAuth):
			do = "zkctl must log in as auth.superUser: list that user under auth.users, or name its principal under auth.login"
		}
		return &problem.Problem{Op: "set the ACLs of", On: rule.Path, Err: err, Do: do}
	}
}

// ShownChain returns, as a fact, the certificates that a server shows to clients, or nil if its port cannot be reached.
func (pr *Prober) ShownChain(v inventory.Server) []*x509.Certificate {
	return gather.AskFleet(pr.Hosts, "certificates "+v.Name, func(ctx context.Context) ([]*x509.Certificate, error) {
		chain, _ := pr.Handshake(ctx, v)
		return chain, nil
	})
}

// Handshake connects to a server as a client. It returns the server's certificates, and the names of the authorities that it
// accepts if it asks for a certificate.
func (pr *Prober) Handshake(ctx context.Context, v inventory.Server) (chain []*x509.Certificate, accepted [][]byte) {
	conf, err := spec.TLSFiles(v).Config()
	if err != nil {
		return nil, nil
	}
	conf.InsecureSkipVerify = true // the caller compares the certificate
	conf.VerifyConnection = func(state tls.ConnectionState) error {
		chain = state.PeerCertificates
		return nil
	}
	own := conf.GetClientCertificate
	conf.GetClientCertificate = func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		if accepted = request.AcceptableCAs; own == nil {
			return &tls.Certificate{}, nil
		}
		return own(request)
	}
	ctx, cancel := context.WithTimeout(ctx, spec.Timeout)
	defer cancel()
	way, _ := pr.Way(v)
	conn, err := way.Client(conf).Dial(ctx, spec.SecureEndpoint(v))
	if err == nil {
		_ = conn.Close()
	}
	return chain, accepted
}
