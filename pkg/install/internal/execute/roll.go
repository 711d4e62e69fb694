package execute

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/check"
	"github.com/zkctl/zkctl/pkg/install/internal/execute/roll"
	"github.com/zkctl/zkctl/pkg/install/internal/execute/turn"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/gather/live"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// Roller takes the turns of a stage, and records their results.
type Roller struct {
	*Execution
	Results []HostResult

	mu sync.Mutex // for Results
}

// roll takes the turns of a stage whose changes are made. After a failure, servers are still started, but none is stopped.
func (r *Roller) roll(ctx context.Context, job spec.Intent, stage plan.Stage) {
	defer r.close(ctx, stage)
	r.renewInTurn(ctx, stage)
	run := r.newRun(ctx, job, stage)
	if stage.Ready != nil && failures(r.Results) == nil {
		if err := stage.Ready(ctx, nil); err != nil {
			r.fail(stage.Turns[0].Servers[0], err)
			return
		}
	}
	r.beginHistory(ctx)
	turns := r.turns(ctx, run, stage)
	if run.Start(ctx, turns); !slices.ContainsFunc(stage.Turns, isSingle) {
		return
	}
	if failures(r.Results) != nil {
		r.Events.Note(spec.PhaseStart, "", "no server was restarted because a host failed; fix that host and run the command again")
		return
	}
	run.Join(ctx, turns)
	if err := r.Hosts.Decide(ctx, func() { check.Prepared(r.Inputs, plan.Plan{Job: job, Stages: []plan.Stage{stage}}) }); err != nil {
		r.fail(lists.First(stage.Turns, isSingle).Servers[0], err)
		return
	}
	run.Take(ctx, turns)
}

// beginHistory gives a first transaction to a standalone server that gets other members. Without one it would look as empty
// as they are, and empty servers elect no leader.
func (r *Roller) beginHistory(ctx context.Context) {
	unused := func(v inventory.Server) bool {
		h := r.State.Found[v.Name]
		return h.Standalone && h.Data == safety.Fresh && r.State.Serving[v.Name]
	}
	if len(r.Hosts.Servers) == 1 || !slices.ContainsFunc(r.Hosts.Servers, unused) {
		return
	}
	if c, _, err := r.Prober.Client(ctx, r.Opts.Credentials); err == nil { // a refused login is a transaction, too
		_ = c.Close() // if that fails, the session expires
	}
}

func isSingle(t plan.Turn) bool { return t.Order != roll.AtOnce }

func (ex *Execution) newRoll() *roll.Roll {
	return &roll.Roll{Ensemble: rolled{ex, ex.Prober}, Book: &live.Book{Prober: ex.Prober, Credentials: ex.Opts.Credentials}, Servers: ex.Hosts.Servers,
		Votes: ex.State.Votes(), Parallel: ex.Opts.Parallel, Timeout: ex.Opts.Timeout, Serves: len(ex.State.Serving) > 0}
}

// awaitStops waits for the reservations of other tools, if a plan only stops or removes servers. If holds is true, it reserves these
// servers until release is called.
func awaitStops(ctx context.Context, pl plan.Plan, holds bool) (release func(), err error) {
	if !pl.Job.Leaves() {
		return func() {}, nil
	}
	r := (&Execution{Inputs: pl.On}).newRoll()
	r.Base = plan.FormerVoters(pl.On.State, nil)
	err = r.AwaitStop(ctx, lists.Flat(pl.Hosts(), func(h plan.HostPlan) []string { return h.Stops }), holds)
	return func() { r.Book.Release(ctx) }, err
}

func (r *Roller) newRun(ctx context.Context, job spec.Intent, stage plan.Stage) *plan.Run {
	run := &plan.Run{Inputs: r.Inputs, Roll: r.newRoll()}
	run.MayInterrupt = job.MayInterrupt
	run.Make = func(c plan.Change) action.Action {
		return func(ctx context.Context, m *gather.Machine) error { return r.ChangeOne(ctx, m, c) }
	}
	run.MakeInTurn = func(c plan.Change) action.Action {
		return func(ctx context.Context, m *gather.Machine) error {
			return r.inTurn(ctx, c, 0, func(ctx context.Context) error { return c.Apply(ctx, m) })
		}
	}
	run.Done = func(server, what string) { r.record(server, func(res *HostResult) { Done(res, what) }) }
	run.Undone = func(server, what string) { r.record(server, func(res *HostResult) { res.undone(what) }) }
	if slices.ContainsFunc(stage.Turns, func(t plan.Turn) bool { return isSingle(t) && !t.KeepsMembers }) {
		if run.Readdressed = r.Prober.Readdressed(ctx); r.State.Auth != nil { // they too must wait for the new member list
			run.Strangers = r.State.Auth.Strangers
			run.Readdressed = append(run.Readdressed, run.Strangers...)
		}
	}
	first := lists.Filter(stage.Starts(), func(st plan.Start) bool { return !st.Restart && !st.Do.Server.Apache.IsSet() }) // those have no record
	run.Base = slices.DeleteFunc(plan.FormerVoters(r.State, first), func(v inventory.Server) bool { return slices.Contains(run.Readdressed, v.Name) })
	return run
}

// turns returns the turns of the machines that have not failed. If others have to restart, a server that is down and becomes an
// observer is first started as a voter.
func (r *Roller) turns(ctx context.Context, run *plan.Run, stage plan.Stage) (turns []*roll.Turn) {
	for _, planned := range stage.Turns {
		server := planned.Servers[0]
		starts := lists.Filter(stage.Starts(), func(st plan.Start) bool { return slices.Contains(planned.Servers, st.Server) })
		if r.result(server).err != nil {
			continue
		}
		if !isSingle(planned) && len(starts) > 0 && slices.ContainsFunc(stage.Turns, isSingle) && turn.StartVoter(ctx, run, &starts[0]) {
			planned.Order = roll.ByRole
		}
		if t := planned.Actions(run, planned, starts); t != nil {
			t.Done, turns = func(err error) { r.fail(server, err) }, append(turns, t)
		}
	}
	return turns
}

// close finishes the moves of data, and removes the uploads and whatever else the turns no longer need.
func (r *Roller) close(ctx context.Context, stage plan.Stage) {
	r.FinishMoves(ctx, stage.Starts())
	for _, st := range lists.Filter(stage.Starts(), func(st plan.Start) bool { return st.Do.Program != nil }) {
		if err := st.Do.Program.Discard(ctx); err != nil {
			r.Events.Note(spec.PhaseStart, st.Server, "the next run removes the upload: "+err.Error())
		}
	}
	if stage.Close != nil {
		if err := stage.Close(ctx, nil); err != nil {
			r.Events.Note(spec.PhaseVerify, "", "warning: "+err.Error())
		}
	}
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

// watchEvery is the time between two looks at the ensemble during a turn.
const watchEvery = 250 * time.Millisecond

func (e rolled) Watch(ctx context.Context, look func([]fourletter.Status)) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		_ = spec.Until(ctx, 0, watchEvery, func() bool { // only end ends it
			if statuses := e.Statuses(ctx); ctx.Err() == nil {
				look(statuses)
			}
			return false
		})
	})
	return func() { cancel(); watching.Wait() }
}

func (e rolled) Warn(server, what string) { e.Events.Note(spec.PhaseStart, server, "warning: "+what) }

func (e rolled) Do(ctx context.Context, server, what string, limit time.Duration, do func(context.Context) error) error {
	return e.inTurn(ctx, plan.Change{Server: server, What: what}, limit, do)
}

// inTurn reports and logs a change as a part of the turn of its server.
func (ex *Execution) inTurn(ctx context.Context, c plan.Change, limit time.Duration, do func(context.Context) error) error {
	end := ex.Events.BeginWithin(ctx, limit, spec.PhaseStart, c.Server, c.What)
	return end(c.What, ex.guarded(ctx, ex.Hosts.MachineOf(c.Server), c.Server, c, do))
}

// FinishMoves waits until the servers with moved data serve, and then renames the directories of their former data. If
// a server does not serve, its former files stay, and a later run continues. A server that was not restarted, because the
// run stopped before, still uses them.
func (r *Roller) FinishMoves(ctx context.Context, starts []plan.Start) {
	for _, st := range starts {
		res := r.result(st.Server)
		if st.Do.Move == nil || !st.Do.Move.Copied || st.Do.Update.Failed { // another server of the machine may have failed
			continue
		}
		if err := r.Prober.WaitServing(ctx, st.Do.Server, r.Opts.Timeout); err != nil {
			return // Verify reports it
		}
		finish := func(ctx context.Context) error { return action.FinishMove(st.Server, st.Do.Move)(ctx, st.Do.Machine) }
		if err := r.guarded(ctx, r.Hosts.MachineOf(st.Server), st.Server, plan.Change{What: "rename the directories of the former data"}, finish); err != nil {
			Fail(res, err)
		}
	}
}

// renewInTurn gives running servers their certificates and users. They read them without a restart. It does so for one server
// after another, and stops at the first that fails. It comes before all restarts, which need valid certificates.
func (r *Roller) renewInTurn(ctx context.Context, stage plan.Stage) {
	var renewed []string
	for i, h := range stage.Hosts {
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

func (r *Roller) result(server string) *HostResult {
	return &r.Results[slices.Index(r.Hosts.Machines, r.Hosts.MachineOf(server))]
}

// record changes the result of a server's machine.
func (r *Roller) record(server string, change func(*HostResult)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(r.result(server))
}

// fail records an error, unless it is nil.
func (r *Roller) fail(server string, err error) {
	if err != nil {
		r.record(server, func(res *HostResult) { Fail(res, err) })
	}
}
