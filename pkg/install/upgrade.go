package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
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
	if _, err := s.gate.verdict(job{}); err != nil { // else a former host would only be reported as not installed
		return nil, err
	}
	if err := s.hosts.admitEngines(ctx, job{}); err != nil {
		return nil, err
	}
	found := make([][]HostProgram, len(s.hosts.machines))
	err := s.hosts.each(ctx, s.hosts.machines, func(ctx context.Context, m *machine) error {
		var here []HostProgram
		for _, v := range m.servers {
			if slices.ContainsFunc(here, func(h HostProgram) bool { return h.Path == v.Paths.Binary }) {
				continue
			}
			h, err := m.program(ctx, v.Paths.Binary)
			if err != nil {
				return err
			}
			here = append(here, h)
		}
		found[slices.Index(s.hosts.machines, m)] = here
		return nil
	})
	return slices.Concat(found...), err
}

// program reads the versions of the program at dst and of the one that it replaced.
func (m *machine) program(ctx context.Context, dst string) (h HostProgram, err error) {
	h = HostProgram{Host: m.name, Path: dst}
	if h.sum, err = m.programSum(ctx, dst); err != nil {
		return h, err
	}
	h.Installed, _ = m.version(ctx, dst)
	info, err := hostfile.Stat(ctx, m.host, previous(dst))
	if err != nil || info == nil {
		return h, err
	}
	kept, err := m.version(ctx, previous(dst))
	if err != nil {
		return h, nil // it must not replace a program that runs
	}
	h.Previous = &kept
	h.previous, err = m.host.SHA256(ctx, previous(dst))
	return h, err
}

// programSum returns the SHA-256 of the installed program.
func (m *machine) programSum(ctx context.Context, dst string) (string, error) {
	sum, err := m.host.SHA256(ctx, dst)
	if hostfile.IsNotExist(err) {
		return "", &problem.Problem{Op: "replace zkctl on", On: m.name, Err: errors.New("it is not installed: " + dst + " does not exist"),
			Do: "zkctl install with this inventory, or choose other hosts with --only"}
	}
	return sum, err
}

// PlanUpgrade returns the changes that replace zkctl on each host and restart the servers with it. It leaves out all
// other differences from the inventory: see [Session.PlanConfiguration].
func (s *Session) PlanUpgrade(ctx context.Context) (Plan, error) {
	return s.planPrograms(ctx, func(ctx context.Context, p *planner, dst string) (*replacement, error) {
		sum, err := p.m.programSum(ctx, dst)
		if err != nil || sum == p.opts.binaryFor(p.m).SHA256 {
			return &replacement{sum: sum, placed: true}, err
		}
		return p.uploaded(ctx, dst, true)
	})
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
	if err := s.hosts.readTraits(ctx); err != nil {
		return Plan{}, err
	}
	return s.planPrograms(ctx, func(ctx context.Context, p *planner, dst string) (*replacement, error) {
		h, err := p.m.program(ctx, dst)
		switch {
		case err != nil:
			return nil, err
		case target == "" || h.sum == target:
			if target != "" && h.Previous != nil { // a second rollback must not go back further
				p.out.files = append(p.out.files, dst, staged(dst))
				p.add("", fmt.Sprintf("remove %s %s, because this host goes back no further", previous(dst), h.Previous), func(ctx context.Context) error {
					return hostfile.Remove(ctx, p.m.host, previous(dst))
				})
			}
			return &replacement{sum: h.sum, placed: true}, nil
		case h.previous != target:
			return nil, changedMeanwhile(p.m.name, "another version of zkctl")
		}
		r := &replacement{events: p.events, m: p.m, dst: dst, source: previous(dst), sum: target, installed: true, has: h.Installed, next: *h.Previous}
		r.what = fmt.Sprintf("replace %s %s with the previous %s", dst, r.has, r.next)
		p.noteBackupsEnd(ctx, dst, r.source)
		return r, p.checkVersions(ctx, r)
	})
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

// planPrograms plans the replacement of the programs, which find returns, and the restart of their servers.
func (s *Session) planPrograms(ctx context.Context, find func(context.Context, *planner, string) (*replacement, error)) (Plan, error) {
	plan, err := s.plan(ctx, job{steps: []step{{"program", func(p *planner, ctx context.Context) error {
		users := make(map[string][]inventory.Server)
		for _, v := range p.m.servers {
			users[v.Paths.Binary] = append(users[v.Paths.Binary], v)
		}
		for _, dst := range slices.Sorted(maps.Keys(users)) {
			r, err := find(ctx, p, dst)
			if err == nil {
				err = p.replace(ctx, r, users[dst])
			}
			if err != nil {
				return err
			}
		}
		return nil
	}}}})
	plan.programs = true
	return plan, err
}

// replace plans the replacement of a program, and the restart of the servers that do not run with the new one yet. It
// also starts servers that are down, because an interrupted run may have stopped them.
//
// The new program is uploaded and tried on every machine before the first server stops. It is put in its place right
// before the machine's first server restarts.
func (p *planner) replace(ctx context.Context, r *replacement, users []inventory.Server) error {
	var stale []inventory.Server
	for _, v := range users {
		st, err := p.m.process(ctx, v)
		if err != nil {
			return err
		}
		// A server whose program is replaced restarts: somebody may have put another program there and restarted it.
		if st.PID == 0 || !r.placed || p.state.records[v.Name].Started["zkctl"] != r.sum {
			stale = append(stale, v)
		}
	}
	if !r.placed {
		p.out.files = append(p.out.files, r.dst, staged(r.dst))
		if r.upload != nil {
			p.add("", fmt.Sprintf("upload zkctl %s and check that it runs", cmp.Or(r.next.Version, r.upload.Path)), r.bring)
		}
		p.add("", r.what, r.place)
		r.late = len(stale) > 0
		p.out.Changes[len(p.out.Changes)-1].late = r.late
	}
	for _, v := range stale {
		if err := p.startInstalled(ctx, v, true); err != nil {
			return err
		}
		start := &p.out.Starts[len(p.out.Starts)-1]
		start.do.rec.Started["zkctl"], start.do.program = r.sum, r
		if start.Restart {
			start.Why = "changed: zkctl"
		}
	}
	return nil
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
		r.events.report(Event{Phase: PhaseStart, Kind: Note, What: "no program was replaced and no server was restarted, because a host could not be prepared"})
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
	return s.plan(ctx, job{steps: slices.DeleteFunc(installSteps(), func(st step) bool {
		return slices.Contains([]string{"binary", "SELinux label", "start", laterStep}, st.name)
	})})
}
