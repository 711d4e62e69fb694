package install

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/pkg/install/problem"
)

// An execution makes the changes of one plan. Before each change it checks the locks, and after it, it logs the result on
// the host.
type execution struct {
	inputs
	locks   *locker
	history *history // nil if the changes are not logged on the hosts
}

// change makes the changes on all machines in parallel. On each machine it stops at the first one that fails.
func (ex *execution) change(ctx context.Context, plan Plan, results []HostResult) {
	err := ex.hosts.each(ctx, ex.hosts.machines, func(ctx context.Context, m *machine) error {
		i := slices.Index(ex.hosts.machines, m)
		h := plan.Hosts[i]
		if len(h.Changes) > 0 && len(h.files) > 0 && ctx.Err() == nil {
			if err := m.sweep(ctx, h.files); err != nil {
				results[i].fail(fmt.Errorf("remove the files of an interrupted run: %w", err))
				return nil
			}
		}
		for _, c := range h.Changes {
			if c.late && c.prepare == nil {
				continue
			}
			if c.late {
				c.What, c.Risk, c.apply = "upload zkctl and check that it runs", "", c.prepare
			}
			if err := ex.changeOne(ctx, m, c); err != nil {
				results[i].fail(err)
				return nil
			}
			if !c.late {
				results[i].done(c.What)
			}
		}
		return nil
	})
	if err != nil { // ctx ended before some machines were started
		for i := range results {
			if results[i].err == nil && len(results[i].NotDone) > 0 && len(results[i].Done) == 0 {
				results[i].fail(&problem.Problem{Op: "apply", On: results[i].Host, Err: context.Cause(ctx)})
			}
		}
	}
}

func (ex *execution) changeOne(ctx context.Context, m *machine, c Change) error {
	host := cmp.Or(c.Server, m.name)
	ex.events.report(Event{Phase: PhaseApply, Host: host, Kind: Begin, What: c.What, Risk: c.Risk})
	if err := ex.guarded(ctx, m, host, c.What, func(ctx context.Context) error { return c.apply(ctx, m) }); err != nil {
		err = fmt.Errorf("%s: %w", c.Step, err)
		ex.events.reportFailure(PhaseApply, host, c.What, err)
		return err
	}
	ex.events.report(Event{Phase: PhaseApply, Host: host, Kind: Done, What: c.What, Risk: c.Risk})
	return nil
}

// guarded makes a change if this run was not cancelled and still has its locks. It records the result on the host.
func (ex *execution) guarded(ctx context.Context, m *machine, host, what string, do func(context.Context) error) error {
	if err := ex.locks.held.Check(ctx, m.name); err != nil && ctx.Err() == nil {
		return err
	}
	var err error
	if ctx.Err() != nil {
		err = &problem.Problem{Op: what + " on", On: host, Err: context.Cause(ctx)}
	} else {
		err = do(ctx)
	}
	ex.history.change(ctx, m, host, what, err)
	return err
}

// continueWith makes the changes of a later stage of a plan. All servers must serve first.
func (ex *execution) continueWith(ctx context.Context, stage Plan, results []HostResult) error {
	if _, err := ex.prober.verify(ctx); err != nil {
		return err
	}
	if stage.guard != nil {
		if err := stage.guard(ctx, nil); err != nil {
			return err
		}
	}
	forget := ex.hosts.prefetch(ctx)
	err := ex.hosts.decide(ctx, ex.state.readHosts) // the stages before have changed them
	forget()
	if err != nil {
		return err
	}
	ex.change(ctx, stage, results)
	ex.roll(ctx, stage, results)
	return failures(results)
}

// run makes all changes of a plan, stage by stage. If a machine fails, the others finish that stage.
func (ex *execution) run(ctx context.Context, plan Plan, results []HostResult) error {
	for _, c := range plan.Here {
		if err := ex.changeOne(ctx, &machine{name: "this machine"}, c); err != nil {
			return err
		}
	}
	ex.change(ctx, plan, results)
	ex.roll(ctx, plan, results)
	err := failures(results)
	for _, st := range plan.Then {
		if err == nil {
			err = ex.continueWith(ctx, Plan{Hosts: st.Hosts, guard: st.guard, job: intent{mode: plan.job.mode}}, results)
		}
	}
	return err
}

// runStep makes the changes of one step on all machines.
func (ex *execution) runStep(ctx context.Context, plan Plan, name string, results []HostResult) error {
	plan.Hosts = slices.Clone(plan.Hosts)
	for i, h := range plan.Hosts {
		plan.Hosts[i].Changes = slices.DeleteFunc(slices.Clone(h.Changes), func(c Change) bool { return c.Step != name })
	}
	ex.change(ctx, plan, results)
	return failures(results)
}
