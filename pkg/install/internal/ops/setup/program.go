package setup

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/execute/roll"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/ops"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/service"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// Binary plans the installation of zkctl itself, once for each path. The previous version is kept.
func Binary(p *ops.Planner) {
	for _, dst := range p.Machine.ProgramPaths() {
		checkPin(p, dst)
		installed := p.Machine.AnyExists(dst)
		// While its digest is unknown, the program is taken to be the right one, so that nothing else is read for it.
		if want := plannedSum(p, dst); installed && cmp.Or(p.Machine.Sum(dst), want) == want {
			p.Meta("", dst, transport.FileMeta{Mode: 0o755})
			trustInstalled(p, dst)
			continue
		}
		r := uploaded(p, dst, installed)
		p.Programs[dst] = r
		back := gather.RollbackOf(p.Machine.RecentChanges(p.Machine.Servers[0]), dst)
		if back.Run != "" {
			r.What += fmt.Sprintf("; this undoes the rollback that %s@%s made on %s", back.User, back.From, back.Time.Format(time.DateOnly))
		}
		if addProgram(p, r, action.All(action.Call(r.Bring), action.Call(r.Place))); back.Run != "" {
			p.Last().Risk = cmp.Or(p.Last().Risk, spec.RiskDisruption)
		}
	}
}

// Label gives the program an SELinux type that systemd may start, if SELinux is enabled.
func Label(p *ops.Planner) {
	for _, dst := range p.Machine.ProgramPaths() {
		looked := dst
		if slices.Contains(p.Out.Files, dst) { // the program is going to be replaced
			looked = path.Dir(dst)
		}
		if p.Machine.NeedsLabel(dst) && !p.Machine.Labelled(looked) {
			p.Add("", "give "+dst+" the SELinux type "+gather.ProgramType+", so that systemd can start it", action.Label(dst))
		}
	}
}

// trustInstalled plans that fapolicyd trusts a program that stays, and the previous one.
func trustInstalled(p *ops.Planner, dst string) {
	if f := p.Machine.Fapolicyd(dst); f.Listens && !f.Trusts {
		p.Add("", "let fapolicyd trust "+dst+" ("+gather.TrustFile+")", action.Trust(dst, spec.Previous(dst)))
	}
}

// uploaded returns the replacement of a program with the session's Binary.
func uploaded(p *ops.Planner, dst string, installed bool) *action.Replacement {
	b := p.Machine.Executable(p.Opts)
	r := &action.Replacement{MayDowngrade: p.Opts.AllowDowngrade, MayLockOut: p.Opts.AllowLockout, Prober: p.Prober,
		Machine: p.Machine, Dst: dst, Source: spec.Staged(dst), Upload: b, Sum: b.SHA256, Installed: installed, Next: b.Program}
	r.Has = p.Machine.VersionOf(dst) // a program that does not run can be replaced
	r.What = r.Describe()
	checkVersions(p, r)
	return r
}

// checkVersions reads the format of the machine's data, and fails if the new program must not replace the installed one.
func checkVersions(p *ops.Planner, r *action.Replacement) {
	for _, v := range p.Machine.Servers {
		r.Format = max(r.Format, gather.AskFiles(p.Machine, "format "+v.Name, datadir.Format, p.Machine.Installed(v)))
	}
	p.Fail(r.Check())
}

// addProgram plans the change that puts a program in its place.
func addProgram(p *ops.Planner, r *action.Replacement, do action.Action) {
	p.Out.Files = append(p.Out.Files, r.Dst, spec.Staged(r.Dst))
	if r.Fapolicyd = p.Machine.Fapolicyd(r.Dst); r.Fapolicyd.Listens {
		r.What += ", and let fapolicyd trust it (" + gather.TrustFile + ")"
	}
	p.Add("", r.What, do).Is(map[bool]plan.Kind{false: plan.InstallsProgram, true: plan.ReplacesProgram}[r.Installed], r.Dst).Risk = r.Risk()
}

// replace plans the replacement of a program, and the restart of the servers that do not run with the new one yet. It
// also starts servers that are down, because an interrupted run may have stopped them.
//
// The new program is uploaded and tried on every machine before the first server stops. It is put in its place right
// before the machine's first server restarts.
func replace(p *ops.Planner, r *action.Replacement) {
	stale := slices.DeleteFunc(slices.Clone(p.Machine.Servers), func(v inventory.Server) bool {
		// A server whose program is replaced restarts: somebody may have put another program there and restarted it.
		return v.Paths.Binary != r.Dst || p.Machine.Process(v).PID != 0 && r.Placed && p.State.Records[v.Name].Started["zkctl"] == r.Sum
	})
	if !r.Placed {
		if r.Upload != nil {
			p.Add("", fmt.Sprintf("upload zkctl %s and check that it runs", cmp.Or(r.Next.Version, r.Upload.Path)), action.Call(r.Bring))
		}
		addProgram(p, r, action.Call(r.Place))
		r.Late, p.Last().Late = len(stale) > 0, len(stale) > 0
	} else {
		trustInstalled(p, r.Dst)
	}
	for _, v := range stale {
		if start := StartInstalled(p, v, true); start != nil {
			if start.Do.Rec.Started["zkctl"], start.Do.Program = r.Sum, r; start.Restart {
				start.Why = "changed: zkctl"
			}
		}
	}
}

// programJob returns the operation that replaces the programs with what find returns, and restarts their servers. Those that are
// down also get it one at a time, so that the first one that does not serve with it ends the run.
func programJob(find func(p *ops.Planner, dst string) *action.Replacement) ops.Job {
	return ops.Job{Complete: eachTurn(func(t *plan.Turn) { t.Order, t.KeepsMembers = roll.ByRole, true }), Steps: []ops.Step{{Name: spec.ProgramStep, Plan: func(p *ops.Planner) {
		for _, dst := range slices.Sorted(slices.Values(p.Machine.ProgramPaths())) {
			replace(p, find(p, dst))
		}
	}}}}
}

// UpgradeJob returns the operation that installs the session's program.
func UpgradeJob() ops.Job {
	return programJob(func(p *ops.Planner, dst string) *action.Replacement {
		if sum := p.Machine.ProgramSum(dst); sum == p.Machine.Executable(p.Opts).SHA256 {
			return &action.Replacement{Dst: dst, Sum: sum, Placed: true}
		}
		return uploaded(p, dst, true)
	})
}

// RollbackJob returns the operation that brings back the program that [gather.GoBack] has chosen.
func RollbackJob(target string) ops.Job {
	return programJob(func(p *ops.Planner, dst string) *action.Replacement {
		switch h := p.Machine.Program(dst); {
		case target == "" || p.Machine.Sum(dst) == target:
			if target != "" && h.Previous != nil { // a second rollback must not go back further
				p.Out.Files = append(p.Out.Files, dst, spec.Staged(dst))
				p.Add("", fmt.Sprintf("remove %s %s, because this host goes back no further", spec.Previous(dst), h.Previous), action.Remove(spec.Previous(dst)))
			} else if file := spec.Staged(dst); p.Machine.AnyExists(file) {
				p.Add("", "remove "+file+", which an interrupted run has left", action.Remove(file))
			}
		case h.Previous == nil || p.Machine.Sum(spec.Previous(dst)) != target:
			p.Fail(plan.ChangedMeanwhile(p.Machine.Name, "another version of zkctl"))
		default:
			r := &action.Replacement{Machine: p.Machine, Dst: dst, Source: spec.Previous(dst), Sum: target, Installed: true, Has: h.Installed, Next: *h.Previous}
			r.What = fmt.Sprintf("replace %s %s with the previous %s", dst, r.Has, r.Next)
			service.NoteBackupsEnd(p, dst, r.Source)
			p.Out.Older = p.Machine.AskOlder(r.Source, dst)
			checkVersions(p, r)
			return r
		}
		return &action.Replacement{Dst: dst, Sum: p.Machine.Sum(dst), Placed: true}
	})
}
