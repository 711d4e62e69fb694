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
func (s *scope) plan(ctx context.Context, j ops.Job) (Plan, error) {
	if err := s.locks.LockForRun(ctx); err != nil {
		return Plan{}, err
	}
	defer s.reading(ctx, PhasePlan, makePlan)()
	p, err := s.draft(ctx, j)
	if err == nil {
		draft := p
		err = s.hosts.Decide(ctx, func() { p = check.Plan(s.inputs(), draft) })
	}
	return s.view(p, j), err
}

const makePlan = "read the hosts and make the plan"

// reading reports a step that reads the hosts, and keeps their facts until end is called.
func (s *scope) reading(ctx context.Context, phase Phase, what string) (end func()) {
	done, forget := s.events.Quietly(phase, "", what), s.hosts.Prefetch(ctx)
	return func() { forget(); done() }
}

// draft gathers the facts and plans a job. With an error, it returns the plans of the machines that could be read.
func (s *scope) draft(ctx context.Context, j ops.Job) (p plan.Plan, err error) {
	if err := s.readFacts(ctx, j.Intent(), s.opts.Binary != nil); err != nil {
		return p, err
	}
	var givenUp []string
	if j.SetsAside {
		givenUp = s.state.WithoutGivenUp(s.state.Servers)
	}
	s.state.NewEnsemble(s.state.Servers)
	if err := s.hosts.Decide(ctx, func() { s.state.PlanStages(j.Intent(), s.gate.ID) }); err != nil {
		return p, err
	}
	if err = s.hosts.Decide(ctx, func() { p = ops.Plan(s.inputs(), j) }); ctx.Err() != nil {
		return plan.Plan{}, cmp.Or(err, context.Cause(ctx))
	}
	for _, h := range p.Hosts() {
		for _, e := range h.Notes {
			s.events.Report(e)
		}
	}
	if p.GivenUp = givenUp; err == nil {
		err = s.execution().PlanRecords(ctx, &p)
	}
	return p, err
}

// stage plans a job as a part of a series, which is checked later as a whole. It follows [scope.look], which takes the locks.
func (s *scope) stage(ctx context.Context, j ops.Job) (plan.Plan, error) {
	defer s.reading(ctx, PhasePlan, makePlan)()
	p, err := s.draft(ctx, j)
	return s.bind(s.view(p, j)), err
}

// readFacts passes the gate, and reads the state of all servers. With all, it adds what only a new zoo.cfg needs.
func (s *scope) readFacts(ctx context.Context, j spec.Intent, all bool) error {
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
func (s *scope) look(ctx context.Context, edited *inventory.Inventory) ([]safety.Server, error) {
	if err := s.locks.LockForRun(ctx); err != nil {
		return nil, err
	}
	defer s.hosts.Prefetch(ctx)()
	err := s.readFacts(ctx, spec.Intent{Edited: edited}, true)
	return s.state.Servers, err
}
