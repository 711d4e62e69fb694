package install

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/install/internal/check/preflight"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/ops"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/repair"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/secure"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/setup"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/certs"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// Plan returns the changes that an installation would make. It changes nothing. If some machines cannot be read, it
// returns the plans of the others with the error.
//
// If the plan could lose acknowledged data, the error is an [UnsafeError].
func (s *Session) Plan(ctx context.Context) (Plan, error) {
	if s.opts.Binary == nil {
		return Plan{}, errNoBinary
	}
	if err := s.hosts.Decide(ctx, func() { setup.CheckBesideApache(s.inputs()) }); err != nil {
		return Plan{}, err
	}
	plan, err := s.plan(ctx, setup.BesideApache(s.hosts, setup.Installation(spec.Mode{SetsAside: s.opts.Revert || s.gate.Identity.KnowsFiles()})))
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

// Preflight checks every machine for problems that would prevent an installation. Findings are in inventory order. The
// error is not nil if a machine could not be checked. To get an error for findings with [Fail], use [FailedChecks].
func (s *Session) Preflight(ctx context.Context) (findings []Finding, err error) {
	return s.preflight(ctx, preflight.All)
}

func (s *scope) preflight(ctx context.Context, checks func(plan.Inputs) []Finding) (findings []Finding, err error) {
	if err := s.locks.CheckLocked(ctx); err != nil {
		return nil, err
	}
	if _, err := s.gate.Verdict(spec.Intent{}); err != nil {
		return nil, err
	}
	defer s.events.Quietly(PhasePreflight, "", "check the hosts")()
	defer s.hosts.Prefetch(ctx)()
	if err := cmp.Or(s.hosts.AdmitEngines(ctx, spec.Intent{Mode: spec.Mode{WithApache: true}}),
		s.hosts.Decide(ctx, func() { setup.CheckBesideApache(s.inputs()) }, s.hosts.ReadTraits, s.state.ReadMembership, s.state.ReadHosts)); err != nil {
		return nil, err
	}
	think := []func(){func() { findings = checks(s.inputs()) }}
	if !s.opts.Lock && s.opts.KeepFacts { // the plan needs them next
		think = append(think, s.hosts.ReadPrograms)
	}
	if err = s.hosts.Decide(ctx, think...); ctx.Err() != nil {
		return nil, cmp.Or(err, context.Cause(ctx))
	}
	for _, f := range findings {
		if f.Outcome != Pass {
			s.opts.Logger.Warn(f.Detail, "phase", PhasePreflight, "host", f.Host, "check", f.Check, "outcome", f.Outcome)
		}
	}
	return findings, err
}

// TLS reads the TLS settings and the certificates of the servers.
func (s *Session) TLS(ctx context.Context) (TLSStatus, error) {
	defer s.events.Quietly(PhasePlan, "", "read the certificates")()
	defer s.hosts.Prefetch(ctx)()
	var out TLSStatus
	err := s.hosts.Decide(ctx, s.state.ReadHosts)
	if err == nil {
		err = s.hosts.Decide(ctx, func() { out = certs.Status(s.inputs()) })
	}
	return out, err
}

// PlanCertificates plans new keys and certificates for all servers, or only for those with less than a third of their
// life left. The servers use them without a restart. Of the operator's own certificates, it plans those that have changed.
func (s *Session) PlanCertificates(ctx context.Context, onlyDue bool) (Plan, error) {
	if !s.hosts.ManagedTLS() {
		return Plan{}, errNotManaged("renew the certificates")
	}
	return s.plan(ctx, secure.CertificateJob(spec.Mode{RenewAll: !onlyDue}))
}

// PlanAuthority plans a step of the replacement of the certificate authority of managed TLS. No server restarts. It fails
// unless all hosts have completed the step before. next says what the operator must do afterwards.
func (s *Session) PlanAuthority(ctx context.Context, which authority.Step) (plan Plan, next string, err error) {
	tls := s.hosts.Servers[0].TLS
	switch {
	case tls.IsOwn():
		return Plan{}, "", &problem.Problem{Op: "replace the certificate authority", Err: errors.New("the servers have your own certificates (tls.servers)"), Do: certs.OwnSteps(tls)}
	case !tls.IsManaged():
		return Plan{}, "", errNotManaged("replace the authority of the certificates")
	}
	plan, err = s.plan(ctx, secure.CertificateJob(spec.Mode{Authority: which}))
	if err != nil {
		return plan, "", err
	}
	if len(s.hosts.ChosenNames()) < len(s.hosts.Servers) {
		return plan, "complete this step on the other hosts: run " + tlsplan.StepCommand(which) + " without --only", nil
	}
	if a, openErr := authority.Open(tls.AuthorityDir()); openErr == nil && which == authority.Add && a.Stage() == authority.Switch {
		which = authority.Switch
	}
	return plan, certs.AfterStep(which, tls.AuthorityDir()), nil
}

// Programs returns the zkctl programs of the chosen machines, in inventory order.
func (s *Session) Programs(ctx context.Context) ([]HostProgram, error) {
	if _, err := s.gate.Verdict(spec.Intent{}); err != nil { // else a former host would only be reported as not installed
		return nil, err
	}
	if err := s.hosts.AdmitEngines(ctx, spec.Intent{}); err != nil {
		return nil, err
	}
	var found []HostProgram
	err := s.hosts.Decide(ctx, func() { found = s.hosts.Programs() })
	return found, err
}

// PlanUpgrade returns the changes that replace zkctl on each host and restart the servers with it. It leaves out all
// other differences from the inventory: see [Session.PlanConfiguration].
func (s *Session) PlanUpgrade(ctx context.Context) (Plan, error) {
	if s.opts.Binary == nil {
		return Plan{}, errNoBinary
	}
	return s.plan(ctx, setup.UpgradeJob())
}

// PlanRollback returns the changes that bring back the program that the last upgrade replaced. The plan is empty if
// there is no earlier one, as after a rollback.
func (s *Session) PlanRollback(ctx context.Context) (Plan, error) {
	programs, err := s.Programs(ctx)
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
	return s.plan(ctx, setup.RollbackJob(target))
}

// PlanConfiguration returns what an installation would change apart from the program and the restarts that follow.
func (s *Session) PlanConfiguration(ctx context.Context) (Plan, error) {
	return s.plan(ctx, setup.InstallationWithout(spec.Mode{}, spec.BinaryStep, spec.LabelStep, spec.StepStart, spec.LaterStep))
}

func errNotManaged(op string) error {
	return &problem.Problem{Op: op, Err: errors.New("zkctl does not manage them: the inventory does not set tls.managed"), Do: "zkctl tls enable"}
}
