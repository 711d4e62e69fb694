package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/advice"
	"github.com/zkctl/zkctl/internal/lists"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// installOptions are the flags of install and plan.
type installOptions struct {
	hostrun.Options
	exitCode bool
}

// InstallReport is the output of install and plan with -o json and yaml.
type InstallReport struct {
	hostrun.Report
	Checks          []install.Finding `json:"checks"`
	Plan            install.Plan      `json:"plan"`
	Pending         bool              `json:"pending"` // the plan has changes that the run has not made
	hostrun.Outcome                   // with a status also after a dry run, if the plan is empty and the ensemble does not serve
	Logged          []string          `json:"logged,omitempty"` // if the plan is empty: the last warning or error of each server that does not serve
}

func (o *installOptions) flags() []cli.Flag {
	return append(o.Options.Flags(),
		o.BinaryFlag("binary to install"),
		&cli.BoolFlag{Name: "take-over", Usage: "take over another ZooKeeper installation", Destination: &o.TakeOver},
		&cli.StringSliceFlag{Name: "ignore-data", Usage: "`DIR` leave the old data in DIR unused; repeatable", Destination: &o.IgnoreData},
		o.LockoutFlag(), o.CloseFlag(),
		o.StartEmptyFlag(), o.DiffFlag(), o.DowngradeFlag(),
	)
}

// InstallCommand returns zkctl install.
func InstallCommand(env cmdutil.Environment) *cli.Command {
	o := &installOptions{Options: hostrun.Options{Env: env, Command: "install"}}
	return &cli.Command{
		Name: "install", Usage: "install or update the ensemble; changes only what differs",
		Flags:  append(o.flags(), o.YesFlag(), o.DryRunFlag()),
		Action: hostrun.NoArguments("install", hostrun.NameInventory, o.run),
	}
}

// run connects to the hosts, checks them, shows the plan, asks, makes the changes and verifies the ensemble.
func (o *installOptions) run(ctx context.Context) error {
	o.Downgrade = o.Downgrade || o.Binary != "" // a program that was named is meant
	o.KeepFacts = true
	report := &InstallReport{}
	return o.Options.Run(ctx, report, func(s *hostrun.Session) error {
		err := o.steps(ctx, s, report)
		report.Pending = !report.Plan.Empty() && report.Status == nil
		if err == nil && o.exitCode && report.Pending {
			return cmdutil.ExitError(cmdutil.ExitDegraded)
		}
		if err == nil && report.Status != nil && o.Output == ui.OutputTable {
			o.showNext(s, report.Status.Connect)
		}
		return err
	})
}

// showNext ends a run that succeeded with the connect string and the next command.
func (o *installOptions) showNext(s *hostrun.Session, connect string) {
	if _, secure := s.Servers()[0].ClientEndpoint(); secure {
		connect += " (TLS)"
	}
	fmt.Fprintf(o.Env.Stdout, "\nConnect string: %s\nTo check the hosts and settings: zkctl doctor %s\n",
		connect, target.InventoryArgs(cmdutil.InventoryPaths(o.Env, o.Inventories.Value())))
}

func (o *installOptions) steps(ctx context.Context, s *hostrun.Session, report *InstallReport) (err error) {
	report.Checks, err = s.Preflight(ctx)
	failed := install.FailedChecks(report.Checks)
	if err == nil {
		report.Plan, err = s.Plan(ctx)
		report.Plan.Notes = append(report.Plan.Notes, tlsNotes(s.Servers(), report.Plan)...)
	}
	var now fourletter.Ensemble // asked for when there is nothing to change
	if err == nil && report.Plan.Empty() {
		if now = s.Status(ctx); hostrun.IsDown(now) {
			report.Logged = s.Complaints(ctx, now)
		}
	}
	// Show the results of the other hosts even if one failed.
	if err := errors.Join(o.show(s, *report, err == nil, hostrun.IsDown(now)), err); err != nil {
		return fmt.Errorf("nothing was changed:\n%w", errors.Join(failed, withoutRepeats(err, report.Checks)))
	}
	switch {
	case failed != nil:
		return fmt.Errorf("nothing was changed:\n%w", failed)
	case o.DryRun && !hostrun.IsDown(now):
		return nil
	case report.Plan.Empty():
		return cmp.Or(o.Conclude(ctx, s, &report.Outcome, now), s.ReportUnreachable())
	}
	err = o.CarryOut(ctx, s, &report.Outcome, s.Makes(report.Plan))
	if report.Status == nil { // not all changes were made
		return err
	}
	away := s.ReportUnreachable()
	return cmp.Or(err, away)
}

// show prints the findings of the checks and, if it is whole, the plan. down means that the plan is empty and the ensemble
// does not serve.
func (o *installOptions) show(s *hostrun.Session, report InstallReport, whole, down bool) error {
	if o.Output != ui.OutputTable {
		return nil
	}
	s.Console.Say("")
	if err := printFindings(o.Env.Stdout, ui.ScreenOf(o.Env), report.Checks); err != nil || !whole {
		return err
	}
	if !down {
		return o.ShowPlan(report.Plan)
	}
	fmt.Fprintln(o.Env.Stdout, ui.ScreenOf(o.Env).Paint(ui.ToneBad, "the hosts are as the inventory says, but the ensemble does not serve"))
	for _, line := range report.Logged {
		fmt.Fprintf(o.Env.Stdout, "  %s\n", line)
	}
	return nil
}

// printFindings prints the warnings of the checks, with their remedies. The error of the command has the checks that failed.
func printFindings(out io.Writer, s ui.Screen, findings []install.Finding) error {
	if len(findings) == 0 { // the hosts were not checked, because another run has the lock
		return nil
	}
	passed := 0
	for _, f := range findings {
		if f.Outcome == install.Pass {
			passed++
		}
		if f.Outcome != install.Warn {
			continue
		}
		fmt.Fprintln(out, s.Paint(ui.ToneWarn, fmt.Sprintf("%s  %s: %s: %s", f.Outcome, f.Host, f.Check, f.Detail)))
		if f.Remedy != "" {
			fmt.Fprintln(out, advice.Complete("      try: "+f.Remedy, s.Inventory))
		}
	}
	_, err := fmt.Fprintf(out, "%d of %d checks passed\n", passed, len(findings))
	return err
}

// withoutRepeats returns the error of a plan without the problems that a failed check of the same host has found too. It
// returns nil if no other is left.
func withoutRepeats(err error, checks []install.Finding) error {
	if err == nil || !slices.ContainsFunc(checks, func(f install.Finding) bool { return repeats(err, f) }) {
		return err
	}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		return errors.Join(lists.Map(joined.Unwrap(), func(e error) error { return withoutRepeats(e, checks) })...)
	}
	if inner := errors.Unwrap(err); inner != nil {
		if heading, ok := strings.CutSuffix(err.Error(), "\n"+inner.Error()); ok {
			if inner = withoutRepeats(inner, checks); inner == nil {
				return nil
			}
			return fmt.Errorf("%s\n%w", heading, inner)
		}
	}
	var p *problem.Problem
	if errors.As(err, &p) && slices.ContainsFunc(checks, func(f install.Finding) bool { return f.Host == p.On && repeats(p, f) }) {
		return nil
	}
	return err
}

// repeats reports whether an error has the text of a failed check.
func repeats(err error, f install.Finding) bool {
	return f.Outcome == install.Fail && strings.Contains(err.Error(), f.Detail)
}
