package execute

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/check"
	"github.com/zkctl/zkctl/pkg/install/internal/execute/roll"
	"github.com/zkctl/zkctl/pkg/install/internal/gather/live"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
)

// Roller makes the starts of a plan into the steps of a roll, and records their results.
type Roller struct {
	*Execution
	Results []HostResult

	files sync.Mutex // lets one turn at a time write, because servers may share a program and a crontab
	mu    sync.Mutex // for results
}

// roll starts all servers that are down, and then restarts those that run with older files: see [roll.Roll.Restart].
func (ex *Execution) roll(ctx context.Context, pl plan.Plan, results []HostResult) {
	r := &Roller{Execution: ex, Results: results}
	defer r.discardPrograms(ctx, pl)
	if pl.Job.Has(spec.ProgramStep) {
		r.rollPrograms(ctx, pl)
		return
	}
	if pl.Migration != nil {
		r.migrate(ctx, pl)
		return
	}
	if pl.Job.Maintenance != nil {
		r.visitAll(ctx, pl)
		return
	}
	r.renewInTurn(ctx, pl)
	var starts, restarts []plan.Start
	for i, h := range pl.Hosts {
		for _, st := range h.Starts {
			switch {
			case results[i].err != nil: // already reported
			case st.Restart:
				restarts = append(restarts, st)
			default:
				starts = append(starts, st)
			}
		}
	}
	run := r.newRoll(pl)
	if len(restarts) > 0 {
		run.Readdressed = ex.Prober.Readdressed(ctx)
		if ex.State.Auth != nil { // they too must wait for the new member list
			run.Readdressed = append(run.Readdressed, ex.State.Auth.Strangers...)
		}
	}
	run.Base = slices.DeleteFunc(plan.FormerVoters(ex.State, starts), func(v inventory.Server) bool { return slices.Contains(run.Readdressed, v.Name) })
	starts, restarts = r.startDemoted(ctx, starts, restarts)
	first, then := r.steps(pl, starts), r.steps(pl, restarts)
	run.Start(ctx, first, then)
	defer r.FinishMoves(ctx, append(slices.Clone(starts), restarts...))
	if len(restarts) == 0 {
		return
	}
	if failures(results) != nil {
		ex.Events.Note(spec.PhaseStart, "", "no server was restarted because another host failed; fix that host and run the command again")
		return
	}
	run.Join(ctx, first, then)
	r.restartAll(ctx, pl, run, then)
}

// rolled is the ensemble of an execution. It implements [roll.Ensemble].
type rolled struct {
	*Execution
	*live.Prober
}

func (e rolled) Wait(ctx context.Context, limit time.Duration, server, what string, look func() (string, bool)) error {
	end, err := e.Prober.Wait(ctx, limit, spec.PhaseStart, server, what, look)
	_ = end("", nil) // the caller explains a failure
	return err
}

func (e rolled) Do(ctx context.Context, server, what string, limit time.Duration, do func(context.Context) error) error {
	end := e.Events.BeginWithin(ctx, limit, spec.PhaseStart, server, what)
	return end(what, e.guarded(ctx, e.Hosts.MachineOf(server), server, what, do))
}

// startDemoted prepares the starts of servers that become observers. If others have to restart, it starts such a server as
// a voter, and adds its restart to theirs. It returns the starts and restarts that are left to do.
func (r *Roller) startDemoted(ctx context.Context, starts, restarts []plan.Start) (left, again []plan.Start) {
	again = restarts
	for _, st := range starts {
		if st.Do.Demoted != nil && len(restarts) > 0 && r.startVoter(ctx, st) {
			st.Restart, st.Why = true, "it becomes an observer"
			again = append(again, st)
			continue
		}
		left = append(left, st)
	}
	return left, again
}

// startVoter starts a server with its former zoo.cfg, and reports whether that was possible. If it was not, the server may
// need the new one.
func (r *Roller) startVoter(ctx context.Context, st plan.Start) bool {
	if st.Do.Turn.Config == nil || st.Do.Move != nil || st.Do.Rename != nil {
		return false
	}
	what := "start server " + st.Server + " with its vote, which the others need until they have restarted"
	if err := r.controlled(ctx, st.Server, what, func(ctx context.Context) error { return startAsBefore(ctx, st.Do) }); err != nil {
		return false
	}
	Done(r.result(st.Server), st.What())
	return true
}

// relocate moves the data of a stopped server, if its start requires it.
func (r *Roller) relocate(ctx context.Context, st plan.Start) error {
	if st.Do.Move == nil {
		return nil
	}
	return r.controlled(ctx, st.Server, "move the data: "+st.Do.Move.Where(), func(ctx context.Context) error {
		return st.Do.Move.Forward(ctx, func() error {
			r.files.Lock()
			defer r.files.Unlock()
			err := r.write(ctx, st)
			st.Do.Turn.Moved = err == nil
			return err
		})
	})
}

// FinishMoves waits until the servers with moved data serve, and then renames the directories of their former data. If
// a server does not serve, its former files stay, and a later run continues. A server that was not restarted, because the
// run stopped before, still uses them.
func (r *Roller) FinishMoves(ctx context.Context, starts []plan.Start) {
	for _, st := range starts {
		res := r.result(st.Server)
		if st.Do.Move == nil || !st.Do.Move.Copied || st.Do.Turn.Failed { // another server of the machine may have failed
			continue
		}
		if err := r.Prober.WaitServing(ctx, st.Do.Server, r.Opts.Timeout); err != nil {
			return // Verify reports it
		}
		finish := func(ctx context.Context) error { return action.FinishMove(st.Server, st.Do.Move)(ctx, st.Do.Machine) }
		if err := r.guarded(ctx, r.Hosts.MachineOf(st.Server), st.Server, "rename the directories of the former data", finish); err != nil {
			Fail(res, err)
		}
	}
}

// renewInTurn gives running servers their certificates and users. They read them without a restart. It does so for one server
// after another, and stops at the first that fails. It comes before all restarts, which need valid certificates.
func (r *Roller) renewInTurn(ctx context.Context, plan plan.Plan) {
	var renewed []string
	for i, h := range plan.Hosts {
		for _, c := range h.Changes {
			if !c.Alone || r.Results[i].err != nil {
				continue
			}
			if err := r.ChangeOne(ctx, r.Hosts.Machines[i], c); err != nil {
				Fail(&r.Results[i], err)
				return
			}
			Done(&r.Results[i], c.What)
			renewed = append(renewed, c.Server)
		}
	}
	for _, v := range r.Hosts.Servers {
		if slices.Contains(renewed, v.Name) { // if it keeps reporting an invalid one, the next check says so
			_ = r.Prober.Until(ctx, action.ReloadPatience, func() bool { return !tlsplan.HasInvalidCertificate(r.Prober.Status(ctx, v)) })
		}
	}
}

func (r *Roller) newRoll(plan plan.Plan) *roll.Roll {
	return &roll.Roll{Ensemble: rolled{r.Execution, r.Prober}, Servers: r.Hosts.Servers, Votes: r.State.Votes(), MayInterrupt: plan.Job.MayInterrupt, Parallel: r.Opts.Parallel, Timeout: r.Opts.Timeout}
}

// steps returns the steps of a roll for starts of a plan.
func (r *Roller) steps(pl plan.Plan, starts []plan.Start) []*roll.Step {
	return lists.Map(starts, func(st plan.Start) *roll.Step {
		c, found := st.Do, r.State.Found[st.Server]
		return &roll.Step{
			Server: c.Server, What: st.What(), Restart: st.Restart, Empty: st.Empty,
			From: beforeTurn{c.Machine.Driver(c.Machine.Installed(c.Server), c.Turn.Managed), c}, To: afterTurn{starter(c), c},
			InPlace: r.inPlace(c), Change: turnChange{r, st}, Progress: &c.Turn.Progress, Done: func(err error) { r.ended(st, err) },
			Installed: found.Conf.File != "", Standalone: found.Standalone, Voters: found.Conf.Voters(c.Server.ID),
			NewConfig: c.Turn.Config != nil, Demoted: c.Demoted, KeepsMembers: pl.Job.Has(spec.ProgramStep) || spec.Reconfigures(c.Server),
		}
	})
}

// restartAll checks that the ensemble can form again, and then restarts the servers.
func (r *Roller) restartAll(ctx context.Context, plan plan.Plan, run *roll.Roll, restarts []*roll.Step) {
	if plan.RestartsAny() {
		if err := r.Hosts.Decide(ctx, func() { check.Forming(r.Inputs, plan, true) }); err != nil {
			restarts[0].Done(err)
			return
		}
	}
	run.Restart(ctx, restarts)
}

// controlled runs one action on a server and reports its events.
func (r *Roller) controlled(ctx context.Context, server, what string, do func(context.Context) error) error {
	return rolled{r.Execution, r.Prober}.Do(ctx, server, what, 0, do)
}

// discardPrograms removes the uploads that a roll did not use.
func (r *Roller) discardPrograms(ctx context.Context, plan plan.Plan) {
	for _, st := range plan.Starts() {
		if st.Do.Program == nil {
			continue
		}
		if err := st.Do.Program.Discard(ctx); err != nil {
			r.Events.Note(spec.PhaseStart, st.Server, "the next run removes the upload: "+err.Error())
		}
	}
}

func (r *Roller) result(server string) *HostResult {
	return &r.Results[slices.Index(r.Hosts.Machines, r.Hosts.MachineOf(server))]
}

// record changes the result of a server's machine.
func (r *Roller) record(st plan.Start, change func(*HostResult)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(r.result(st.Server))
}

// ended records the error of a start, or else the start and its changes as done.
func (r *Roller) ended(st plan.Start, err error) {
	r.record(st, func(res *HostResult) {
		if err != nil {
			Fail(res, err)
			return
		}
		Done(res, st.What())
		for _, c := range st.Do.Rename.Changes() {
			Done(res, c.What)
		}
	})
}

// rollPrograms restarts one server after another with its new program: first those that do not serve, then observers
// and followers, and the leader last. It stops at the first server that does not serve again, which gets its former program
// back, or if a machine could not be prepared. The programs of the remaining servers are not replaced.
func (r *Roller) rollPrograms(ctx context.Context, pl plan.Plan) {
	run := r.newRoll(pl)
	if failures(r.Results) != nil {
		r.Events.Note(spec.PhaseStart, "", "no program was replaced and no server was restarted, because a host could not be prepared")
		return
	}
	run.Base = lists.Filter(r.Hosts.Servers, func(v inventory.Server) bool {
		return v.Role == inventory.Participant && r.State.Found[v.Name].Conf.File != ""
	})
	r.restartAll(ctx, pl, run, r.steps(pl, pl.Starts()))
}
