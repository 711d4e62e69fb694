package turn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/check"
	"github.com/zkctl/zkctl/pkg/install/internal/execute/roll"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/host/maintain"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// bootPatience is how long a host that has rebooted gets to start a server itself.
const bootPatience = 10 * time.Second

// A Visit is the work on one machine: an operator's command, a reboot, or both. It continues from the note on the host.
type Visit struct {
	Job      maintain.Job
	On       []*gather.Machine // the inventory may name the machine by several addresses
	Changes  []plan.Change     // of the first one
	Finished []string          // the servers that are finished after it
	Busy     bool              // an interrupted run has left its command running, or the host going down
	Ends     bool              // the notes on the hosts are not needed afterwards
}

// Servers returns the servers that are down during the visit.
func (v Visit) Servers() []inventory.Server {
	return lists.Flat(v.On, func(m *gather.Machine) []inventory.Server { return m.Servers })
}

// Turn returns the turn of the visit.
func (v Visit) Turn() plan.Turn {
	return plan.Turn{Servers: spec.Names(v.Servers()), Order: roll.AsListed, Actions: v.actions, Machine: v.On[0].Name, KeepsMembers: true,
		Stops: map[bool]string{false: "the server is stopped for the command", true: "the host reboots"}[v.Job.Reboot]}
}

// A visit is a Visit while it is made.
type visit struct {
	Visit
	run
	host   maintain.Host
	starts []plan.Start

	state   maintain.State
	expired bool     // the time of the command is over
	mounts  []string // of the data directories, before the servers were stopped
	stopped bool     // the servers are down or being stopped, and their start has not begun
	busy    bool     // the command may run, or the host may go down, so no server must be started
}

func (v Visit) actions(r *plan.Run, planned plan.Turn, starts []plan.Start) *roll.Turn {
	if len(starts) == 0 {
		return nil
	}
	it := &visit{Visit: v, run: run{r}, host: r.Hosts.MaintenanceOf(v.On[0]), starts: starts}
	t := &roll.Turn{Servers: v.Servers(), Order: planned.Order, Undo: it.giveUp, Runs: slices.ContainsFunc(starts, func(st plan.Start) bool { return st.Restart })}
	t.Add(roll.Prepare, func(ctx context.Context) error { return it.prepare(ctx, t.Runs) })
	stop, work := roll.Stop, roll.Work
	if v.Busy { // nothing begins, and the servers cannot start before it has ended
		stop, work = roll.Await, roll.Await
	}
	t.Add(stop, it.stop)
	t.Add(work, func(ctx context.Context) error {
		return it.step(ctx, plan.RunsCommand, "run the command", it.state.Ran(v.Job), it.runCommand)
	})
	reboot := func(ctx context.Context) error {
		return it.step(ctx, plan.Reboots, "reboot", it.state.Worked(v.Job), it.reboot)
	}
	t.Add(roll.Await, func(ctx context.Context) error {
		if it.state.GoesDown { // through the command
			return reboot(ctx)
		}
		return it.beforeReboot(ctx)
	})
	t.Add(roll.Work, reboot)
	t.Add(roll.Start, func(ctx context.Context) error { return it.startServers(ctx, r.Serves) })
	t.Add(roll.Finish, it.finish)
	return t
}

// prepare reads how far the host has come. Earlier visits may have changed the other hosts, so it tries their links again.
func (v *visit) prepare(ctx context.Context, runs bool) error {
	state, err := v.host.State(ctx)
	if v.state, v.stopped = state.For(v.Job, v.Events.Now()), err == nil && !runs; err != nil || v.state.Worked(v.Job) {
		return err
	}
	if servers := v.Visit.Servers(); runs && v.Serves && len(roll.VoterIDs(servers)) > 0 {
		err = v.Hosts.Decide(ctx, func() { check.Spared(v.Inputs, spec.Names(servers)) })
	}
	if v.busy = v.state.Busy(); err == nil && !v.busy {
		v.mounts, err = v.readMounts(ctx)
	}
	if err == nil && runs {
		err = v.awaitInhibitors(ctx)
	}
	if err == nil {
		err = v.awaitNeighbours(ctx)
	}
	return err
}

// stop stops the servers, the leader last, and notes on the host that the work has begun.
func (v *visit) stop(ctx context.Context) error {
	if v.state.Worked(v.Job) {
		return nil
	}
	leader := roll.Leader(v.Hosts.Servers, v.Prober.Statuses(ctx))
	slices.SortStableFunc(v.starts, func(a, b plan.Start) int { return spec.Count(a.Server == leader) - spec.Count(b.Server == leader) })
	v.stopped = true
	for _, st := range v.starts {
		if err := v.do(ctx, st.Server, "stop server "+st.Server, beforeTurn{c: st.Do}.Stop); err != nil && !v.state.GoesDown {
			return err
		}
	}
	if ctx.Err() != nil || v.state.PID != 0 || v.state.Note.Job != "" && v.state.Ran(v.Job) {
		return context.Cause(ctx)
	}
	v.state.Note = maintain.Note{Job: v.Job.ID(), Time: v.Events.Now(), Boot: v.state.Boot}
	return v.host.Begin(context.WithoutCancel(ctx), v.state.Note)
}

// finish notes the end of the visit. The last one removes the notes of all; its own names all hosts, so that goes last.
func (v *visit) finish(ctx context.Context) error {
	v.state.Note.Finished, v.state.Note.Time = v.Finished, v.Events.Now()
	if err := v.host.Write(context.WithoutCancel(ctx), v.state.Note); err != nil {
		return err
	}
	for _, st := range v.starts {
		v.Done(st.Server, st.What())
	}
	if !v.Ends || v.Outage() != nil { // the run fails then, and its repetition must not begin anew
		return nil
	}
	for _, m := range append(lists.Filter(v.Hosts.Machines, func(m *gather.Machine) bool { return m != v.On[0] }), v.On[0]) {
		if err := v.Hosts.MaintenanceOf(m).End(ctx); err != nil {
			return err
		}
	}
	return nil
}

// step makes one change of the plan, unless the host has done that.
func (v *visit) step(ctx context.Context, kind plan.Kind, what string, done bool, do func(context.Context) error) (err error) {
	server := v.On[0].Servers[0].Name
	if !done {
		err = v.do(ctx, server, what, do)
	}
	if c := lists.First(v.Changes, func(c plan.Change) bool { return c.Kind == kind }); err == nil && c.What != "" {
		v.Changes = lists.Filter(v.Changes, func(c plan.Change) bool { return c.Kind != kind })
		v.Done(server, c.What)
	}
	return err
}

// giveUp starts the servers again after a failure or an interruption, if that is safe. It returns the error for the user.
func (v *visit) giveUp(ctx context.Context, cause error) error {
	if v.busy || !v.stopped {
		return cause
	}
	wait := v.Serves && ctx.Err() == nil
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*v.Opts.Timeout)
	defer cancel()
	if err := v.startServers(ctx, wait); err != nil {
		return errors.Join(cause, err)
	}
	return fmt.Errorf("%w\n%s: ZooKeeper was started there again, and the remaining hosts were not touched", cause, v.On[0].Name)
}

// readMounts returns each data directory of the machine with its mount point.
func (v *visit) readMounts(ctx context.Context) (mounts []string, err error) {
	err = v.On[0].Look(ctx, func(m *gather.Machine) {
		mounts = lists.Map(lists.Flat(v.Visit.Servers(), func(s inventory.Server) []string {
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
	var missing string
	var readErr error
	err := v.Prober.Until(ctx, v.Opts.Timeout, func() bool {
		var now []string
		if now, readErr = v.readMounts(ctx); readErr == nil {
			missing = lists.First(v.mounts, func(was string) bool { return !slices.Contains(now, was) })
		}
		return readErr == nil && missing == "" || errors.Is(readErr, transport.ErrConnectionLost)
	})
	if err != nil && missing != "" {
		return &problem.Problem{Op: "start", On: v.On[0].Name, Err: errors.New(missing + ", which is not mounted there now"), Do: "mount it, check /etc/fstab, and run this command again"}
	}
	if readErr != nil && ctx.Err() == nil {
		return fmt.Errorf("%s: ZooKeeper was not started there: %w", v.On[0].Name, readErr)
	}
	return cmp.Or(err, readErr)
}

// startServers starts the servers that the host has not started itself. With wait, it returns when they have caught up.
func (v *visit) startServers(ctx context.Context, wait bool) error {
	v.stopped = false
	if err := v.awaitMounts(ctx); err != nil {
		return err
	}
	for _, st := range v.starts {
		if err := v.do(ctx, st.Server, "start server "+st.Server, func(ctx context.Context) error { return v.start(ctx, st.Do) }); err != nil {
			return err
		}
	}
	for _, st := range v.starts {
		if wait {
			if err := v.WaitCaughtUp(ctx, st.Do.Server); err != nil {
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
