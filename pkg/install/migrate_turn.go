package install

import (
	"context"
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/handover"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/migration"
	"github.com/zkctl/zkctl/pkg/install/internal/roll"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// engines has the two servers of a migration on their host. It implements [migration.Host].
type engines struct {
	m      *machine
	v      inventory.Server
	record migration.Record

	events  *eventSender
	started record // with which zkctl's server will start; zero if the host has that
}

// driver returns the driver of one of the two.
func (e engines) driver(engine inventory.Engine) driver.Driver {
	if engine == inventory.EngineApache {
		return e.apache()
	}
	v := e.v
	v.Engine = engine
	return e.m.driver(v, e.m.systemd(v))
}

// apache returns the driver of the old server. It can also start one for which the inventory has no command.
func (e engines) apache() driver.Apache {
	d := e.m.apache(e.v)
	if old := e.record.Old; len(old.Argv) > 0 {
		d.Launch = &driver.Launch{Argv: old.Argv, Env: old.Env, WorkDir: old.WorkDir, MaxOpenFiles: old.MaxOpenFiles}
	}
	return d
}

// copyTo returns the copy of the data to one of the two.
func (e engines) copyTo(engine inventory.Engine) handover.Copy {
	return handover.Copy{Host: e.m.on(), Server: e.v, Back: engine == inventory.EngineApache}
}

// state reads the state of the server.
func (e engines) state(ctx context.Context) (migration.State, error) {
	s := migration.State{Name: e.v.Name, Phase: e.record.Phase, Engine: inventory.EngineApache}
	chosen, err := hostfile.Stat(ctx, e.m.host, e.v.ConfigFile())
	if chosen != nil {
		s.Engine = inventory.EngineZkctl
	}
	if err == nil {
		s.Runs, err = e.Runs(ctx, s.Engine)
	}
	if err == nil {
		s.Both, err = e.Runs(ctx, migration.Other(s.Engine))
	}
	if err == nil && e.v.Apache.IsSet() {
		s.Fenced, err = e.copyTo(migration.Other(s.Engine)).Fenced(ctx)
	}
	return s, err
}

func (e engines) Runs(ctx context.Context, engine inventory.Engine) (bool, error) {
	if engine == inventory.EngineApache && !e.v.Apache.IsSet() {
		return false, nil
	}
	st, err := e.driver(engine).Process(ctx)
	return st.PID != 0, err
}

func (e engines) Prepare(ctx context.Context, to inventory.Engine) error {
	const what = "copy the data"
	e.events.report(Event{Phase: PhaseCopy, Host: e.v.Name, Kind: Begin, What: what})
	err := e.copyTo(to).Prepare(ctx)
	if err == nil && e.started.Server != "" { // now, because the host may start the server after a reboot
		err = e.m.host.WriteFile(ctx, recordFile(e.v), e.started.text(), transport.FileMeta{Mode: 0o644})
	}
	if err != nil {
		e.events.reportFailure(PhaseCopy, e.v.Name, what, err)
		return err
	}
	e.events.report(Event{Phase: PhaseCopy, Host: e.v.Name, Kind: Done})
	return nil
}

func (e engines) Complete(ctx context.Context, to inventory.Engine) error {
	return e.copyTo(to).Complete(ctx)
}

// chooseScript renames $1 to $2 unless that is done, and writes the directory to disk.
const chooseScript = `if [ -e "$1" ]; then mv -f "$1" "$2" || exit; fi
[ -e "$2" ] || { echo "$1 is gone" >&2; exit 1; }
sync "${2%/*}" 2>/dev/null || sync`

func (e engines) Choose(ctx context.Context, engine inventory.Engine) error {
	from, to := migration.Standby(e.v), e.v.ConfigFile()
	if engine == inventory.EngineApache {
		from, to = to, from
	}
	return e.m.run(ctx, "/bin/sh", "-c", chooseScript, "sh", from, to)
}

func (e engines) Fence(ctx context.Context, engine inventory.Engine) error {
	return e.copyTo(migration.Other(engine)).Fence(ctx)
}

func (e engines) Unfence(ctx context.Context, engine inventory.Engine) error {
	return e.copyTo(migration.Other(engine)).Unfence(ctx)
}

func (e engines) Warn(err error) {
	e.events.note(PhaseStart, e.v.Name, "warning: "+err.Error())
}

// ownServer is the driver of zkctl's server in a migration. It stops the server however it was started.
type ownServer struct {
	driver.Driver
	c controller
}

func (d ownServer) Start(ctx context.Context) error {
	if d.c.systemd {
		d.c.m.unit(d.c.v).ResetFailed(ctx)
	}
	return d.Driver.Start(ctx)
}

func (d ownServer) Stop(ctx context.Context) error {
	st, err := d.Process(ctx)
	if err != nil {
		return err
	}
	if d.c.systemd && st.PID != 0 && !st.Managed {
		return driver.Unit{Zkctl: d.c.m.zkctl(d.c.v), Stray: true}.Stop(ctx)
	}
	return d.c.stopChanged(ctx)
}

// migrate makes the turns of a migration: see [migration.Run].
func (r *roller) migrate(ctx context.Context, plan Plan) {
	if slices.ContainsFunc(r.results, func(res HostResult) bool { return res.err != nil }) {
		r.events.note(PhaseStart, "", "no server was stopped because a host failed; fix that host and run the command again")
		return
	}
	trees := &treeCheck{execution: r.execution, lent: make(map[*machine]string)}
	defer trees.close()
	var turns []migration.Turn
	for i, m := range r.hosts.machines {
		for _, v := range m.servers {
			if plan.migration.servers[v.Name].action != migration.Nothing {
				turns = append(turns, r.migrationTurn(plan.migration, trees, plan.Hosts[i], m, v))
			}
		}
	}
	if len(turns) > 0 && !slices.ContainsFunc(turns, func(t migration.Turn) bool { return t.Switch.Action != migration.Replace }) {
		if err := trees.compare(ctx, ""); err != nil { // a later difference would be taken for the fault of a new server
			turns[0].Step.Done(fmt.Errorf("no server was stopped: %w", err))
			return
		}
	}
	run := r.newRoll(plan)
	run.Base = r.state.formerVoters(nil)
	migration.Run(ctx, run, turns)
}

// migrationTurn returns the turn of one server.
func (r *roller) migrationTurn(mg *migrants, trees *treeCheck, h HostPlan, m *machine, v inventory.Server) migration.Turn {
	one, start := mg.servers[v.Name], Start{Server: v.Name}
	at := slices.IndexFunc(h.Starts, func(st Start) bool { return st.Server == v.Name })
	if at >= 0 {
		start = h.Starts[at]
	}
	host := engines{m: m, v: v, record: one.record, events: r.events, started: start.do.rec}
	step := &roll.Step{Server: v, What: start.What(), Empty: start.Empty,
		From: host.driver(inventory.EngineApache), To: ownServer{host.driver(inventory.EngineZkctl), start.do}}
	if mg.to == inventory.EngineApache {
		step.From, step.To = step.To, step.From
	}
	done := func(what string) { r.record(start, func(res *HostResult) { res.done(what) }) }
	step.Done = func(err error) {
		if err != nil {
			r.record(start, func(res *HostResult) { res.fail(err) })
		}
	}
	t := migration.Turn{Step: step, Switch: &migration.Switch{Host: host, To: mg.to, Action: one.action}}
	t.Compare = func(ctx context.Context) error { return trees.compare(ctx, v.Name) }
	t.Tidy = func(ctx context.Context) error {
		if at >= 0 {
			done(start.What())
		}
		for _, c := range h.Changes {
			if !c.late || c.Server != v.Name {
				continue
			}
			if c.apply != nil {
				if err := r.changeOne(ctx, m, c); err != nil {
					return err
				}
			}
			done(c.What)
		}
		return nil
	}
	return t
}
