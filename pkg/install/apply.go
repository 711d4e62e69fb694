package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// freshPlan is the age up to which a plan is applied without planning again. A user who reads the plan takes longer.
const freshPlan = 2 * time.Second

// A Result lists what was done and what was not, machine by machine.
type Result struct {
	Hosts []HostResult `json:"hosts"` // in inventory order
}

// A HostResult is the outcome of one machine's plan.
type HostResult struct {
	Host    string   `json:"host"`
	Done    []string `json:"done"`
	NotDone []string `json:"notDone,omitempty"`
	Error   string   `json:"error,omitempty"`

	err error
}

func (r *HostResult) done(what string) {
	r.Done = append(r.Done, what)
	r.NotDone = slices.DeleteFunc(r.NotDone, func(n string) bool { return n == what })
}

// undone records that a change was taken back.
func (r *HostResult) undone(what string) {
	if at := slices.Index(r.Done, what); at >= 0 {
		r.Done = slices.Delete(r.Done, at, at+1)
		r.NotDone = slices.Insert(r.NotDone, 0, what)
	}
}

func (r *HostResult) fail(err error) {
	r.err = errors.Join(r.err, err)
	r.Error = r.err.Error()
}

// Apply makes the changes of a plan of this session, then starts the servers. If one machine fails, the others
// continue. The error joins the errors of all machines, in inventory order. Apply locks the hosts, unless the session
// has done so already, and stops if it loses a lock.
func (s *Session) Apply(ctx context.Context, plan Plan) (Result, error) {
	if plan.Empty() {
		return Result{}, nil
	}
	if plan.guard != nil {
		if err := plan.guard(ctx, nil); err != nil {
			return Result{}, err
		}
	}
	return s.carryOut(ctx, plan, func(ex *execution, results []HostResult) error { return ex.run(ctx, plan, results) })
}

// execution returns an execution that has no history yet.
func (s *Session) execution() *execution {
	return &execution{inputs: s.inputs(), locks: s.locks}
}

// carryOut calls do, which makes the changes of the plan, with the hosts locked, and records the changes on the hosts.
func (s *Session) carryOut(ctx context.Context, plan Plan, do func(*execution, []HostResult) error) (Result, error) {
	if !plan.checked {
		return Result{}, errors.New("apply: the plan was refused, or is not complete")
	}
	if s.locks.held == nil {
		if err := s.locks.lockAll(ctx); err != nil {
			return Result{}, err
		}
		defer s.locks.unlockAll(ctx)
	}
	if err := s.gate.admitLocked(ctx, plan.job); err != nil {
		return Result{}, err
	}
	if err := cmp.Or(s.locks.checkReach(len(s.state.serving) > 0 && plan.stops()), s.locks.held.Check(ctx, s.hosts.machines[0].name)); err != nil {
		return Result{}, err
	}
	if s.events.now().Sub(plan.made) > freshPlan {
		if err := s.checkUnchanged(ctx, plan); err != nil {
			return Result{}, err
		}
	}
	results := make([]HostResult, len(plan.Hosts))
	for i, h := range plan.Hosts {
		results[i] = newResult(h)
		for _, later := range h.then {
			results[i].NotDone = append(results[i].NotDone, newResult(later).NotDone...)
		}
	}
	of := func(m *machine) int { return slices.Index(s.hosts.machines, m) }
	ex := s.execution()
	ex.history = ex.beginHistory(ctx, func(m *machine, v inventory.Server) bool { return plan.Hosts[of(m)].concerns(v.Name) })
	err := s.ledger.recording(ctx, s.ledger.effectOf(plan.job), results, func() error { return do(ex, results) })
	ex.history.end(ctx, func(m *machine) string { return results[of(m)].Error })
	return Result{Hosts: results}, err
}

// recorded makes a change that concerns the whole ensemble, and records it on every host on which a server is installed.
func (s *Session) recorded(ctx context.Context, what string, do func(context.Context) error) error {
	if s.locks.held == nil {
		if err := s.locks.lockAll(ctx); err != nil {
			return err
		}
		defer s.locks.unlockAll(ctx)
	}
	if err := cmp.Or(s.locks.held.Check(ctx, s.hosts.machines[0].name), s.gate.admitLocked(ctx, intent{})); err != nil {
		return err
	}
	installed := func(_ *machine, v inventory.Server) bool {
		found, known := s.state.found[v.Name]
		return !known || found.conf.file != ""
	}
	h := s.execution().beginHistory(ctx, installed)
	err := s.ledger.recording(ctx, applies, nil, func() error { return do(ctx) })
	for _, m := range s.hosts.machines {
		for _, v := range m.servers {
			if installed(m, v) {
				h.change(ctx, m, v.Name, what, err)
			}
		}
	}
	h.end(ctx, func(*machine) string { return "" })
	return err
}

// failures joins the errors of the hosts.
func failures(results []HostResult) error {
	var errs []error
	for _, h := range results {
		errs = append(errs, h.err)
	}
	return errors.Join(errs...)
}

// stops reports whether the plan stops a server that runs.
func (p Plan) stops() bool {
	return slices.ContainsFunc(p.job.asks, func(k safety.Kind) bool {
		return slices.Contains([]safety.Kind{safety.Stop, safety.Restart, safety.Move, safety.Uninstall, safety.Delete}, k)
	}) || len(p.Then) > 0 || p.restartsAny()
}

func newResult(h HostPlan) HostResult {
	r := HostResult{Host: h.Host, Done: []string{}}
	for _, c := range h.Changes {
		r.NotDone = append(r.NotDone, c.What)
	}
	for _, st := range h.Starts {
		r.NotDone = append(r.NotDone, st.What())
	}
	return r
}

// checkUnchanged plans again under the lock and fails if there are changes that the shown plan does not have. It is
// fine if some are no longer needed.
func (s *Session) checkUnchanged(ctx context.Context, shown Plan) error {
	now, err := s.plan(ctx, shown.source)
	if err != nil {
		return err
	}
	for i, h := range now.Hosts {
		was := shown.Hosts[i]
		for _, c := range h.Changes {
			if !slices.ContainsFunc(was.Changes, func(o Change) bool { return o.What == c.What && o.Diff == c.Diff }) {
				return changedMeanwhile(h.Host, c.What)
			}
		}
		for _, st := range h.Starts {
			if !slices.ContainsFunc(was.Starts, func(o Start) bool { return o.What() == st.What() }) {
				return changedMeanwhile(h.Host, st.What())
			}
		}
	}
	return nil
}

func changedMeanwhile(host, what string) error {
	return &problem.Problem{Op: "apply", On: host, Err: fmt.Errorf("the host changed after the plan was made, and now needs %q too", what),
		Do: "run the command again to see the new plan"}
}
