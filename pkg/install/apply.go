package install

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/execute"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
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
}

func resultOf(hosts []execute.HostResult, err error) (Result, error) {
	return Result{lists.Map(hosts, func(h execute.HostResult) HostResult { return HostResult{h.Host, h.Done, h.NotDone, h.Error} })}, err
}

// Apply makes the changes of a plan of this session, then starts the servers. If one machine fails, the others
// continue. The error joins the errors of all machines, in inventory order. Apply locks the hosts, unless the session
// has done so already, and stops if it loses a lock.
func (s *Session) Apply(ctx context.Context, plan Plan) (Result, error) {
	s.changedBackups = plan.whole().Has(spec.BackupStep)
	return resultOf(execute.Apply(ctx, s.bind(plan)))
}

// bind returns a plan for its execution in this scope.
func (s *scope) bind(shown Plan) plan.Plan {
	p := shown.whole()
	p.On, p.Recheck = s.inputs(), action.Call(func(ctx context.Context) error {
		if !shown.of.Job.Ahead && s.events.Now().Sub(shown.made) <= freshPlan {
			return nil
		}
		return s.checkUnchanged(ctx, shown)
	})
	return p
}

// execution returns an execution that has no history yet.
func (s *scope) execution() *execute.Execution { return &execute.Execution{Inputs: s.inputs()} }

// recorded makes a change that concerns the whole ensemble, and records it on every host on which a server is installed.
// The hosts must be locked.
func (s *Session) recorded(ctx context.Context, what string, do func(context.Context) error) error {
	if err := cmp.Or(s.locks.Held.Check(ctx, s.hosts.Machines[0].Name), s.gate.AdmitLocked(ctx, spec.Intent{})); err != nil {
		return err
	}
	installed := func(_ *gather.Machine, v inventory.Server) bool {
		found, known := s.state.Found[v.Name]
		return !known || found.Conf.File != ""
	}
	h := s.execution().BeginHistory(ctx, installed)
	err := s.execution().Recording(ctx, execute.Applies, nil, func() error { return do(ctx) })
	for _, m := range s.hosts.Machines {
		for _, v := range m.Servers {
			if installed(m, v) {
				h.Change(ctx, m, v.Name, plan.Change{What: what}, err)
			}
		}
	}
	h.End(ctx, func(*gather.Machine) string { return "" })
	return err
}

// checkUnchanged plans again under the lock and fails if there are changes that the shown plan does not have. It is
// fine if some are no longer needed, or only concern the records, which the run itself has changed since.
func (s *scope) checkUnchanged(ctx context.Context, shown Plan) error {
	shown.job.Ahead = false
	now, err := s.plan(ctx, shown.job)
	if err != nil {
		return err
	}
	for i, h := range now.Hosts {
		was := shown.Hosts[i]
		for _, c := range h.Changes {
			if c.Step != "record" && !slices.ContainsFunc(was.Changes, func(o Change) bool { return o.What == c.What && o.Diff == c.Diff }) {
				return plan.ChangedMeanwhile(h.Host, c.What)
			}
		}
		for _, st := range h.Starts {
			if !slices.ContainsFunc(was.Starts, func(o Start) bool { return o.What() == st.What() }) {
				return plan.ChangedMeanwhile(h.Host, st.What())
			}
		}
	}
	return nil
}

// Replaced reports whether a run of [Session.PlanUpgrade] or [Session.PlanRollback] has replaced a program. It may have
// failed after that.
func (r Result) Replaced(plan Plan) bool {
	for i, h := range r.Hosts {
		if i < len(plan.Hosts) && slices.ContainsFunc(plan.Hosts[i].Changes, func(c Change) bool { return c.of.Late && slices.Contains(h.Done, c.What) }) {
			return true
		}
	}
	return false
}
