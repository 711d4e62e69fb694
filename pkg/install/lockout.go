package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/clients"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/authplan"
	"github.com/zkctl/zkctl/pkg/install/internal/probe"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

const (
	loginGrace     = 2 * time.Second        // a client that has just connected may take this long to log in
	returnPatience = 45 * time.Second       // for sessions without a connection; by default they expire sooner
	lockoutPoll    = 250 * time.Millisecond // between two looks at the clients
	namedClients   = 20                     // the most clients that a message names
)

// A LockedOut is a connected client that could not connect again after a plan.
type LockedOut struct {
	Server  string `json:"server"`  // to which it is connected
	Address string `json:"address"` // of the client
	Session string `json:"session"` // hexadecimal
	Login   string `json:"login"`   // what it has logged in as, such as sasl:kafka; "none" if it has not
	Why     string `json:"why"`
}

// describe returns one line for each of the first clients.
func describe(all []LockedOut) []string {
	var lines []string
	for _, c := range all[:min(len(all), namedClients)] {
		lines = append(lines, fmt.Sprintf("%s (session %s on %s, login: %s): %s", c.Address, c.Session, c.Server, c.Login, c.Why))
	}
	if len(all) > namedClients {
		lines = append(lines, fmt.Sprintf("and %d more; zkctl plan -o json lists all", len(all)-namedClients))
	}
	return lines
}

// A lockoutCheck finds the clients that a change of the logins or of the ports would lock out.
type lockoutCheck struct {
	prober  *prober
	changes map[string]authplan.Change // by server name
	closing map[string]int             // see closingPorts
}

// clients names the clients that the plan would lock out. Unless that is allowed, it makes the plan check them again
// right before the stage that drops a login, and before the stage that requires one.
func (j judge) clients() error {
	plan := j.plan
	if len(j.state.serving) == 0 || !plan.restartsAny() && len(plan.Then) == 0 {
		return nil
	}
	a, closing := j.state.auth, j.state.closingPorts(*plan)
	if a == nil || a.goal.Clients == authplan.Off {
		a = &authPlan{}
	}
	last := len(a.stages) - 1
	drops, requires := len(closing) > 0, false
	whole, first, then := make(map[string]authplan.Change), make(map[string]authplan.Change), make(map[string]authplan.Change)
	for name := range a.versions {
		f := a.found[name]
		drops = drops || j.state.serving[name] && authplan.Change{From: f.Clients, To: a.clients}.Drops()
		requires = requires || j.state.serving[name] && f.Setup.Clients != authplan.Required && a.stages.At(last, name).Clients == authplan.Required
	}
	if !drops && !requires {
		return nil
	}
	for name, f := range a.found {
		whole[name] = authplan.Change{From: f.Clients, To: a.clients, Requires: requires}
		first[name] = authplan.Change{From: f.Clients, To: a.clients, Requires: requires && last == 0}
		then[name] = authplan.Change{From: a.clients, To: a.clients, Requires: true}
	}
	found, err := lockoutCheck{j.prober, whole, closing}.find()
	plan.LockedOut = found
	plan.Notes = append(plan.Notes, lockoutNotes(found, err, j.opts.AllowLockout)...)
	if j.opts.AllowLockout {
		return nil
	}
	if drops || last == 0 {
		plan.guard = doCall(lockoutCheck{j.prober, first, closing}.refuse)
	}
	if requires && last > 0 && last <= len(plan.Then) {
		plan.Then[last-1].guard = doCall(lockoutCheck{j.prober, then, nil}.refuse)
	}
	return nil
}

// closingPorts returns, by server name, the ports for clients without TLS that a plan closes.
func (es *ensembleState) closingPorts(plan Plan) map[string]int {
	ports := make(map[string]int)
	for _, v := range es.hosts.servers {
		if !v.Ports.OnlySecure() || !plan.job.has(configurationStep) || !plan.restarts(v.Name) {
			continue
		}
		text, _ := es.found[v.Name].conf.settings.Get("clientPort")
		if port, err := strconv.Atoi(text); err == nil && port > 0 {
			ports[v.Name] = port
		}
	}
	return ports
}

// present returns a server with a client port that it has before the plan.
func (lc lockoutCheck) present(v inventory.Server) inventory.Server {
	if port := lc.closing[v.Name]; port != 0 {
		v.Ports = inventory.Ports{Client: port}
	}
	return v
}

func lockoutNotes(found []LockedOut, err error, allowed bool) (notes []string) {
	if err != nil {
		notes = append(notes, "it is unknown which clients would be locked out: "+err.Error())
	}
	for _, line := range describe(found) {
		notes = append(notes, "would be locked out: "+line)
	}
	if len(notes) > 0 && !allowed {
		notes = append(notes, "zkctl checks the clients again before it locks any out, and stops there unless --allow-lockout is given")
	}
	return notes
}

// look asks the servers that serve. It returns the clients that would be locked out, and all sessions that are connected.
func (lc lockoutCheck) look(ctx context.Context) (out []LockedOut, connected map[fourletter.SessionID]bool, err error) {
	connected = make(map[fourletter.SessionID]bool)
	servers, statuses := lc.prober.statuses(ctx)
	for i, v := range servers {
		change, reached := lc.changes[v.Name]
		closes := lc.closing[v.Name] != 0
		if !reached && !closes || statuses[i].State != fourletter.Serving {
			continue
		}
		logins, askErr := probe.Logins(ctx, lc.prober.hosts.connectedTo(v).probed(), lc.present(v))
		if askErr != nil {
			err = cmp.Or(err, fmt.Errorf("ask %s for its clients: %w", v.Name, askErr))
		}
		for _, c := range logins {
			id := fourletter.SessionID(c.Session)
			connected[id] = true
			why := change.LocksOut(c.Login)
			if closes && !c.Secure && c.X509 == "" {
				why = "it does not use TLS"
			}
			if why != "" {
				out = append(out, LockedOut{Server: v.Name, Address: c.Address, Session: id.String(), Login: clients.Client{Login: &c.Login}.LoginText(), Why: why})
			}
		}
	}
	slices.SortFunc(out, func(a, b LockedOut) int { return strings.Compare(a.Address, b.Address) })
	return out, connected, err
}

// sessions returns the sessions of the ensemble, or none if no server tells them.
func (lc lockoutCheck) sessions(ctx context.Context) map[fourletter.SessionID]bool {
	servers, statuses := lc.prober.statuses(ctx)
	for i, v := range servers {
		if statuses[i].State != fourletter.Serving {
			continue
		}
		if all, err := probe.Sessions(ctx, lc.prober.hosts.connectedTo(v).probed(), lc.present(v)); err == nil {
			return all
		}
	}
	return nil
}

// refuse returns an error if clients would be locked out. After a restart some clients are between two servers, so it waits
// until each session has connected or expired.
func (lc lockoutCheck) refuse(ctx context.Context) error {
	const what = "check the logins of the clients"
	pr := lc.prober
	wait, cancel := context.WithTimeout(ctx, returnPatience)
	defer cancel()
	pr.events.report(Event{Phase: PhaseVerify, Kind: Begin, What: what, Deadline: deadlineOf(wait)})
	unseen, since := lc.sessions(ctx), make(map[string]time.Time)
	var found []LockedOut
	var err error
	_ = probe.Until(wait, lockoutPoll, func() bool { // after the time limit, the last look counts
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
		err = &problem.Problem{Op: what, Err: err, Do: "the servers must answer the word cons (4lw.commands.whitelist); to go on without the check, run zkctl install --allow-lockout"}
	case len(found) > 0:
		op, do := "change the logins", "give them a login that the inventory has, and run the command again; a user's previousPassword keeps its former password valid"
		if len(lc.closing) > 0 {
			op, do = "close the port without TLS", "move them to the port with TLS, with a login if one is needed, and run the command again"
		}
		err = &problem.Problem{Op: op, Err: errors.New("stopped, because these clients would be locked out:\n  " + strings.Join(describe(found), "\n  ")),
			Do: do + ". To lock them out, run zkctl install --allow-lockout"}
	default:
		pr.events.report(Event{Phase: PhaseVerify, Kind: Done, What: "no connected client is locked out"})
		return nil
	}
	pr.events.reportFailure(PhaseVerify, "", what, err)
	return err
}

// find returns, as a fact, the clients that would be locked out. With an error, they are those of the other servers.
func (lc lockoutCheck) find() ([]LockedOut, error) {
	type result struct {
		found []LockedOut
		err   error
	}
	r := askFleet(lc.prober.hosts, "locked out", func(ctx context.Context) (r result, _ error) {
		r.found, _, r.err = lc.look(ctx)
		return r, nil
	})
	return r.found, r.err
}
