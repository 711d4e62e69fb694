package install

import (
	"cmp"
	"context"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/check"
	"github.com/zkctl/zkctl/pkg/install/internal/ops"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// plan gathers the facts, plans a job, and checks the plan.
func (s *Session) plan(ctx context.Context, j ops.Job) (Plan, error) {
	if err := s.locks.LockForRun(ctx); err != nil {
		return Plan{}, err
	}
	defer s.events.Quietly(PhasePlan, "", "read the hosts and make the plan")()
	defer s.hosts.Prefetch(ctx)()
	if err := s.readFacts(ctx, j.Intent(), s.opts.Binary != nil); err != nil {
		return Plan{}, err
	}
	var givenUp []string
	if j.SetsAside {
		givenUp = s.state.WithoutGivenUp(s.state.Servers)
	}
	s.state.NewEnsemble(s.state.Servers)
	if err := s.hosts.Decide(ctx, func() { s.state.PlanStages(j.Intent(), s.gate.ID) }); err != nil {
		return Plan{}, err
	}
	var draft, checked plan.Plan
	err := s.hosts.Decide(ctx, func() { draft = ops.Plan(s.inputs(), j) })
	if ctx.Err() != nil {
		return Plan{}, cmp.Or(err, context.Cause(ctx))
	}
	for _, h := range draft.Hosts {
		for _, e := range h.Notes {
			s.events.Report(e)
		}
	}
	if checked = draft; err == nil {
		err = s.hosts.Decide(ctx, func() { checked = check.Plan(s.inputs(), draft) })
	}
	if checked.Notes = append(givenUp, checked.Notes...); err == nil {
		err = s.execution().PlanRecords(ctx, &checked)
	}
	out := viewOf(checked)
	out.job, out.made = j, s.events.Now()
	return out, err
}

// readFacts passes the gate, and reads the state of all servers. With all, it adds what only a new zoo.cfg needs.
func (s *Session) readFacts(ctx context.Context, j spec.Intent, all bool) error {
	if err := cmp.Or(s.gate.Admit(ctx, j), s.hosts.AdmitEngines(ctx, j)); err != nil {
		return err
	}
	readers := []func(){s.state.ReadHosts}
	if all {
		readers = append(readers, s.state.ReadMembership, s.hosts.ReadTraits)
	}
	err := s.hosts.Decide(ctx, readers...)
	if err == nil {
		s.prober.Survey(ctx, &s.gate.Identity, s.opts.StartEmpty)
	}
	return err
}

// look reads the state of all servers. edited is the inventory that the operation leads to, or nil.
func (s *Session) look(ctx context.Context, edited *inventory.Inventory) ([]safety.Server, error) {
	if err := s.locks.LockForRun(ctx); err != nil {
		return nil, err
	}
	defer s.hosts.Prefetch(ctx)()
	err := s.readFacts(ctx, spec.Intent{Mode: spec.Mode{Edited: edited}}, true)
	return s.state.Servers, err
}
