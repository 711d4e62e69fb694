package install

import (
	"context"
	"fmt"

	"github.com/zkctl/zkctl/pkg/install/problem"
)

// An execution makes the changes of one plan. Before each change it checks the locks, and after it, it logs the result on
// the host.
type execution struct {
	opts    *Options
	events  *eventSender
	hosts   *fleet
	state   *ensembleState
	prober  *prober
	forming *formCheck
	locks   *locker
	history *history // nil if the changes are not logged on the hosts
}

// change makes the changes on all machines in parallel. On each machine it stops at the first one that fails.
func (ex *execution) change(ctx context.Context, plan Plan, results []HostResult) {
	index := make(map[*machine]int)
	for i, m := range ex.hosts.machines {
		index[m] = i
	}
	err := ex.hosts.each(ctx, ex.hosts.machines, func(ctx context.Context, m *machine) error {
		i := index[m]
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
				c.What, c.apply = "upload zkctl and check that it runs", c.prepare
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
	host := m.name
	if c.Server != "" {
		host = c.Server
	}
	ex.events.report(Event{Phase: PhaseApply, Host: host, Kind: Begin, What: c.What})
	if err := ex.guarded(ctx, m, host, c.What, c.apply); err != nil {
		err = fmt.Errorf("%s: %w", c.Step, err)
		ex.events.reportFailure(PhaseApply, host, c.What, err)
		return err
	}
	ex.events.report(Event{Phase: PhaseApply, Host: host, Kind: Done, What: c.What})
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
		if err := stage.guard(ctx); err != nil {
			return err
		}
	}
	forget := ex.hosts.prefetch(ctx)
	err := ex.state.readHosts(ctx) // the stages before have changed them
	forget()
	if err != nil {
		return err
	}
	ex.change(ctx, stage, results)
	ex.roll(ctx, stage, results)
	return Result{Hosts: results}.err()
}
