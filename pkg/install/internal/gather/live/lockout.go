package live

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/clients"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/authplan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

const (
	loginGrace     = 2 * time.Second        // a client that has just connected may take this long to log in
	returnPatience = 45 * time.Second       // for sessions without a connection; by default they expire sooner
	lockoutPoll    = 250 * time.Millisecond // between two looks at the clients
	namedClients   = 20                     // the most clients that a message names
)

// LockedOut has the fields of [install.LockedOut], which describes them.
type LockedOut struct {
	Server, Address, Session, Login, Why string
}

// Describe returns one line for each of the first clients.
func Describe(all []LockedOut) []string {
	lines := lists.Map(all[:min(len(all), namedClients)], func(c LockedOut) string {
		return fmt.Sprintf("%s (session %s on %s, login: %s): %s", c.Address, c.Session, c.Server, c.Login, c.Why)
	})
	if len(all) > namedClients {
		lines = append(lines, fmt.Sprintf("and %d more; zkctl plan -o json lists all", len(all)-namedClients))
	}
	return lines
}

// A LockoutCheck finds the clients that a change of the logins or of the ports would lock out.
type LockoutCheck struct {
	Prober  *Prober
	Changes map[string]authplan.Change // by server name
	Closing map[string]inventory.Ports // see closingPorts
	Older   bool                       // the change is that to an older program
}

// OlderCheck returns the check for a change to an older program. Clients may move to any server, so it covers all.
func (pr *Prober) OlderCheck(c authplan.Change) LockoutCheck {
	lc := LockoutCheck{Prober: pr, Changes: make(map[string]authplan.Change), Older: true}
	for _, v := range pr.Hosts.Servers {
		lc.Changes[v.Name] = c
	}
	return lc
}

// Closes returns why a client, with or without TLS, loses its port when a server gets those of the inventory. It returns "" if the port stays.
func Closes(now inventory.Ports, v inventory.Server, secure bool) string {
	switch {
	case secure && now.SecureClient != 0 && now.SecureClient != v.Ports.SecureClient:
		return fmt.Sprintf("port %d closes", now.SecureClient)
	case secure || now.Client == 0 || now.Client == spec.PlainPort(v):
		return ""
	case v.Ports.OnlySecure():
		return "it does not use TLS"
	}
	return fmt.Sprintf("port %d closes", now.Client)
}

// present returns a server with a client port that it has before the plan.
func (lc LockoutCheck) present(v inventory.Server) inventory.Server {
	if now := lc.Closing[v.Name]; now.Client != 0 {
		v.Ports = inventory.Ports{Client: now.Client}
	} else if now.SecureClient != 0 {
		v.Ports.SecureClient = now.SecureClient
	}
	return v
}

// look asks the servers that serve. It returns the clients that would be locked out, and all sessions that are connected.
func (lc LockoutCheck) look(ctx context.Context) (out []LockedOut, connected map[fourletter.SessionID]bool, err error) {
	connected = make(map[fourletter.SessionID]bool)
	statuses := lc.Prober.Statuses(ctx)
	for i, v := range lc.Prober.Hosts.Servers {
		change, reached := lc.Changes[v.Name]
		now, closes := lc.Closing[v.Name]
		if !reached && !closes || statuses[i].State != fourletter.Serving {
			continue
		}
		logins, askErr := lc.Prober.Connections(ctx, lc.present(v))
		if askErr != nil {
			err = cmp.Or(err, fmt.Errorf("ask %s for its clients: %w", v.Name, askErr))
		}
		for _, c := range logins {
			id := fourletter.SessionID(c.Session)
			connected[id] = true
			if why := cmp.Or(Closes(now, v, c.Secure || c.X509 != ""), change.LocksOut(c.Login)); why != "" {
				out = append(out, LockedOut{Server: v.Name, Address: c.Address, Session: id.String(), Login: clients.Client{Login: &c.Login}.LoginText(), Why: why})
			}
		}
	}
	slices.SortFunc(out, func(a, b LockedOut) int { return strings.Compare(a.Address, b.Address) })
	return out, connected, err
}

// sessions returns the sessions of the ensemble, or none if no server tells them.
func (lc LockoutCheck) sessions(ctx context.Context) map[fourletter.SessionID]bool {
	statuses := lc.Prober.Statuses(ctx)
	for i, v := range lc.Prober.Hosts.Servers {
		if statuses[i].State != fourletter.Serving {
			continue
		}
		if all, err := lc.Prober.sessions(ctx, lc.present(v)); err == nil {
			return all
		}
	}
	return nil
}

// Refuse returns an error if clients would be locked out. After a restart some clients are between two servers, so it waits
// until each session has connected or expired.
func (lc LockoutCheck) Refuse(ctx context.Context) error {
	const what = "check the logins of the clients"
	override := "add --allow-lockout to zkctl install, tls enable or tls disable"
	if lc.Older {
		override = "add --allow-lockout"
	}
	pr := lc.Prober
	end := pr.Events.BeginWithin(ctx, returnPatience, spec.PhaseVerify, "", what)
	unseen, since := lc.sessions(ctx), make(map[string]time.Time)
	var found []LockedOut
	var err error
	_ = spec.Until(ctx, returnPatience, lockoutPoll, func() bool { // after the time limit, the last look counts
		var connected map[fourletter.SessionID]bool
		found, connected, err = lc.look(ctx)
		if maps.DeleteFunc(unseen, func(id fourletter.SessionID, _ bool) bool { return connected[id] }); len(unseen) > 0 {
			alive := lc.sessions(ctx)
			maps.DeleteFunc(unseen, func(id fourletter.SessionID, _ bool) bool { return alive != nil && !alive[id] })
		}
		settled := len(found) == 0
		for _, c := range found {
			since[c.Session] = cmp.Or(since[c.Session], time.Now())
			settled = settled || time.Since(since[c.Session]) >= loginGrace
		}
		return err != nil || settled && len(unseen) == 0
	})
	switch {
	case ctx.Err() != nil:
		err = &problem.Problem{Op: what, Err: context.Cause(ctx)}
	case err != nil:
		err = &problem.Problem{Op: what, Err: err, Do: "the servers must answer the word cons (4lw.commands.whitelist); to go on without the check, " + override}
	case len(found) > 0:
		op, do := "change the logins", "give them a login that the inventory has, and run the command again; a user's previousPassword keeps its former password valid"
		if lc.Older {
			op, do = "go back to an older zkctl", "let them log in with SASL and their current password, or stay with this version"
		} else if len(lc.Closing) > 0 {
			op, do = "close a port for clients", "move them to a port that stays open, with a login if one is needed, and run the command again"
		}
		err = &problem.Problem{Op: op, Err: errors.New("stopped, because these clients would be locked out:\n  " + strings.Join(Describe(found), "\n  ")),
			Do: do + ". To lock them out, " + override}
	}
	return end("no connected client is locked out", err)
}

// Find returns, as a fact, the clients that would be locked out. With an error, they are those of the other servers.
func (lc LockoutCheck) Find() ([]LockedOut, error) {
	type result struct {
		found []LockedOut
		err   error
	}
	r := gather.AskFleet(lc.Prober.Hosts, "locked out", func(ctx context.Context) (r result, _ error) {
		r.found, _, r.err = lc.look(ctx)
		return r, nil
	})
	return r.found, r.err
}

// Clients returns, as a fact, the number of sessions that are connected to a server, or 0 if it does not tell.
func (pr *Prober) Clients(v inventory.Server) int {
	return gather.AskFleet(pr.Hosts, "clients "+v.Name, func(ctx context.Context) (int, error) {
		all, _ := pr.Connections(ctx, v)
		return len(all), nil
	})
}
