package install

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/roll"
)

// roller makes the starts of a plan into the steps of a roll, and records their results.
type roller struct {
	*execution
	results []HostResult

	files sync.Mutex // lets one turn at a time write, because servers may share a program and a crontab
	mu    sync.Mutex // for results
}

// roll starts all servers that are down, and then restarts those that run with older files: see [roll.Roll.Restart].
func (ex *execution) roll(ctx context.Context, plan Plan, results []HostResult) {
	r := &roller{execution: ex, results: results}
	defer r.discardPrograms(ctx, plan)
	if plan.job.has("program") {
		r.rollPrograms(ctx, plan)
		return
	}
	if plan.migration != nil {
		r.migrate(ctx, plan)
		return
	}
	r.renewInTurn(ctx, plan)
	var starts, restarts []Start
	for i, h := range plan.Hosts {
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
	run := r.newRoll(plan)
	if len(restarts) > 0 {
		run.Readdressed = ex.prober.readdressed(ctx)
		if ex.state.auth != nil { // they too must wait for the new member list
			for _, name := range ex.state.auth.strangers {
				run.Readdressed[name] = true
			}
		}
	}
	run.Base = slices.DeleteFunc(ex.state.formerVoters(starts), func(v inventory.Server) bool { return run.Readdressed[v.Name] })
	starts, restarts = r.startDemoted(ctx, starts, restarts)
	first, then := r.steps(plan, starts), r.steps(plan, restarts)
	run.Start(ctx, first, then)
	defer r.finishMoves(ctx, append(slices.Clone(starts), restarts...))
	if len(restarts) == 0 {
		return
	}
	if slices.ContainsFunc(results, func(r HostResult) bool { return r.err != nil }) {
		ex.events.note(PhaseStart, "", "no server was restarted because another host failed; fix that host and run the command again")
		return
	}
	run.Join(ctx, first, then)
	r.restartAll(ctx, plan, run, then)
}

func (r *roller) newRoll(plan Plan) *roll.Roll {
	return &roll.Roll{Ensemble: rolled{r.execution}, Servers: r.hosts.servers, MayInterrupt: plan.job.mayInterrupt, Parallel: r.opts.Parallel, Timeout: r.opts.Timeout}
}

// steps returns the steps of a roll for starts of a plan.
func (r *roller) steps(plan Plan, starts []Start) []*roll.Step {
	var steps []*roll.Step
	for _, st := range starts {
		c, found := st.do, r.state.found[st.Server]
		step := &roll.Step{
			Server: c.v, What: st.What(), Restart: st.Restart, Empty: st.Empty,
			From: beforeTurn{c.m.driver(c.m.installed(c.v), c.turn.managed), c}, To: afterTurn{c.starter(), c},
			Change: turnChange{r, st}, Progress: &c.turn.Progress, Done: func(err error) { r.ended(st, err) },
			Installed: found.conf.file != "", Standalone: found.standalone, Voters: found.conf.voters(c.v.ID),
			NewConfig: c.turn.config != nil, KeepsMembers: plan.job.has("program") || reconfigures(c.v),
		}
		if c.demotion != nil {
			step.Demoted = c.demotion.voters
		}
		steps = append(steps, step)
	}
	return steps
}

// restartAll checks that the ensemble can form again, and then restarts the servers.
func (r *roller) restartAll(ctx context.Context, plan Plan, run *roll.Roll, restarts []*roll.Step) {
	if plan.restartsAny() {
		if err := r.hosts.decide(ctx, func() { checkForming(r.inputs, plan, true) }); err != nil {
			restarts[0].Done(err)
			return
		}
	}
	run.Restart(ctx, restarts)
}

// rolled is the ensemble of an execution. It implements [roll.Ensemble].
type rolled struct{ *execution }

func (e rolled) Statuses(ctx context.Context) []fourletter.Status {
	_, statuses := e.prober.statuses(ctx)
	return statuses
}

func (e rolled) Status(ctx context.Context, v inventory.Server) fourletter.Status {
	return e.prober.status(ctx, v)
}

func (e rolled) CheckClients(ctx context.Context, v inventory.Server) error {
	return e.prober.checkClients(ctx, v)
}

func (e rolled) WaitServing(ctx context.Context, v inventory.Server) error {
	_, err := e.prober.waitServing(ctx, v)
	return err
}

func (e rolled) Wait(ctx context.Context, server, what string, is func() (string, bool)) error {
	e.events.report(Event{Phase: PhaseStart, Host: server, Kind: Begin, What: what, Deadline: deadlineOf(ctx)})
	defer e.events.report(Event{Phase: PhaseStart, Host: server, Kind: Done})
	last := ""
	return e.prober.until(ctx, func() bool {
		state, ok := is()
		e.events.waits(PhaseStart, server, state, &last)
		return ok
	})
}

func (e rolled) Do(ctx context.Context, server, what string, limit time.Duration, do func(context.Context) error) error {
	deadline := deadlineOf(ctx)
	if limit > 0 {
		deadline = e.events.now().Add(limit)
	}
	e.events.report(Event{Phase: PhaseStart, Host: server, Kind: Begin, What: what, Deadline: deadline})
	if err := e.guarded(ctx, e.hosts.machineOf(server), server, what, do); err != nil {
		e.events.reportFailure(PhaseStart, server, what, err)
		return err
	}
	e.events.report(Event{Phase: PhaseStart, Host: server, Kind: Done, What: what})
	return nil
}

// controlled runs one action on a server and reports its events.
func (r *roller) controlled(ctx context.Context, server, what string, do func(context.Context) error) error {
	return rolled{r.execution}.Do(ctx, server, what, 0, do)
}

// discardPrograms removes the uploads that a roll did not use.
func (r *roller) discardPrograms(ctx context.Context, plan Plan) {
	for _, h := range plan.Hosts {
		for _, st := range h.Starts {
			if st.do.program == nil {
				continue
			}
			if err := st.do.program.discard(ctx); err != nil {
				r.events.note(PhaseStart, st.Server, "the next run removes the upload: "+err.Error())
			}
		}
	}
}

func (r *roller) result(server string) *HostResult {
	for i, m := range r.hosts.machines {
		if slices.ContainsFunc(m.servers, func(v inventory.Server) bool { return v.Name == server }) {
			return &r.results[i]
		}
	}
	return &HostResult{} // not reached: every start belongs to a machine
}

// record changes the result of a server's machine.
func (r *roller) record(st Start, change func(*HostResult)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(r.result(st.Server))
}

// ended records the error of a start, or else the start and its changes as done.
func (r *roller) ended(st Start, err error) {
	r.record(st, func(res *HostResult) {
		if err != nil {
			res.fail(err)
			return
		}
		res.done(st.What())
		for _, c := range st.do.rename.changes() {
			res.done(c.What)
		}
	})
}
