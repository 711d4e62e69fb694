package execute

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
// the counters, and they have no reason.
const refusalScript = `tail -c 4000000 "$1" 2>/dev/null | grep -aE 'SASL authentication failed|connection closed.* client=.* why="(SASL|auth with scheme|TLS handshake: .*(tls:|x509:|certificate))' | tail -n 1`

// checkClients adds to each turn the check that the new servers accept the clients of the old ones.
func (e *Execution) checkClients(ctx context.Context, run *roll.Roll, turns []migrate.Turn) error {
	alone := len(e.Hosts.Servers) == 1 && e.tryLogin(ctx, e.Hosts.Servers[0]) == nil // otherwise the comparison of the trees logs in
	before, err := e.refusals(ctx)
	statuses := run.Ensemble.Statuses(ctx)
	for i, t := range turns {
		turns[i].Compare = func(ctx context.Context) error {
			v, err := t.Step.Server, t.Compare(ctx)
			if err != nil {
				return errors.Join(err, e.checkRefusals(ctx, before))
			}
			statuses = run.WaitForClients(ctx, v.Name, statuses)
			end := e.Events.Begin(ctx, spec.PhaseVerify, v.Name, "check the logins of the clients")
			if alone {
				err = e.tryLogin(ctx, v)
			}
			return end("no client was refused", cmp.Or(e.checkRefusals(ctx, before), err))
		}
	}
	return err
}

// refusals returns the last refusal of a client by each of zkctl's servers.
func (e *Execution) refusals(ctx context.Context) (map[string]string, error) {
	lines := make(map[string]string)
	for _, m := range e.Hosts.Machines {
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

// checkRefusals fails if a server has refused a client since an earlier call of refusals. It asks all servers, because clients
// often reach a new one only when the next old one stops.
func (e *Execution) checkRefusals(ctx context.Context, before map[string]string) error {
	now, err := e.refusals(ctx)
	for _, v := range e.Hosts.Servers {
		if line := now[v.Name]; line != "" && line != before[v.Name] {
			return &problem.Problem{On: v.Name, Err: fmt.Errorf("%w: %s", migrate.ErrClientRefused, line),
				Do: "correct that client or the settings; if Apache ZooKeeper refuses it too, go on with --accept " + migrate.RefusedKey}
		}
	}
	return err
}

// session opens a session with zkctl's own login.
func (e *Execution) session(ctx context.Context, v inventory.Server) (*client.Client, error) {
	logins, err := e.Prober.Logins(ctx, v, e.Opts.Credentials)
	if err != nil {
		return nil, err
	}
	return e.Prober.OpenAs(ctx, v, e.Opts.Credentials, logins)
}

// tryLogin makes one request with zkctl's own login.
func (e *Execution) tryLogin(ctx context.Context, v inventory.Server) error {
	c, err := e.session(ctx, v)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // if that fails, the session expires
	return live.Request(ctx, live.ClientTimeout, func(ctx context.Context) error { return c.Sync(ctx, "/") })
}
