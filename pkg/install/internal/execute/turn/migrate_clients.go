package turn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/migrate"
	"github.com/zkctl/zkctl/pkg/install/internal/execute/roll"
	"github.com/zkctl/zkctl/pkg/install/internal/gather/live"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// refusalScript prints the last line in the log $1 about a client whose login or certificate was refused. The whitelist may hide
// the counters, and they have no reason. Only the message at the start of a line counts: the same words appear in the errors of
// connections between servers, for example if the other server stops during the login.
const refusalScript = `tail -c 4000000 "$1" 2>/dev/null | grep -aE '^[^"]* msg="(SASL authentication failed|connection closed"[^"]* client=[^ ]* why="(SASL|auth with scheme|TLS handshake: .*(tls:|x509:|certificate)))' | tail -n 1`

// noteClients reads what the checks of the clients compare with.
func (mg *Migration) noteClients(ctx context.Context) (err error) {
	if mg.ChecksClients {
		mg.alone, mg.statuses = len(mg.Hosts.Servers) == 1 && mg.tryLogin(ctx, mg.Hosts.Servers[0]) == nil, mg.Prober.Statuses(ctx)
		mg.refused, err = mg.refusals(ctx)
	}
	return err
}

// check compares the trees after the start of a new server, and checks that the new servers accept the clients of the old ones.
func (mg *Migration) check(ctx context.Context, r *roll.Roll, v inventory.Server) error {
	err := mg.compare(ctx, v.Name)
	if !mg.ChecksClients {
		return err
	}
	if err != nil {
		return errors.Join(err, mg.checkRefusals(ctx))
	}
	mg.statuses = r.WaitForClients(ctx, v.Name, mg.statuses)
	end := mg.Events.Begin(ctx, spec.PhaseVerify, v.Name, "check the logins of the clients")
	if mg.alone {
		err = mg.tryLogin(ctx, v)
	}
	return end("no client was refused", cmp.Or(mg.checkRefusals(ctx), err))
}

// refusals returns the last refusal of a client by each of zkctl's servers.
func (mg *Migration) refusals(ctx context.Context) (map[string]string, error) {
	lines := make(map[string]string)
	for _, m := range mg.Hosts.Machines {
		for _, v := range m.Servers {
			line, err := m.On().Output(ctx, transport.Script("look for refused clients in the log", refusalScript, driver.LogFile(v))...)
			if err != nil {
				return nil, err
			}
			lines[v.Name] = strings.TrimSpace(line)
		}
	}
	return lines, nil
}

// checkRefusals fails if a server has refused a client since the first turn began. It asks all servers, because clients
// often reach a new one only when the next old one stops.
func (mg *Migration) checkRefusals(ctx context.Context) error {
	now, err := mg.refusals(ctx)
	for _, v := range mg.Hosts.Servers {
		if line := now[v.Name]; line != "" && line != mg.refused[v.Name] {
			return &problem.Problem{On: v.Name, Err: fmt.Errorf("%w: %s", migrate.ErrClientRefused, line),
				Do: "correct that client or the settings; if Apache ZooKeeper refuses it too, go on with --accept " + migrate.RefusedKey}
		}
	}
	return err
}

// session opens a session with zkctl's own login.
func (mg *Migration) session(ctx context.Context, v inventory.Server) (*client.Client, error) {
	logins, err := mg.Prober.Logins(ctx, v, mg.Opts.Credentials)
	if err != nil {
		return nil, err
	}
	return mg.Prober.OpenAs(ctx, v, mg.Opts.Credentials, logins)
}

// tryLogin makes one request with zkctl's own login.
func (mg *Migration) tryLogin(ctx context.Context, v inventory.Server) error {
	c, err := mg.session(ctx, v)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // if that fails, the session expires
	return live.Request(ctx, live.ClientTimeout, func(ctx context.Context) error { return c.Sync(ctx, "/") })
}
