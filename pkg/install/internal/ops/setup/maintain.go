package setup

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/execute/roll"
	"github.com/zkctl/zkctl/pkg/install/internal/execute/turn"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/maintain"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/gate"
	"github.com/zkctl/zkctl/pkg/install/internal/ops"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/plaintext"
)

// MaintenanceJob returns the roll that runs an operator's command on each machine, or reboots it.
func MaintenanceJob(job maintain.Job) ops.Job {
	return ops.Job{Engines: spec.BothEngines, Complete: func(in plan.Inputs, p *plan.Plan) { maintenance{in, job}.planTurns(p) },
		Steps: []ops.Step{{Name: spec.StepStart, Plan: func(p *ops.Planner) { maintenance{p.Inputs, job}.planVisit(p) }}}}
}

// A maintenance looks at the hosts for one job.
type maintenance struct {
	plan.Inputs
	job maintain.Job
}

func (mt maintenance) state(m *gather.Machine) maintain.State {
	return mt.Hosts.Maintenance(m).For(mt.job, mt.Events.Now())
}

// finished returns the servers that an interrupted run has finished.
func (mt maintenance) finished() []string {
	return lists.Unique(lists.Flat(mt.Hosts.Machines, func(m *gather.Machine) []string { return mt.state(m).Note.Finished }))
}

func (mt maintenance) isFinished(m *gather.Machine) bool {
	return !slices.ContainsFunc(m.Servers, func(v inventory.Server) bool { return !slices.Contains(mt.finished(), v.Name) })
}

// visitOf returns the entries of the inventory that are the same machine as m. Containers share a boot id, but not their files.
func (mt maintenance) visitOf(m *gather.Machine) []*gather.Machine {
	boot := mt.state(m).Boot
	return lists.Filter(mt.Hosts.All, func(o *gather.Machine) bool {
		return o == m || o.Host != nil && boot != "" && mt.state(o).Boot == boot && (mt.job.Reboot || o.Facts.Hostname == m.Facts.Hostname)
	})
}

// refusal returns why the job cannot be done on a machine, or nil.
func (mt maintenance) refusal(m *gather.Machine) error {
	st, op := mt.state(m), "run the command on"
	if mt.job.Reboot {
		op = "reboot"
	}
	refuse := func(why, do string) error { return &problem.Problem{Op: op, On: m.Name, Err: errors.New(why), Do: do} }
	left := spec.Names(lists.Filter(lists.Flat(mt.visitOf(m), mt.Hosts.ServersOn), func(v inventory.Server) bool { return !mt.Hosts.Chosen(v) }))
	switch {
	case mt.job.Reboot && mt.Hosts.RunsHere(m):
		return refuse("zkctl runs on this machine, and would not see it return", "run zkctl on another machine, or choose the other hosts with --only")
	case mt.job.Reboot && m.Facts.UID != 0:
		return refuse("that needs root, and zkctl works as "+m.Facts.User+" there", "log in as root or as a user with sudo (ssh.user, ssh.sudo)")
	case mt.job.Reboot && st.Boot == "":
		return refuse("it has no /proc/sys/kernel/random/boot_id, so a reboot cannot be proven", "mount /proc there")
	case m.RecordDir() == "":
		return refuse(m.Facts.User+" has no home directory for the notes of the roll", "log in as another user (ssh.user)")
	case len(left) > 0:
		return refuse("the same machine has "+humanize.List(left), "add --only "+strings.Join(left, " --only "))
	}
	return nil
}

// planVisit plans what is left to do on a machine.
func (mt maintenance) planVisit(p *ops.Planner) {
	m := p.Machine
	p.Out.Resumes = mt.state(m).Note.Job != ""
	finished, first := mt.isFinished(m), mt.visitOf(m)[0]
	st := mt.state(first)
	if !finished && p.Fail(mt.refusal(m)) {
		return
	}
	ops.EachServer(func(p *ops.Planner, v inventory.Server) {
		if start := StartInstalled(p, v, !finished); start != nil && start.Restart && st.Worked(mt.job) {
			start.Restart, start.Why = false, ""
		}
	})(p)
	if finished || m != first {
		return
	}
	if st.Status > 0 {
		p.Note(m.Name, fmt.Sprintf("the last attempt ended with exit status %d; its output is in %s until the next one", st.Status, p.Hosts.MaintenanceOf(m).OutputFile()))
	}
	if !st.Ran(mt.job) {
		what := "run while stopped: "
		if st.PID != 0 {
			what = "wait for the command that still runs: "
		}
		c := p.Add("", what+plaintext.Of(mt.job.Run), nil)
		c.Late, c.Kind, c.Risk = true, plan.RunsCommand, spec.RiskDisruption
	}
	if mt.job.Reboot && !(st.Ran(mt.job) && st.Rebooted()) {
		c := p.Add("", "reboot", nil)
		c.Late, c.Kind, c.Risk = true, plan.Reboots, spec.RiskDisruption
	}
}

// planTurns gives each machine that is left a turn, and adds the notes.
func (mt maintenance) planTurns(p *plan.Plan) {
	in, stage, finished := mt.Inputs, p.First(), mt.finished()
	ends := !slices.ContainsFunc(in.Hosts.Servers, func(v inventory.Server) bool { // else the notes are needed for a host that is away
		return in.Hosts.IsAway(v) && (len(in.Opts.Only) == 0 || slices.Contains(in.Opts.Only, v.Name))
	})
	var skipped []string
	var visits []turn.Visit
	for i, m := range in.Hosts.Machines {
		switch on := mt.visitOf(m); {
		case mt.isFinished(m):
			skipped = append(skipped, m.Name)
		case on[0] == m:
			visits = append(visits, turn.Visit{Job: mt.job, On: on, Busy: mt.state(m).Busy(), Changes: stage.Hosts[i].Changes})
		}
		if others := in.Gate.Neighbours(m); len(others) > 0 && mt.job.Reboot && !mt.isFinished(m) {
			p.Notes = append(p.Notes, fmt.Sprintf("the reboot of %s also stops a server of ensemble %s", m.Name,
				humanize.List(lists.Unique(lists.Map(others, func(o gate.Installation) string { return o.Ensemble })))))
		}
	}
	slices.SortStableFunc(visits, func(a, b turn.Visit) int { return cmp.Compare(mt.cost(a), mt.cost(b)) })
	stage.Turns = lists.Filter(stage.Turns, func(t plan.Turn) bool { return t.Order == roll.AtOnce && slices.Contains(finished, t.Servers[0]) })
	for i, v := range visits {
		finished = append(finished, spec.Names(v.Servers())...)
		v.Finished, v.Ends = finished, ends && i == len(visits)-1
		stage.Turns = append(stage.Turns, v.Turn())
	}
	if len(skipped) > 0 {
		p.Notes = append(p.Notes, "an interrupted run of this command has finished "+humanize.List(skipped)+"; --start-over repeats that")
	}
	if order := p.Order(); len(order) > 1 {
		p.Notes = append(p.Notes, "one host at a time, in this order: "+strings.Join(order, ", "))
	}
	for i, m := range in.Hosts.Machines {
		if len(visits) == 0 && ends && mt.state(m).Note.Job != "" {
			stage.Hosts[i].Changes = append(stage.Hosts[i].Changes, plan.Change{Step: spec.StepStart, What: "remove the notes of that run", Apply: action.Call(in.Hosts.MaintenanceOf(m).End)})
		}
	}
}

// cost orders the visits: one that was interrupted, those with a server that does not serve, observers, followers, and the leader.
func (mt maintenance) cost(visit turn.Visit) int {
	if st := mt.state(visit.On[0]); st.Busy() || st.Note.Job != "" && st.Worked(mt.job) {
		return 0
	}
	costs := lists.Map(visit.Servers(), func(v inventory.Server) int {
		f := lists.First(mt.State.Servers, func(f safety.Server) bool { return f.Name == v.Name })
		return cmp.Or(map[string]int{fourletter.ModeObserver: 2, fourletter.ModeFollower: 3, fourletter.ModeLeader: 4}[f.Mode], 1)
	})
	if slices.Min(costs) == 1 {
		return 1
	}
	return slices.Max(costs)
}
