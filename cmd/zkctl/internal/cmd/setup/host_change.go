package setup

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
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// hostChange is a command that changes one host of a running ensemble, and its entry in the inventory.
type hostChange struct {
	hostrun.Options
	target.AuthFlags
	question string // such as "Remove %s?"
	newName  string // of the host after the change; "" if it stays the same

	edit func(src inventory.Source, name string) ([]byte, error) // changes the inventory; nil if it stays the same
	plan func(ctx context.Context, s *hostrun.Session, name string, after *inventory.Inventory) (*install.HostChange, error)
}

// HostChangeReport is the output of these commands with -o json and yaml.
type HostChangeReport struct {
	hostrun.Report
	Host  string       `json:"host"`
	Notes []string     `json:"notes"` // the risks of the change, and what it leaves to do
	Plan  install.Plan `json:"plan"`  // in the order of the changes; a host can be in it several times
	hostrun.Outcome
}

func newHostChange(env cmdutil.Environment, command, question string) *hostChange {
	o := &hostChange{question: question}
	o.Options = hostrun.Options{Env: env, Command: command, SkipAway: true}
	return o
}

func (o *hostChange) flags(more ...cli.Flag) []cli.Flag {
	return slices.Concat(o.FlagsWithout("only"), []cli.Flag{o.YesFlag(), o.BinaryFlag("binary to install"), o.DryRunFlag()}, more)
}

// run plans the change, shows it, asks, makes it and verifies the ensemble.
func (o *hostChange) run(ctx context.Context, name string) error {
	paths := cmdutil.InventoryPaths(o.Env, o.Inventories.Value())
	after, servers, err := target.LoadServers(o.Env, paths)
	if err != nil {
		return err
	}
	edits := o.edit != nil
	if o.newName != "" && !hasHost(servers, name) && hasHost(servers, o.newName) {
		edits = false // an interrupted run has made the change
	} else if err := checkName(o.Command, servers, name); err != nil {
		return err
	}
	var edit *inventory.Edit
	if edits {
		if edit, err = inventory.NewEdit(paths, name, func(src inventory.Source) ([]byte, error) { return o.edit(src, name) }); err != nil {
			return fmt.Errorf("nothing was changed: %w", err)
		}
		if after, err = edit.Load(target.InventoryOptions(o.Env)); err != nil {
			return fmt.Errorf("nothing was changed: with this change, the inventory would not be valid:\n%w", err)
		}
	}
	o.Edited = after
	report := &HostChangeReport{Host: name, Notes: []string{}}
	return o.Options.Run(ctx, report, func(s *hostrun.Session) (err error) {
		change, err := o.plan(ctx, s, name, after)
		defer func() { err = errors.Join(err, change.Close()) }()
		if err != nil {
			return fmt.Errorf("nothing was changed:\n%w", err)
		}
		change.EditInventory(edit)
		return o.steps(ctx, s, change, report)
	})
}

// checkName fails if the inventory does not have the host.
func checkName(command string, servers []inventory.Server, name string) error {
	if hasHost(servers, name) {
		return nil
	}
	names := lists.Map(servers, func(v inventory.Server) string { return v.Name })
	return &problem.Problem{Op: command, On: name, Err: errors.New("the inventory has no such host"), Do: "name one of " + strings.Join(names, ", ")}
}

func hasHost(servers []inventory.Server, name string) bool {
	return slices.ContainsFunc(servers, func(v inventory.Server) bool { return v.Name == name })
}

func (o *hostChange) steps(ctx context.Context, s *hostrun.Session, change *install.HostChange, report *HostChangeReport) error {
	report.Plan, report.Notes = change.Plan, append(report.Notes, change.Notes...)
	if report.Plan.Hosts == nil {
		report.Plan.Hosts = []install.HostPlan{} // not null as JSON
	}
	if err := o.Announce(s, install.Plan{Hosts: change.Plan.Hosts, Notes: change.Notes}); err != nil || o.DryRun {
		return err
	}
	if report.Plan.Empty() {
		return o.Conclude(ctx, s, &report.Outcome, s.Status(ctx))
	}
	return o.CarryOut(ctx, s, &report.Outcome, hostrun.Run{Question: fmt.Sprintf(o.question, report.Host), Apply: change.Apply, After: change.After()})
}
