package install

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/zkctl/zkctl/internal/login"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/client"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/authplan"
	"github.com/zkctl/zkctl/pkg/install/internal/probe"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// client opens a session with a server that serves, and returns the name of that server. It prefers the leader. The session has
// the login of the inventory, in addition to creds.
func (pr *prober) client(ctx context.Context, creds Credentials) (c *client.Client, name string, err error) {
	servers, statuses := pr.statuses(ctx)
	var errs []error
	for _, leader := range []bool{true, false} {
		for i, v := range servers {
			if statuses[i].State != fourletter.Serving || (statuses[i].Role == fourletter.ModeLeader) != leader {
				continue
			}
			logins, err := pr.logins(ctx, v, creds)
			if err != nil {
				return nil, v.Name, err
			}
			for _, sasl := range logins {
				if c, err = pr.openAs(ctx, v, creds, sasl); !errors.Is(err, proto.ErrAuthFailed) {
					break
				}
			}
			if errors.Is(err, proto.ErrAuthFailed) {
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
	return nil, "", &problem.Problem{Op: "connect to the ensemble as a client", Err: errors.Join(errs...), Do: "zkctl status -i shows which servers serve; their client ports must be reachable from here"}
}

// openAs opens a session with one server. sasl may be nil.
func (pr *prober) openAs(ctx context.Context, v inventory.Server, creds Credentials, sasl *client.SASL) (*client.Client, error) {
	var conn net.Conn
	conf, err := probe.ClientTLS(v)
	switch {
	case err != nil:
	case conf == nil && v.TLS.ByZkctl() && creds.Scheme != "": // do not send the password without TLS
		if conf, err = TLSFiles(v).Config(); err == nil {
			conn, err = dialClient(ctx, secureEndpoint(v), conf)
		}
	default:
		conn, err = probe.Dial(ctx, pr.hosts.connectedTo(v).probed(), v)
	}
	if err != nil {
		return nil, err
	}
	return logIn(ctx, conn, v.ClientAddress, creds, sasl)
}

// logins returns the logins to try at a server, in their order. ACLs and the member list need the super user. The server
// may not have the passwords of the inventory yet, so the super user in the files on its host comes first.
func (pr *prober) logins(ctx context.Context, v inventory.Server, creds Credentials) ([]*client.SASL, error) {
	if creds.SASL != nil {
		return []*client.SASL{creds.SASL}, nil
	}
	var out []*client.SASL
	if m := pr.hosts.connectedTo(v); m != nil && v.Auth.IsSet() {
		var has authplan.Found // without the files, the inventory's login is left
		_ = m.look(ctx, func(m *machine) { has = m.readLogins(m.readHostConfig(m.installed(v).ConfigFile())) })
		if u := has.Clients.User(has.Clients.SuperUser); u.Name != "" {
			out = append(out, &client.SASL{User: u.Name, Password: u.Password, Optional: true})
		}
	}
	if u, ok := v.Auth.User(v.Auth.SuperUser); ok {
		v.Auth.Login = inventory.AuthLogin{User: u.Name}
	}
	sasl, err := login.FromInventory(ctx, v)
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
