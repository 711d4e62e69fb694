// Package live asks the running servers, and waits for them. A method without a context looks a fact up, as those of package gather do.
package live

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/openfiles"
	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/execute/roll"
	"github.com/zkctl/zkctl/pkg/install/internal/facts"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/gate"
	"github.com/zkctl/zkctl/pkg/install/internal/risk"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/server/condition"
)

// A Prober asks the servers of a session for their state, and waits for them.
type Prober struct {
	Events  *spec.Sender
	Hosts   *gather.Fleet
	State   *facts.Ensemble
	Timeout time.Duration // see spec.Options.Timeout
	Poll    time.Duration // interval in which servers are asked while waiting

	routes route.Memory
}

// leaderOutside reports whether all servers serve and follow a leader that is not among them.
func leaderOutside(e fourletter.Ensemble) bool {
	return e.Leader < 0 && len(e.Members) > 0 && !slices.ContainsFunc(e.Members, func(m fourletter.Member) bool {
		return m.State != fourletter.Serving || m.Role != fourletter.ModeFollower && m.Role != fourletter.ModeObserver
	})
}

// Survey completes the state with what package safety needs to know of each server. A server on a host without a connection is only asked
// over the network.
func (pr *Prober) Survey(ctx context.Context, identity *gate.Identity, startEmpty bool) {
	statuses := pr.Statuses(ctx)
	es := pr.State
	es.Servers, es.Serving, es.Busy = nil, make(map[string]bool), false
	for i, v := range pr.Hosts.Servers {
		f := safety.Server{Name: v.Name, ID: v.ID, Role: v.Role}
		if h, ok := es.Found[v.Name]; ok {
			f.Reached, f.Data, f.Founding, f.Runs, f.Zxid = true, h.Data, h.MayFound, h.Runs, h.Zxid
			f.Started = (es.Records[v.Name].Started != nil || identity.Started(v.Name)) && !startEmpty
			f.Members, f.Alone, f.History = h.Conf.Voters(v.ID), h.StandaloneData || h.Standalone, h.Origin.History
			f.Restored, f.VotesEmpty = h.Restored, h.Apache
			if h.Standalone {
				f.Members = []int{v.ID}
			}
		}
		if st := statuses[i]; st.State == fourletter.Serving {
			es.Serving[v.Name], es.Busy = true, es.Busy || st.Connections > 1
			f.Serves, f.Mode, f.Zxid = true, st.Role, max(f.Zxid, int64(st.Zxid))
		}
		if m := pr.InMemoryOf(ctx, v, statuses[i]); m != nil {
			f.InMemory, f.Zxid = true, m.Zxid
		}
		es.Servers = append(es.Servers, f)
	}
	for i := range es.Servers {
		es.Servers[i].Votes = es.Votes()
	}
}

// WaitLeader waits until a server other than the one that was stopped leads. It does not wait if the others are too few
// to elect a leader before they know the new members.
func (pr *Prober) WaitLeader(ctx context.Context, before []safety.Server, stopped string) error {
	if !risk.QuorumWithout(before, stopped) {
		return nil
	}
	const what = "wait until another server leads"
	leader := ""
	end, err := pr.Wait(ctx, pr.Timeout, spec.PhaseStart, "", what, func() (string, bool) {
		leader = roll.Leader(pr.Hosts.Servers, pr.Statuses(ctx))
		return "", leader != ""
	})
	if end(leader+" leads", err) != nil {
		return &problem.Problem{Op: what, Err: err, Do: "run the command again, or start " + stopped + " again: zkctl start --only " + stopped}
	}
	return nil
}

// Verify waits until there is a leader and the servers serve: see [install.Session.Verify].
func (pr *Prober) Verify(ctx context.Context) (fourletter.Ensemble, error) {
	var ensemble fourletter.Ensemble
	whole := "every server serves"
	if len(pr.Hosts.Only) > 0 {
		whole = "the chosen servers serve"
	}
	w := pr.watch(pr.Hosts.Chosen)
	end, err := pr.Wait(ctx, pr.Timeout, spec.PhaseVerify, "", "wait until "+whole, func() (string, bool) {
		statuses := pr.Statuses(ctx)
		if ctx.Err() == nil || ensemble.Members == nil { // an interruption keeps the last complete status
			ensemble = fourletter.Evaluate(statuses, pr.Hosts.Voters())
		}
		missing := waitsFor(pr.State, ensemble)
		return missing, healthyInItself(statuses, pr.Hosts.Voters()) || leaderOutside(ensemble) ||
			len(pr.Hosts.Only) > 0 && missing == "" && ensemble.Verdict != fourletter.Down || w.hopeless(ctx)
	})
	closed, err := w.explain(err)
	seen, shut := pr.ForClients(ctx, ensemble.Statuses())
	ensemble = fourletter.Evaluate(seen, pr.Hosts.Voters())
	if err == nil && shut != nil {
		return ensemble, &problem.Problem{Op: "verify the ensemble", Err: end("", shut)}
	}
	if err != nil {
		why := append(slices.Clone(ensemble.Reasons), pr.Complaints(ctx, ensemble)...)
		err = &problem.Problem{Op: "verify the ensemble", Err: fmt.Errorf("%w: %s", err, strings.Join(why, "; ")),
			Do: "see the servers' logs (" + pr.Hosts.LogFiles() + ")" + pr.startAdvice(ensemble)}
		return ensemble, end(whole, errors.Join(closed, err))
	}
	pr.warnOfClientPorts(ctx)
	return ensemble, end(whole, nil)
}

// startAdvice says how to start the chosen servers that do not answer. Repeating the run may not start them.
func (pr *Prober) startAdvice(e fourletter.Ensemble) string {
	var silent []string
	for i, v := range pr.Hosts.Servers {
		if pr.Hosts.Chosen(v) && e.Members[i].State == fourletter.Unreachable {
			silent = append(silent, v.Name)
		}
	}
	if len(silent) == 0 {
		return ""
	}
	return "; if a server has stopped, fix the cause, and run zkctl start --only " + strings.Join(silent, " --only ")
}

// healthyInItself reports whether the servers are healthy, apart from a conflict with servers outside the ensemble, too many
// clients, or too large a tree. No wait ends those.
func healthyInItself(statuses []fourletter.Status, voters int) bool {
	own := lists.Map(statuses, func(s fourletter.Status) fourletter.Status {
		s.Conditions = lists.Filter(s.Conditions, func(c condition.Condition) bool {
			return !slices.Contains([]condition.Code{condition.TwoHistories, openfiles.Code, condition.MemoryFull, condition.DiskTooSmall}, c.Code)
		})
		return s
	})
	return fourletter.Evaluate(own, voters).Verdict == fourletter.Healthy
}

// Complaints implements [install.Session.Complaints].
func (pr *Prober) Complaints(ctx context.Context, e fourletter.Ensemble) []string {
	return slices.Concat(parallel.Map(pr.Hosts.Servers, func(i int, v inventory.Server) []string {
		if m := pr.Hosts.MachineOf(v.Name); m != nil && i < len(e.Members) && e.Members[i].State != fourletter.Serving {
			if line := m.Driver(v, m.Systemd(v)).LastComplaint(ctx); line != "" {
				return []string{v.Name + " logged last: " + line}
			}
		}
		return nil
	})...)
}

// Until is [spec.Until] at the pace at which servers are asked.
func (pr *Prober) Until(ctx context.Context, limit time.Duration, is func() bool) error {
	return spec.Until(ctx, limit, pr.Poll, is)
}

// Wait is [Prober.Until] as a step that the user sees, with the state that look returns. The caller ends it: see [spec.Sender.Begin].
func (pr *Prober) Wait(ctx context.Context, limit time.Duration, phase spec.Phase, host, what string, look func() (state string, ok bool)) (end func(string, error) error, err error) {
	end, last := pr.Events.BeginWithin(ctx, limit, phase, host, what), ""
	return end, pr.Until(ctx, limit, func() bool {
		state, ok := look()
		if state != last {
			last = state
			pr.Events.Report(spec.Event{Phase: phase, Host: host, Kind: spec.Waiting, What: state})
		}
		return ok
	})
}

// Statuses asks all servers of the inventory in parallel. The result has their order.
func (pr *Prober) Statuses(ctx context.Context) []fourletter.Status {
	return parallel.Map(pr.Hosts.Servers, func(_ int, v inventory.Server) fourletter.Status {
		st := pr.Status(ctx, v)
		st.Address = fmt.Sprintf("%s (%s)", v.Name, st.Address) // for messages
		return st
	})
}

// WaitServing waits until a server serves clients.
func (pr *Prober) WaitServing(ctx context.Context, v inventory.Server, limit time.Duration) error {
	var status fourletter.Status
	w := pr.watch(func(o inventory.Server) bool { return o.Name == v.Name })
	end, err := pr.Wait(ctx, limit, spec.PhaseStart, v.Name, "wait until "+v.Name+" serves", func() (string, bool) {
		status = pr.Status(ctx, v)
		return StateOf(pr.State, v, status), status.State == fourletter.Serving || w.hopeless(ctx)
	})
	closed, err := w.explain(err)
	if err != nil && ctx.Err() == nil {
		err = errors.Join(fmt.Errorf("it does not serve (%s): %w", status.State, err), closed)
	}
	return end("serves as "+status.Role, err)
}

// UsesInvalidCertificate reports, as a fact, whether a running server says that a certificate in use is not valid.
func (pr *Prober) UsesInvalidCertificate(v inventory.Server) bool {
	return gather.AskFleet(pr.Hosts, "invalid certificate "+v.Name, func(ctx context.Context) (bool, error) {
		return tlsplan.HasInvalidCertificate(pr.Status(ctx, v)), nil
	})
}

// StatusesNow is [Prober.Statuses] as a fact.
func (pr *Prober) StatusesNow() []fourletter.Status {
	return gather.AskFleet(pr.Hosts, "statuses", func(ctx context.Context) ([]fourletter.Status, error) { return pr.Statuses(ctx), nil })
}

// ClosedPorts returns, as a fact, the quorum ports that servers have tried in vain.
func (pr *Prober) ClosedPorts() (faults []hostfact.Fault) {
	statuses := pr.StatusesNow()
	for i, st := range statuses {
		for j, to := range statuses {
			if from, v := pr.Hosts.Servers[i], pr.Hosts.Servers[j]; st.Links.Fails(v.ID, to.State == fourletter.Serving, to.Uptime) {
				faults = append(faults, hostfact.Fault{Kind: hostfact.Link, Server: v.Name, From: []string{from.Name}, Ports: []int{v.Ports.Quorum},
					What: fmt.Sprintf("%s cannot connect to port %d of %s (%s)", from.Name, v.Ports.Quorum, v.Name, v.Address),
					Do:   "open that port in the firewalls. If the server listens at another address, correct its /etc/hosts, and restart it with --only"})
			}
		}
	}
	return faults
}

// waitsFor describes which of the chosen servers do not serve yet, and their state. It returns "" if all serve.
func waitsFor(es *facts.Ensemble, e fourletter.Ensemble) string {
	var out []string
	for i, v := range es.Hosts.Servers {
		if es.Hosts.Chosen(v) && e.Members[i].State != fourletter.Serving {
			out = append(out, v.Name+" "+StateOf(es, v, e.Members[i].Status))
		}
	}
	return strings.Join(out, ", ")
}

// StateOf describes the state of a server for which a step waits.
func StateOf(es *facts.Ensemble, v inventory.Server, status fourletter.Status) string {
	h, ok := es.Found[v.Name]
	switch {
	case status.State == fourletter.Serving:
		return "serves"
	case status.State == fourletter.NotServing && ok && h.Data == safety.None && !es.MayFound(v):
		return "copies the data from the leader"
	case status.State == fourletter.NotServing:
		return "has no leader yet"
	case status.State == fourletter.Unreachable:
		return "does not answer"
	}
	return "is " + status.State.String()
}
