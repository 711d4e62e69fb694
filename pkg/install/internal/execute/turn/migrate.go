package turn

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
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

// A Migration gives servers the engine To. Its turns compare the trees of the servers. That needs zkctl on each host, so it lends
// the program to those that the run does not change.
type Migration struct {
	To            inventory.Engine
	ChecksClients bool // a turn fails if a new server refuses a client

	plan.Inputs
	lent    map[*gather.Machine]string // path of the program
	removes []func() error

	alone    bool                // zkctl can log in to the only server; with more, the comparison of the trees logs in
	refused  map[string]string   // the result of refusals before the first turn
	statuses []fourletter.Status // after the last turn
}

// Turns returns the turns of one server. changes are those of its machine.
func (mg *Migration) Turns(v inventory.Server, todo migrate.Action, record migrate.Record, changes []plan.Change) []plan.Turn {
	actions := func(r *plan.Run, planned plan.Turn, starts []plan.Start) *roll.Turn {
		m, start := r.Hosts.MachineOf(v.Name), lists.First(starts, func(plan.Start) bool { return true })
		host := action.Engines{Machine: m, Server: v, Record: record, Events: r.Events, Started: start.Do.Rec}
		step := &roll.Step{Server: v, What: start.What(), From: host.Driver(inventory.EngineApache), To: ownServer{host.Driver(inventory.EngineZkctl), start.Do}}
		if mg.To == inventory.EngineApache {
			step.From, step.To = step.To, step.From
		}
		check := func(ctx context.Context) error { return mg.check(ctx, r.Roll, v) }
		t := (&migrate.Switch{Host: host, To: mg.To, Action: todo}).Turn(r.Roll, step, planned.Order, check, func(ctx context.Context) error {
			for _, st := range starts {
				r.Done(v.Name, st.What())
			}
			for _, c := range lists.Filter(changes, func(c plan.Change) bool { return c.Late && c.Server == v.Name && !c.Last }) {
				if c.Apply != nil {
					if err := r.Make(c)(ctx, m); err != nil {
						return err
					}
				}
				r.Done(v.Name, c.What)
			}
			return nil
		})
		t.Empty = start.Empty
		return t
	}
	return lists.Map(todo.Orders(), func(order roll.Order) plan.Turn {
		return plan.Turn{Servers: []string{v.Name}, Order: order, Actions: actions, Migrates: true, KeepsMembers: true}
	})
}

// Fill gives a stage these turns, and what they share.
func (mg *Migration) Fill(in plan.Inputs, stage *plan.Stage, turns []plan.Turn) {
	if mg.Inputs, mg.lent, stage.Turns = in, make(map[*gather.Machine]string), turns; len(turns) == 0 {
		return
	}
	stage.Ready = action.Call(func(ctx context.Context) error {
		if !slices.ContainsFunc(turns, func(t plan.Turn) bool { return t.Order != roll.ByRole }) {
			if err := mg.compare(ctx, ""); err != nil { // a later difference would be taken for the fault of a new server
				return fmt.Errorf("no server was stopped: %w", err)
			}
		}
		return mg.noteClients(ctx)
	})
	stage.Close = action.Here(func() error {
		return errors.Join(lists.Map(mg.removes, func(remove func() error) error { return remove() })...)
	})
}

// compare compares the trees of the servers that serve. name is the server that was just replaced, or "".
func (mg *Migration) compare(ctx context.Context, name string) error {
	if len(mg.Hosts.Servers) < 2 {
		return nil
	}
	end := mg.Events.Begin(ctx, spec.PhaseVerify, name, "compare the trees")
	summary, err := migrate.CompareTrees(ctx, func(ctx context.Context, failure error) ([]migrate.Tree, error) {
		if failure != nil {
			reason, _, _ := strings.Cut(failure.Error(), "\n")
			mg.Events.Note(spec.PhaseVerify, name, "trying again after: "+reason)
		}
		servers, err := mg.serving(ctx, name)
		trees := make([]migrate.Tree, len(servers))
		for i := 0; i < len(servers) && err == nil; i++ {
			trees[i], err = mg.tree(ctx, servers[i])
		}
		return trees, err
	})
	return end(summary, err)
}

// serving returns the servers that serve. It waits for the one with that name, and for those that served before and still
// run, because they may have lost their leader.
func (mg *Migration) serving(ctx context.Context, name string) (out []inventory.Server, err error) {
	missing := ""
	err = mg.Prober.Until(ctx, mg.Prober.Timeout, func() bool {
		out = nil
		statuses := mg.Prober.Statuses(ctx)
		for i, v := range mg.Hosts.Servers {
			if statuses[i].State == fourletter.Serving {
				out = append(out, v)
			} else if v.Name == name || mg.State.Serving[v.Name] && statuses[i].State != fourletter.Unreachable {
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
func (mg *Migration) tree(ctx context.Context, v inventory.Server) (migrate.Tree, error) {
	t := migrate.Tree{Server: v, Connect: func(ctx context.Context) (*client.Client, error) { return mg.session(ctx, v) }}
	m := mg.Hosts.ConnectedTo(v)
	if m == nil {
		return t, nil
	}
	t.Host = m.On()
	if installed, err := hostfile.Stat(ctx, m.Host, v.Paths.Binary); err != nil || installed != nil {
		return t, err
	}
	if mg.Opts.Binary == nil {
		return t, spec.ErrNoBinary
	}
	if mg.lent[m] == "" {
		file, remove, err := action.LendProgram(ctx, m.On(), v, mg.Opts.Binary.Path)
		if remove != nil {
			mg.removes = append(mg.removes, remove)
		}
		if err != nil {
			return t, err
		}
		mg.lent[m] = file
	}
	t.Server.Paths.Binary = mg.lent[m]
	return t, nil
}
