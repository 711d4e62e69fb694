package execute

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/client"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/migrate"
	"github.com/zkctl/zkctl/pkg/install/internal/execute/roll"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/host/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
)

// ownServer is the driver of zkctl's server in a migration. It stops the server however it was started.
type ownServer struct {
	driver.Driver
	c plan.Launch
}

func (d ownServer) Start(ctx context.Context) error {
	if d.c.Systemd {
		d.c.Machine.Unit(d.c.Server).ResetFailed(ctx)
	}
	return d.Driver.Start(ctx)
}

func (d ownServer) Stop(ctx context.Context) error {
	st, err := d.Process(ctx)
	if err != nil {
		return err
	}
	if d.c.Systemd && st.PID != 0 && !st.Managed {
		return driver.Unit{Zkctl: d.c.Machine.Zkctl(d.c.Server), Stray: true}.Stop(ctx)
	}
	return stopChanged(ctx, d.c)
}

// migrate makes the turns of a migration: see [migrate.Run].
func (r *Roller) migrate(ctx context.Context, pl plan.Plan) {
	if failures(r.Results) != nil {
		r.Events.Note(spec.PhaseStart, "", "no server was stopped because a host failed; fix that host and run the command again")
		return
	}
	trees := &treeCheck{Execution: r.Execution, lent: make(map[*gather.Machine]string)}
	defer trees.close()
	var turns []migrate.Turn
	for i, m := range r.Hosts.Machines {
		for _, v := range m.Servers {
			if pl.Migration.Servers[v.Name].Action != migrate.Nothing {
				turns = append(turns, r.migrationTurn(pl.Migration, trees, pl.Hosts[i], m, v))
			}
		}
	}
	if len(turns) > 0 && !slices.ContainsFunc(turns, func(t migrate.Turn) bool { return t.Switch.Action != migrate.Replace }) {
		if err := trees.compare(ctx, ""); err != nil { // a later difference would be taken for the fault of a new server
			turns[0].Step.Done(fmt.Errorf("no server was stopped: %w", err))
			return
		}
	}
	run := r.newRoll(pl)
	run.Base = plan.FormerVoters(r.State, nil)
	if pl.Migration.ChecksClients && len(turns) > 0 {
		if err := r.checkClients(ctx, run, turns); err != nil {
			turns[0].Step.Done(err)
			return
		}
	}
	migrate.Run(ctx, run, turns)
}

// migrationTurn returns the turn of one server.
func (r *Roller) migrationTurn(mg *plan.Migrants, trees *treeCheck, h plan.HostPlan, m *gather.Machine, v inventory.Server) migrate.Turn {
	one, start := mg.Servers[v.Name], plan.Start{Server: v.Name}
	at := slices.IndexFunc(h.Starts, func(st plan.Start) bool { return st.Server == v.Name })
	if at >= 0 {
		start = h.Starts[at]
	}
	host := action.Engines{Machine: m, Server: v, Record: one.Record, Events: r.Events, Started: start.Do.Rec}
	step := &roll.Step{Server: v, What: start.What(), Empty: start.Empty,
		From: host.Driver(inventory.EngineApache), To: ownServer{host.Driver(inventory.EngineZkctl), start.Do}}
	if mg.To == inventory.EngineApache {
		step.From, step.To = step.To, step.From
	}
	done := func(what string) { r.record(start, func(res *HostResult) { Done(res, what) }) }
	step.Done = func(err error) {
		if err != nil {
			r.record(start, func(res *HostResult) { Fail(res, err) })
		}
	}
	t := migrate.Turn{Step: step, Switch: &migrate.Switch{Host: host, To: mg.To, Action: one.Action}}
	t.Compare = func(ctx context.Context) error { return trees.compare(ctx, v.Name) }
	t.Tidy = func(ctx context.Context) error {
		if at >= 0 {
			done(start.What())
		}
		for _, c := range h.Changes {
			if !c.Late || c.Server != v.Name || c.Kind == plan.TriesJobs {
				continue
			}
			if c.Apply != nil {
				if err := r.ChangeOne(ctx, m, c); err != nil {
					return err
				}
			}
			done(c.What)
		}
		return nil
	}
	return t
}

// A treeCheck compares the trees of the servers during a migration. That needs zkctl on each host, so it lends the program to
// those that the run does not change.
type treeCheck struct {
	*Execution
	lent    map[*gather.Machine]string // path of the program
	removes []func() error
}

// close removes the programs that were lent.
func (tc *treeCheck) close() {
	for _, remove := range tc.removes {
		if err := remove(); err != nil {
			tc.Events.Note(spec.PhaseVerify, "", "warning: "+err.Error())
		}
	}
}

// compare compares the trees of the servers that serve. name is the server that was just replaced, or "".
func (tc *treeCheck) compare(ctx context.Context, name string) error {
	if len(tc.Hosts.Servers) < 2 {
		return nil
	}
	end := tc.Events.Begin(ctx, spec.PhaseVerify, name, "compare the trees")
	summary, err := migrate.CompareTrees(ctx, func(ctx context.Context, failure error) ([]migrate.Tree, error) {
		if failure != nil {
			reason, _, _ := strings.Cut(failure.Error(), "\n")
			tc.Events.Note(spec.PhaseVerify, name, "trying again after: "+reason)
		}
		servers, err := tc.serving(ctx, name)
		trees := make([]migrate.Tree, len(servers))
		for i := 0; i < len(servers) && err == nil; i++ {
			trees[i], err = tc.tree(ctx, servers[i])
		}
		return trees, err
	})
	return end(summary, err)
}

// serving returns the servers that serve. It waits for the one with that name, and for those that served before and still
// run, because they may have lost their leader.
func (tc *treeCheck) serving(ctx context.Context, name string) (out []inventory.Server, err error) {
	missing := ""
	err = tc.Prober.Until(ctx, tc.Prober.Timeout, func() bool {
		out = nil
		statuses := tc.Prober.Statuses(ctx)
		for i, v := range tc.Hosts.Servers {
			if statuses[i].State == fourletter.Serving {
				out = append(out, v)
			} else if v.Name == name || tc.State.Serving[v.Name] && statuses[i].State != fourletter.Unreachable {
				missing = v.Name
				return false
			}
		}
		return true
	})
	if err != nil {
		return nil, fmt.Errorf("%s does not serve: %w", missing, err)
	}
	return out, nil
}

// tree describes a server to package migrate.
func (tc *treeCheck) tree(ctx context.Context, v inventory.Server) (migrate.Tree, error) {
	t := migrate.Tree{Server: v, Connect: func(ctx context.Context) (*client.Client, error) { return tc.session(ctx, v) }}
	m := tc.Hosts.ConnectedTo(v)
	if m == nil {
		return t, nil
	}
	t.Host = m.On()
	if installed, err := hostfile.Stat(ctx, m.Host, v.Paths.Binary); err != nil || installed != nil {
		return t, err
	}
	if tc.Opts.Binary == nil {
		return t, spec.ErrNoBinary
	}
	if tc.lent[m] == "" {
		file, remove, err := action.LendProgram(ctx, m.On(), v, tc.Opts.Binary.Path)
		if remove != nil {
			tc.removes = append(tc.removes, remove)
		}
		if err != nil {
			return t, err
		}
		tc.lent[m] = file
	}
	t.Server.Paths.Binary = tc.lent[m]
	return t, nil
}
