package execute

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/check"
	"github.com/zkctl/zkctl/pkg/install/internal/execute/roll"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/host/maintain"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// bootPatience is how long a host that has rebooted gets to start a server itself.
const bootPatience = 10 * time.Second

// A visit is the turn of one machine in a roll with an operator's command or with reboots.
type visit struct {
	*Roller
	run     *roll.Roll
	job     maintain.Job
	on      plan.Visit
	host    maintain.Host
	starts  []plan.Start
	changes []plan.Change

	state  maintain.State
	mounts []string // of the data directories, before the servers were stopped
	busy   bool     // the command may run, or the host may go down, so no server must be started
}

// visitAll works on one machine after another. It stops at the first error.
func (r *Roller) visitAll(ctx context.Context, pl plan.Plan) {
	run, finished := r.newRoll(pl), pl.Visits.Finished
	run.Base = lists.Filter(r.Hosts.Servers, func(v inventory.Server) bool { return v.Role == inventory.Participant })
	startsOf := func(names []string) []plan.Start {
		return lists.Filter(pl.Starts(), func(st plan.Start) bool { return slices.Contains(names, st.Server) })
	}
	again := r.steps(pl, startsOf(finished))
	run.Start(ctx, again, nil)
	run.Join(ctx, again, nil)
	serves := len(r.State.Serving) > 0
	for _, on := range pl.Visits.Left {
		if failures(r.Results) != nil {
			return
		}
		at, names := slices.Index(r.Hosts.Machines, on[0]), spec.Names(on.Servers())
		v := &visit{Roller: r, run: run, job: *pl.Job.Maintenance, on: on, host: r.Hosts.MaintenanceOf(on[0]), starts: startsOf(names), changes: pl.Hosts[at].Changes}
		before := r.Prober.Statuses(ctx)
		serves, finished = serves || roll.Leader(r.Hosts.Servers, before) != "", append(finished, names...)
		if err := v.carryOut(ctx, before, serves, finished); err != nil {
			Fail(&r.Results[at], err)
			return
		}
		for _, st := range v.starts {
			r.ended(st, nil)
		}
		run.WaitForClients(ctx, names[0], before)
	}
	if !pl.Visits.Ends || len(pl.Visits.Left) == 0 {
		return
	}
	last := pl.Visits.Left[len(pl.Visits.Left)-1][0] // its note names all hosts, so it goes last
	for _, m := range append(lists.Filter(r.Hosts.Machines, func(m *gather.Machine) bool { return m != last }), last) {
		if err := r.Hosts.MaintenanceOf(m).End(ctx); err != nil {
			Fail(r.result(m.Servers[0].Name), err)
			return
		}
	}
}

// carryOut makes the visit. serves tells whether the ensemble has served during this run. The host's note gets the names in finished.
func (v *visit) carryOut(ctx context.Context, before []fourletter.Status, serves bool, finished []string) error {
	state, err := v.host.State(ctx)
	if err != nil {
		return err
	}
	if v.state = state.For(v.job, v.Events.Now()); !v.state.Worked(v.job) {
		if err := v.awaitOthers(ctx, before, serves); err != nil {
			return err
		}
		if err := v.work(ctx, roll.Leader(v.Hosts.Servers, before)); err != nil {
			return v.giveUp(ctx, err, serves)
		}
	}
	if err := v.startServers(ctx, serves); err != nil {
		return err
	}
	v.state.Note.Finished, v.state.Note.Time = finished, v.Events.Now()
	return v.host.Write(context.WithoutCancel(ctx), v.state.Note)
}

// awaitOthers waits until the ensemble can do without the machine. Earlier visits may have changed the hosts, so it tries their
// links again.
func (v *visit) awaitOthers(ctx context.Context, statuses []fourletter.Status, serves bool) error {
	if !serves || !slices.ContainsFunc(v.on.Servers(), func(s inventory.Server) bool {
		return s.Role == inventory.Participant && statuses[v.Hosts.Index(s.Name)].State != fourletter.Unreachable
	}) {
		return nil
	}
	names := spec.Names(v.on.Servers())
	if err := v.run.WaitQuorumWithout(ctx, statuses, names...); err != nil {
		return err
	}
	return v.Hosts.Decide(ctx, func() { check.Spared(v.Inputs, names) })
}

// work stops the servers, the leader last, and does what is left of the job.
func (v *visit) work(ctx context.Context, leader string) (err error) {
	if v.busy = v.state.PID != 0 || v.state.GoesDown; !v.busy {
		if v.mounts, err = v.readMounts(ctx); err != nil {
			return err
		}
	}
	slices.SortStableFunc(v.starts, func(a, b plan.Start) int { return spec.Count(a.Server == leader) - spec.Count(b.Server == leader) })
	for _, st := range v.starts {
		stop := beforeTurn{c: st.Do}.Stop
		if err := v.controlled(ctx, st.Server, "stop server "+st.Server, stop); err != nil && !v.state.GoesDown {
			return err
		}
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if v.state.PID == 0 && (v.state.Note.Job == "" || !v.state.Ran(v.job)) {
		v.state.Note = maintain.Note{Job: v.job.ID(), Time: v.Events.Now(), Boot: v.state.Boot}
		if err := v.host.Begin(context.WithoutCancel(ctx), v.state.Note); err != nil {
			return err
		}
	}
	if !v.state.Ran(v.job) {
		if err := v.step(ctx, plan.RunsCommand, "run the command", v.runCommand); err != nil {
			return err
		}
	}
	if !v.state.Worked(v.job) {
		return v.step(ctx, plan.Reboots, "reboot", v.reboot)
	}
	v.done(plan.Reboots) // the command has rebooted the host
	return nil
}

// step makes one change of the plan.
func (v *visit) step(ctx context.Context, kind plan.Kind, what string, do func(context.Context) error) error {
	err := v.controlled(ctx, v.on[0].Servers[0].Name, what, do)
	if err == nil {
		v.done(kind)
	}
	return err
}

func (v *visit) done(kind plan.Kind) {
	if c := lists.First(v.changes, func(c plan.Change) bool { return c.Kind == kind }); c.What != "" {
		Done(v.result(v.on[0].Servers[0].Name), c.What)
	}
}

// giveUp starts the servers again after a failure or an interruption, if that is safe. It returns the error for the user.
func (v *visit) giveUp(ctx context.Context, cause error, serves bool) error {
	if v.busy {
		return cause
	}
	wait := serves && ctx.Err() == nil
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*v.Opts.Timeout)
	defer cancel()
	if err := v.startServers(ctx, wait); err != nil {
		return errors.Join(cause, err)
	}
	return fmt.Errorf("%w\n%s: ZooKeeper was started there again, and the remaining hosts were not touched", cause, v.on[0].Name)
}

// readMounts returns each data directory of the machine with its mount point.
func (v *visit) readMounts(ctx context.Context) (mounts []string, err error) {
	err = v.on[0].Look(ctx, func(m *gather.Machine) {
		mounts = lists.Map(lists.Flat(v.on.Servers(), func(s inventory.Server) []string {
			if s.IsApache() {
				return []string{s.Apache.DataDir, s.Apache.DataLogDir}
			}
			return datadir.Of(m.Installed(s))
		}), func(dir string) string { return dir + " was on the file system at " + m.PlaceOf(dir).Mount })
	})
	return mounts, err
}

// awaitMounts waits until the data are where they were. A server must not start on the directory below a missing disk.
func (v *visit) awaitMounts(ctx context.Context) error {
	missing := ""
	err := v.Prober.Until(ctx, v.Opts.Timeout, func() bool {
		now, err := v.readMounts(ctx)
		if err == nil {
			missing = lists.First(v.mounts, func(was string) bool { return !slices.Contains(now, was) })
		}
		return err == nil && missing == ""
	})
	if err != nil && missing != "" {
		return &problem.Problem{Op: "start", On: v.on[0].Name, Err: errors.New(missing + ", which is not mounted there now"), Do: "mount it, check /etc/fstab, and run this command again"}
	}
	return err
}

// startServers starts the servers that the host has not started itself. With wait, it returns when they have caught up.
func (v *visit) startServers(ctx context.Context, wait bool) error {
	if err := v.awaitMounts(ctx); err != nil {
		return err
	}
	for _, st := range v.starts {
		if err := v.controlled(ctx, st.Server, "start server "+st.Server, func(ctx context.Context) error { return v.start(ctx, st.Do) }); err != nil {
			return err
		}
	}
	for _, st := range v.starts {
		if wait {
			if err := v.run.WaitCaughtUp(ctx, st.Do.Server); err != nil {
				return err
			}
		}
	}
	return nil
}

func (v *visit) start(ctx context.Context, c plan.Launch) error {
	runs := func() bool {
		p, err := starter(c).Process(ctx)
		return err == nil && p.PID != 0
	}
	if v.state.Rebooted() && (c.Server.IsApache() || *c.Server.Service.AtBoot) {
		_ = v.Prober.Until(ctx, bootPatience, runs) // else it is started below
	}
	if runs() {
		return nil
	}
	if err := StartServer(ctx, c); err != nil && !(v.state.Rebooted() && runs()) { // the host may have been faster
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}
