package install

import (
	"context"
	"slices"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/ops"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/repair"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/setup"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/program"
)

// Plan returns the changes that an installation would make. It changes nothing. If some machines cannot be read, it
// returns the plans of the others with the error.
//
// If the plan could lose acknowledged data, the error is an [UnsafeError].
func (s *Session) Plan(ctx context.Context) (Plan, error) {
	if s.opts.Binary == nil {
		return Plan{}, spec.ErrNoBinary
	}
	if err := s.hosts.Decide(ctx, func() { setup.CheckBesideApache(s.inputs()) }); err != nil {
		return Plan{}, err
	}
	plan, err := s.plan(ctx, setup.BesideApache(s.hosts, setup.Installation(spec.Mode{NewDefaults: true, TakesOver: s.opts.TakeOver, SetsAside: s.opts.Revert || s.gate.Identity.KnowsFiles()})))
	if slices.ContainsFunc(s.hosts.Servers, inventory.Server.IsApache) {
		plan.Notes = append(plan.Notes, "hosts with engine: apache get only zkctl and its purge; zkctl migrate replaces their servers, and applies the other settings")
	}
	return plan, err
}

// PlanAction returns what the action would do on each machine. It changes nothing. It fails if a chosen server is not
// installed.
func (s *Session) PlanAction(ctx context.Context, a Action) (Plan, error) {
	return s.plan(ctx, setup.ActionJob(a))
}

// PlanUninstall returns the changes that remove an installation. With deleteData they include the data and logs of the
// servers. Files that zkctl did not write are kept. PlanUninstall itself changes nothing.
func (s *Session) PlanUninstall(ctx context.Context, deleteData bool) (Plan, error) {
	if err := setup.CheckRemovalBesideApache(s.hosts, deleteData); err != nil {
		return Plan{}, err
	}
	kind := safety.Uninstall
	if deleteData {
		kind = safety.Delete
	}
	return s.plan(ctx, setup.BesideApache(s.hosts, ops.Job{Steps: setup.UninstallSteps(deleteData), Asks: []safety.Kind{kind}}))
}

// PlanRescue plans the rescue of the chosen servers whose files are gone. Each writes its data to disk from its memory and
// stops. Then they start again, with other stopped servers that have data. newDisk allows another file system than the one that
// had the data. A server that has also lost its program, its zoo.cfg or the directory of its log gets these back first.
func (s *Session) PlanRescue(ctx context.Context, newDisk bool) (Plan, error) {
	lost := false
	if err := s.hosts.Decide(ctx, func() { lost = s.hosts.LostConfig() }); err != nil {
		return Plan{}, err
	}
	return s.plan(ctx, repair.RescueJob(s.hosts, lost, newDisk))
}

// A HostProgram is the zkctl program of a machine.
type HostProgram struct {
	Host      string        `json:"host"`
	Path      string        `json:"path"`
	Installed program.Info  `json:"installed"`          // without a version if the program does not run
	Previous  *program.Info `json:"previous,omitempty"` // the one that it replaced; absent if there is none that runs
}

// Programs returns the zkctl programs of the chosen machines, in inventory order.
func (s *Session) Programs(ctx context.Context) ([]HostProgram, error) {
	found, err := s.programs(ctx)
	return lists.Map(found, func(p gather.HostProgram) HostProgram { return HostProgram{p.Host, p.Path, p.Installed, p.Previous} }), err
}

func (s *Session) programs(ctx context.Context) (found []gather.HostProgram, err error) {
	if _, err := s.gate.Verdict(spec.Intent{}); err != nil { // else a former host would only be reported as not installed
		return nil, err
	}
	if err := s.hosts.AdmitEngines(ctx, spec.Intent{}); err != nil {
		return nil, err
	}
	err = s.hosts.Decide(ctx, func() { found = s.hosts.Programs() })
	return found, err
}

// PlanUpgrade returns the changes that replace zkctl on each host and restart the servers with it. It leaves out all
// other differences from the inventory: see [Session.PlanConfiguration].
func (s *Session) PlanUpgrade(ctx context.Context) (Plan, error) {
	if s.opts.Binary == nil {
		return Plan{}, spec.ErrNoBinary
	}
	plan, err := s.plan(ctx, setup.UpgradeJob())
	plan.program = s.opts.Binary.Program
	return plan, err
}

// PlanRollback returns the changes that bring back the program that the last upgrade replaced. The plan is empty if
// there is no earlier one, as after a rollback.
func (s *Session) PlanRollback(ctx context.Context) (Plan, error) {
	programs, err := s.programs(ctx)
	if err != nil {
		return Plan{}, err
	}
	target, err := gather.GoBack(programs)
	if err != nil {
		return Plan{}, err
	}
	if err := s.hosts.Decide(ctx, s.hosts.ReadTraits); err != nil {
		return Plan{}, err
	}
	plan, err := s.plan(ctx, setup.RollbackJob(target))
	plan.program = gather.AfterRollback(programs, target)
	return plan, err
}

// PlanConfiguration returns what an installation would change apart from the program and the restarts that follow.
func (s *Session) PlanConfiguration(ctx context.Context) (Plan, error) {
	return s.plan(ctx, setup.InstallationWithout(spec.Mode{NewDefaults: true}, spec.BinaryStep, spec.LabelStep, spec.StepStart, spec.LaterStep))
}
