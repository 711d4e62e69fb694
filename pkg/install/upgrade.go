package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/program"
)

// A HostProgram is the zkctl program of a machine.
type HostProgram struct {
	Host      string        `json:"host"`
	Path      string        `json:"path"`
	Installed program.Info  `json:"installed"`          // without a version if the program does not run
	Previous  *program.Info `json:"previous,omitempty"` // the one that it replaced; absent if there is none that runs

	sum, previous string // SHA-256 in hex; previous is empty if Previous is nil
}

// Programs returns the zkctl programs of the chosen machines, in inventory order.
func (s *Session) Programs(ctx context.Context) ([]HostProgram, error) {
	if _, err := s.gate.verdict(intent{}); err != nil { // else a former host would only be reported as not installed
		return nil, err
	}
	if err := s.hosts.admitEngines(ctx, intent{}); err != nil {
		return nil, err
	}
	var found []HostProgram
	err := s.hosts.decide(ctx, func() { found = s.hosts.programs() })
	return found, err
}

// program reads the versions of the program at dst and of the one that it replaced.
func (m *machine) program(dst string) HostProgram {
	h := HostProgram{Host: m.name, Path: dst, sum: m.programSum(dst), Installed: m.versionOf(dst)}
	if kept := m.versionOf(previous(dst)); kept.Version != "" { // else it must not replace a program that runs
		h.Previous, h.previous = &kept, m.sum(previous(dst))
	}
	return h
}

// versionOf returns the version of a program, or the zero value if it does not run.
func (m *machine) versionOf(file string) program.Info {
	if !m.anyExists(file) {
		return program.Info{}
	}
	return ask(m, "version "+file, func(ctx context.Context) (program.Info, error) {
		info, _ := m.version(ctx, file)
		return info, nil
	})
}

// programSum returns the SHA-256 of the installed program.
func (m *machine) programSum(dst string) string {
	if !m.anyExists(dst) {
		m.fail(&problem.Problem{Op: "replace zkctl on", On: m.name, Err: errors.New("it is not installed: " + dst + " does not exist"),
			Do: "zkctl install with this inventory, or choose other hosts with --only"})
	}
	return m.sum(dst)
}

// PlanUpgrade returns the changes that replace zkctl on each host and restart the servers with it. It leaves out all
// other differences from the inventory: see [Session.PlanConfiguration].
func (s *Session) PlanUpgrade(ctx context.Context) (Plan, error) { return s.plan(ctx, upgradeJob()) }

// programs returns the programs of the chosen machines that can be read.
func (fl *fleet) programs() (found []HostProgram) {
	var errs []error
	for _, m := range fl.machines {
		for _, dst := range m.programPaths() {
			errs = append(errs, m.try(func() {
				if h := m.program(dst); m.sure() {
					found = append(found, h)
				}
			}))
		}
	}
	fl.fail(errors.Join(errs...))
	return found
}

// PlanRollback returns the changes that bring back the program that the last upgrade replaced. The plan is empty if
// there is no earlier one, as after a rollback.
func (s *Session) PlanRollback(ctx context.Context) (Plan, error) {
	programs, err := s.Programs(ctx)
	if err != nil {
		return Plan{}, err
	}
	target, err := goBack(programs)
	if err != nil {
		return Plan{}, err
	}
	if err := s.hosts.decide(ctx, s.hosts.readTraits); err != nil {
		return Plan{}, err
	}
	return s.plan(ctx, rollbackJob(target))
}

// goBack returns the SHA-256 of the program to which a rollback leads, or "" if there is none. Each machine must have
// that program already, or keep it as the previous one. This also holds after an interrupted upgrade or rollback, when
// some machines have it and others do not.
func goBack(programs []HostProgram) (string, error) {
	var found []string
	newer := false
	for _, candidate := range programs {
		target := candidate.previous
		everywhere := target != "" && !slices.ContainsFunc(programs, func(h HostProgram) bool { return h.sum != target && h.previous != target })
		switch {
		case !everywhere || slices.Contains(found, target):
		case candidate.Installed.Older(*candidate.Previous):
			newer = true // the last change was a downgrade
		default:
			found = append(found, target)
		}
	}
	keeps := slices.ContainsFunc(programs, func(h HostProgram) bool { return h.Previous != nil })
	switch {
	case len(found) == 1:
		return found[0], nil
	case len(found) == 0 && (newer || !keeps):
		return "", nil
	}
	var list []string
	for _, h := range programs {
		kept := "no earlier version"
		if h.Previous != nil {
			kept = h.Previous.String()
		}
		list = append(list, fmt.Sprintf("%s has %s and keeps %s", h.Host, h.Installed, kept))
	}
	return "", &problem.Problem{Op: "roll back", Err: errors.New("the hosts have no earlier version in common: " + strings.Join(list, "; ")),
		Do: "choose the version yourself: zkctl upgrade --allow-downgrade --binary FILE"}
}

// replace plans the replacement of a program, and the restart of the servers that do not run with the new one yet. It
// also starts servers that are down, because an interrupted run may have stopped them.
//
// The new program is uploaded and tried on every machine before the first server stops. It is put in its place right
// before the machine's first server restarts.
func (p *planner) replace(r *replacement) {
	stale := slices.DeleteFunc(slices.Clone(p.m.servers), func(v inventory.Server) bool {
		// A server whose program is replaced restarts: somebody may have put another program there and restarted it.
		return v.Paths.Binary != r.dst || p.m.process(v).PID != 0 && r.placed && p.state.records[v.Name].Started["zkctl"] == r.sum
	})
	if !r.placed {
		if r.upload != nil {
			p.add("", fmt.Sprintf("upload zkctl %s and check that it runs", cmp.Or(r.next.Version, r.upload.Path)), doCall(r.bring))
		}
		p.addProgram(r, doCall(r.place))
		r.late, p.last().late = len(stale) > 0, len(stale) > 0
	}
	for _, v := range stale {
		if start := p.startInstalled(v, true); start != nil {
			if start.do.rec.Started["zkctl"], start.do.program = r.sum, r; start.Restart {
				start.Why = "changed: zkctl"
			}
		}
	}
}

// programJob returns the operation that replaces the programs with what find returns, and restarts their servers.
func programJob(find func(p *planner, dst string) *replacement) job {
	return job{steps: []step{{"program", func(p *planner) {
		for _, dst := range slices.Sorted(slices.Values(p.m.programPaths())) {
			p.replace(find(p, dst))
		}
	}}}}
}

// upgradeJob returns the operation that installs the session's program.
func upgradeJob() job {
	return programJob(func(p *planner, dst string) *replacement {
		if sum := p.m.programSum(dst); sum == p.m.executable(p.opts).SHA256 {
			return &replacement{dst: dst, sum: sum, placed: true}
		}
		return p.uploaded(dst, true)
	})
}

// rollbackJob returns the operation that brings back the program that [goBack] has chosen.
func rollbackJob(target string) job {
	return programJob(func(p *planner, dst string) *replacement {
		switch h := p.m.program(dst); {
		case target == "" || p.m.sum(dst) == target:
			if target != "" && h.Previous != nil { // a second rollback must not go back further
				p.out.files = append(p.out.files, dst, staged(dst))
				p.add("", fmt.Sprintf("remove %s %s, because this host goes back no further", previous(dst), h.Previous), doRemove(previous(dst)))
			}
		case h.Previous == nil || p.m.sum(previous(dst)) != target:
			p.fail(changedMeanwhile(p.m.name, "another version of zkctl"))
		default:
			r := &replacement{m: p.m, dst: dst, source: previous(dst), sum: target, installed: true, has: h.Installed, next: *h.Previous}
			r.what = fmt.Sprintf("replace %s %s with the previous %s", dst, r.has, r.next)
			p.noteBackupsEnd(dst, r.source)
			p.checkVersions(r)
			return r
		}
		return &replacement{dst: dst, sum: p.m.sum(dst), placed: true}
	})
}

// rollPrograms restarts one server after another with its new program: first those that do not serve, then observers
// and followers, and the leader last. It stops at the first server that does not serve again, which gets its former program
// back, or if a machine could not be prepared. The programs of the remaining servers are not replaced.
func (r *roller) rollPrograms(ctx context.Context, plan Plan) {
	run := r.newRoll(plan)
	var starts []Start
	for _, h := range plan.Hosts {
		starts = append(starts, h.Starts...)
	}
	if slices.ContainsFunc(r.results, func(r HostResult) bool { return r.err != nil }) {
		r.events.note(PhaseStart, "", "no program was replaced and no server was restarted, because a host could not be prepared")
		return
	}
	for _, v := range r.hosts.servers {
		if v.Role == inventory.Participant && r.state.found[v.Name].conf.file != "" {
			run.Base = append(run.Base, v)
		}
	}
	r.restartAll(ctx, plan, run, r.steps(plan, starts))
}

// Replaced reports whether a run of [Session.PlanUpgrade] or [Session.PlanRollback] has replaced a program. It may have
// failed after that.
func (r Result) Replaced(plan Plan) bool {
	for i, h := range r.Hosts {
		if slices.ContainsFunc(plan.Hosts[i].Changes, func(c Change) bool { return c.late && slices.Contains(h.Done, c.What) }) {
			return true
		}
	}
	return false
}

// PlanConfiguration returns what an installation would change apart from the program and the restarts that follow.
func (s *Session) PlanConfiguration(ctx context.Context) (Plan, error) {
	return s.plan(ctx, installationWithout(mode{}, "binary", "SELinux label", "start", laterStep))
}
