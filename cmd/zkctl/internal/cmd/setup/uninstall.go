package setup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

type uninstallOptions struct {
	hostrun.Options
	deleteData bool
}

// UninstallReport is the output of uninstall with -o json and yaml.
type UninstallReport struct {
	hostrun.Report
	Plan    install.Plan    `json:"plan"`
	Changed bool            `json:"changed"`
	Result  *install.Result `json:"result,omitempty"`
}

// UninstallCommand returns zkctl uninstall.
func UninstallCommand(env cmdutil.Environment) *cli.Command {
	o := &uninstallOptions{Options: hostrun.Options{Env: env, Command: "uninstall"}}
	return &cli.Command{
		Name: "uninstall", Usage: "stop the servers and remove the installation, but not the data",
		Flags: append(o.Flags(), o.YesFlag(),
			&cli.BoolFlag{Name: "delete-data", Usage: "also delete the data and logs of the servers", Destination: &o.deleteData},
			o.DiffFlag(), o.DryRunFlag()),
		Action: hostrun.NoArguments("uninstall", hostrun.NameInventory, func(ctx context.Context) error {
			report := &UninstallReport{}
			return o.Run(ctx, report, func(s *hostrun.Session) error { return o.steps(ctx, s, report) })
		}),
	}
}

func (o *uninstallOptions) steps(ctx context.Context, s *hostrun.Session, report *UninstallReport) (err error) {
	if report.Plan, err = s.PlanUninstall(ctx, o.deleteData); err != nil {
		return err
	}
	if o.Output == ui.OutputTable {
		s.Console.Say("")
		if err := o.ShowPlan(report.Plan); err != nil {
			return err
		}
	}
	if o.DryRun || report.Plan.Empty() {
		return nil
	}
	if err := o.consent(ctx, s, report.Ensemble); err != nil {
		return err
	}
	result, err := s.Apply(ctx, report.Plan)
	report.Result, report.Changed = &result, true
	if err != nil {
		return o.Incomplete(s, result, err)
	}
	if o.Output == ui.OutputTable {
		s.Console.Say("")
		what := "ensemble " + report.Ensemble
		if only := o.OnlyHosts(); len(only) > 0 {
			what = humanize.List(only) + " of " + what
		}
		done := "uninstalled" + map[bool]string{true: ", with its data", false: "; its data and logs are still there"}[o.deleteData]
		if slices.ContainsFunc(s.Servers(), inventory.Server.IsApache) {
			done = "zkctl and its purge are removed; the servers of Apache ZooKeeper are unchanged"
		}
		fmt.Fprintf(o.Env.Stdout, "%s: %s\n", what, done)
	}
	return s.ReportUnreachable()
}

// consent asks for permission. To delete data, the user must type the ensemble's name.
func (o *uninstallOptions) consent(ctx context.Context, s *hostrun.Session, ensemble string) error {
	if !o.deleteData {
		return o.Approve(ctx, s, "Uninstall?")
	}
	if !o.Yes && !s.Console.Interactive() {
		return &problem.Problem{Op: o.Command, Err: errors.New("nothing was changed: there is no terminal to ask on"), Do: "add --yes to delete the data without asking"}
	}
	return o.ApproveByName(ctx, s, "This deletes the data of every server listed.", ensemble)
}
