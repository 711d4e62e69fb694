package data

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

type recoverOptions struct {
	hostrun.Options
	from    string
	revokes bool
}

// RecoverReport is the output of recover with -o json and yaml.
type RecoverReport struct {
	hostrun.Report
	Source  string                   `json:"source"`  // the server whose data the ensemble continues with
	Servers []install.RecoveryServer `json:"servers"` // all former members
	Notes   []string                 `json:"notes"`   // what may be lost, and what is left to do
	Plan    install.Plan             `json:"plan"`    // in the order of the changes; a host can be in it several times
	hostrun.Outcome
}

// RecoverCommand returns zkctl recover.
func RecoverCommand(env cmdutil.Environment) *cli.Command {
	o := &recoverOptions{Options: hostrun.Options{Env: env, Command: "recover", SkipAway: true, EditsLater: true}}
	return &cli.Command{
		Name: "recover", Usage: "serve again after most servers are lost for good",
		Flags: append(o.FlagsWithout("only"), o.YesFlag(), o.DryRunFlag(),
			&cli.StringFlag{Name: "from", Usage: "`NAME` use this host's data (default the newest)", Destination: &o.from},
			&cli.BoolFlag{Name: "revoke", Usage: "let given-up servers serve their data again", Destination: &o.revokes},
			o.BinaryFlag("binary to install")),
		Action: func(c *cli.Context) error {
			if err := o.checkRevoke(c); err != nil {
				return err
			}
			return hostrun.NoArguments("recover", "--from names the host whose data to use", o.run)(c)
		},
	}
}

func (o *recoverOptions) run(ctx context.Context) error {
	if o.revokes {
		return o.revoke(ctx)
	}
	report := &RecoverReport{Servers: []install.RecoveryServer{}, Notes: []string{}, Plan: install.Plan{Hosts: []install.HostPlan{}}}
	return o.Options.Run(ctx, report, func(s *hostrun.Session) (err error) {
		var edit *inventory.Edit
		r, err := s.PlanRecover(ctx, o.from, func(remove, promote []string) (inv *inventory.Inventory, err error) {
			inv, edit, err = o.changedInventory(remove, promote)
			return inv, err
		})
		defer func() { err = errors.Join(err, r.Close()) }()
		report.Undoes = s.Undone()
		o.ShowUndone(s)
		if err != nil {
			return fmt.Errorf("nothing was changed:\n%w", err)
		}
		r.EditInventory(edit)
		return o.steps(ctx, s, r, report)
	})
}

// changedInventory returns the inventory after the recovery, and the edit of its file. Both are nil if it stays the same.
func (o *recoverOptions) changedInventory(remove, promote []string) (*inventory.Inventory, *inventory.Edit, error) {
	names := slices.Concat(remove, promote)
	if len(names) == 0 {
		return nil, nil, nil
	}
	byHand := "take " + strings.Join(remove, ", ") + " out of the inventory by hand, and run the command again"
	if len(promote) > 0 {
		byHand = "set role: participant for " + strings.Join(promote, ", ") + " in the inventory, take the lost hosts out, and run the command again"
	}
	edit, err := inventory.NewEdit(cmdutil.InventoryPaths(o.Env, o.Inventories.Value()), strings.Join(names, ", "), func(src inventory.Source) ([]byte, error) {
		missing := inventory.ErrNoHost
		for i, name := range names {
			text, err := inventory.SetHostRole(src, name, inventory.Participant)
			if i < len(remove) {
				text, err = inventory.RemoveHost(src, name)
			}
			if err == nil {
				src.Text, missing = text, nil
			} else if !errors.Is(err, inventory.ErrNoHost) {
				return nil, err
			}
		}
		return src.Text, missing
	})
	if err != nil {
		return nil, nil, &problem.Problem{Op: "change the inventory", Err: errors.New(strings.TrimSuffix(err.Error(), ", and run zkctl install")), Do: byHand}
	}
	inv, err := edit.Load(target.InventoryOptions(o.Env))
	if err != nil {
		return nil, nil, fmt.Errorf("without the lost hosts, the inventory would not be valid:\n%w", err)
	}
	return inv, edit, nil
}

func (o *recoverOptions) steps(ctx context.Context, s *hostrun.Session, r *install.Recovery, report *RecoverReport) error {
	report.Source, report.Servers, report.Notes = r.Source, r.Servers, append(report.Notes, r.Notes...)
	report.Plan.Hosts = append(report.Plan.Hosts, r.Plan.Hosts...)
	if o.Output == ui.OutputTable {
		s.Console.Say("")
		o.describe(r)
		if err := hostrun.PrintPlan(o.Env.Stdout, ui.ScreenOf(o.Env), install.Plan{Hosts: report.Plan.Hosts, Notes: report.Notes}); err != nil {
			return err
		}
	}
	if o.DryRun {
		return nil
	}
	var err error
	if r.Resumed {
		err = o.Approve(ctx, s, "Finish the recovery?")
	} else {
		err = o.ApproveByName(ctx, s, "Writes that "+r.Source+" does not have are lost.", report.Ensemble)
	}
	if err != nil {
		return err
	}
	err = o.CarryOut(ctx, s, &report.Outcome, hostrun.Run{Apply: r.Apply, After: r.After()})
	if left := len(r.After().Servers()); report.Status != nil && left < len(r.Servers) {
		next := fmt.Sprintf("the ensemble has %d of its former %d servers. To grow it again, add new hosts to the inventory and run: zkctl install %s",
			left, len(r.Servers), target.InventoryArgs(cmdutil.InventoryPaths(o.Env, o.Inventories.Value())))
		report.Notes = append(report.Notes, next)
		if o.Output == ui.OutputTable {
			err = errors.Join(err, hostrun.PrintNotes(o.Env.Stdout, ui.ScreenOf(o.Env), []string{next}))
		}
	}
	return err
}

// describe prints what the servers have, and what becomes of them.
func (o *recoverOptions) describe(r *install.Recovery) {
	if r.Resumed {
		fmt.Fprintf(o.Env.Stdout, "%s already serves without the hosts that cannot be reached. Its data stay as they are.\n", r.Source)
		return
	}
	width := 0
	for _, v := range r.Servers {
		width = max(width, len(v.Name))
	}
	for _, v := range r.Servers {
		has := "has no data"
		if v.Zxid != "" {
			has = fmt.Sprintf("has data up to %s in epoch %d", v.Zxid, v.Epoch)
		}
		if !v.LastWrite.IsZero() {
			has += ", last write " + humanize.Time(v.LastWrite.Local())
		}
		if v.Damage != "" {
			has = "has damaged data (" + v.Damage + ")"
		}
		text := map[string]string{"source": "SOURCE    " + has, "copies": "copies    " + has, "lost": "GIVEN UP  cannot be reached"}[v.Fate]
		if v.OtherHistory {
			text += "; ANOTHER HISTORY than " + r.Source
		}
		if v.Promoted {
			text += "; becomes a voter"
		}
		fmt.Fprintf(o.Env.Stdout, "%-*s  %s\n", width, v.Name, text)
	}
}
