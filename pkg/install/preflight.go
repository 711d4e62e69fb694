package install

import (
	"cmp"
	"context"
	"errors"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/install/internal/check/preflight"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/setup"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// A Finding is one result of a check on one host.
type Finding struct {
	Host    string  `json:"host"` // the machine or server
	Check   string  `json:"check"`
	Outcome Outcome `json:"outcome"`
	Detail  string  `json:"detail"`           // the result
	Remedy  string  `json:"remedy,omitempty"` // what to do; empty if the check passed
}

// FailedChecks joins the findings with [Fail] to one error. It returns nil if there are none.
func FailedChecks(findings []Finding) error {
	var errs []error
	for _, f := range findings {
		if f.Outcome == Fail {
			errs = append(errs, &problem.Problem{Op: "check " + f.Check, On: f.Host, Err: errors.New(f.Detail), Do: f.Remedy})
		}
	}
	return errors.Join(errs...)
}

func findingsOf(found []preflight.Finding) []Finding {
	return lists.Map(found, func(f preflight.Finding) Finding { return Finding(f) })
}

// Preflight checks every machine for problems that would prevent an installation. Findings are in inventory order. The
// error is not nil if a machine could not be checked. To get an error for findings with [Fail], use [FailedChecks].
func (s *Session) Preflight(ctx context.Context) (findings []Finding, err error) {
	return s.preflight(ctx, preflight.All)
}

func (s *scope) preflight(ctx context.Context, checks func(plan.Inputs) []preflight.Finding) (findings []Finding, err error) {
	if err := s.locks.CheckLocked(ctx); err != nil {
		return nil, err
	}
	if _, err := s.gate.Verdict(spec.Intent{}); err != nil {
		return nil, err
	}
	defer s.reading(ctx, PhasePreflight, "check the hosts")()
	if err := cmp.Or(s.hosts.AdmitEngines(ctx, spec.Intent{Engines: spec.BothEngines}),
		s.hosts.Decide(ctx, func() { setup.CheckBesideApache(s.inputs()) }, s.hosts.ReadTraits, s.state.ReadMembership, s.state.ReadHosts)); err != nil {
		return nil, err
	}
	think := []func(){func() { s.state.FitJobs(spec.Mode{NewDefaults: true}) }, func() { findings = findingsOf(checks(s.inputs())) }}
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
