package setup

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// upgradeOptions are the flags of upgrade and rollback.
type upgradeOptions struct{ hostrun.Options }

// UpgradeReport is the output of upgrade and rollback with -o json and yaml.
type UpgradeReport struct {
	hostrun.Report
	Programs []install.HostProgram `json:"programs"` // before the run
	Plan     install.Plan          `json:"plan"`
	Others   int                   `json:"otherChanges"`  // upgrade: the number of changes that are left to install
	Pin      string                `json:"pin,omitempty"` // the new value of the key version in the inventory; absent if the run does not change it
	hostrun.Outcome
}

func UpgradeCommand(env cmdutil.Environment) *cli.Command {
	o := &upgradeOptions{Options: hostrun.Options{Env: env, Command: "upgrade"}}
	return o.make("replace zkctl on the hosts, one server after the other", o.BinaryFlag("binary to install"), o.DowngradeFlag())
}

func RollbackCommand(env cmdutil.Environment) *cli.Command {
	o := &upgradeOptions{Options: hostrun.Options{Env: env, Command: "rollback"}}
	return o.make("go back to the zkctl before the last upgrade")
}

func (o *upgradeOptions) make(usage string, flags ...cli.Flag) *cli.Command {
	return &cli.Command{
		Name: o.Command, Usage: usage,
		Flags: append(append(o.Flags(), flags...), o.LockoutFlag(), o.CloseFlag(), o.YesFlag(), o.DryRunFlag()),
		Action: hostrun.NoArguments(o.Command, hostrun.NameInventory, func(ctx context.Context) error {
			report := &UpgradeReport{}
			return o.Run(ctx, report, func(s *hostrun.Session) error { return o.steps(ctx, s, report) })
		}),
	}
}

func (o *upgradeOptions) steps(ctx context.Context, s *hostrun.Session, report *UpgradeReport) (err error) {
	if report.Programs, err = s.Programs(ctx); err == nil {
		err = o.plan(ctx, s, report)
	}
	var pin pinChange
	if err == nil {
		pin, err = o.planPin(s, report)
	}
	if err != nil {
		return fmt.Errorf("nothing was changed:\n%w", err)
	}
	if pin.byHand != nil {
		defer o.Warner(s.Console)(fmt.Sprintf("after the rollback, set version to %s yourself: %v", pin.version, pin.byHand))
	}
	if err := o.show(s, *report); err != nil || o.DryRun {
		return err
	}
	if report.Plan.Empty() && pin.edit == nil {
		return o.Conclude(ctx, s, &report.Outcome, s.Status(ctx))
	}
	return o.advise(report, o.CarryOut(ctx, s, &report.Outcome, pin.after(s, report.Plan)))
}

// advise adds how to go on and how to go back to the error of an incomplete run. If no program was replaced yet, a
// rollback would lead to the version before the installed one.
func (o *upgradeOptions) advise(report *UpgradeReport, err error) error {
	var status cmdutil.ExitError
	if err == nil || errors.As(err, &status) || report.Result == nil || !report.Result.Replaced(report.Plan) {
		return err
	}
	do := "run zkctl upgrade again to go on, or zkctl rollback to go back to the version before"
	if o.Command == "rollback" {
		do = "run zkctl rollback again to go on, or zkctl upgrade to install the newer version again"
	}
	return &problem.Problem{Err: err, Do: do}
}

func (o *upgradeOptions) plan(ctx context.Context, s *hostrun.Session, report *UpgradeReport) (err error) {
	if o.Command == "rollback" {
		report.Plan, err = s.PlanRollback(ctx)
		return err
	}
	if report.Plan, err = s.PlanUpgrade(ctx); err != nil {
		return err
	}
	rest, err := s.PlanConfiguration(ctx)
	if err != nil {
		s.Console.Say("warning: zkctl install would fail with this inventory: %v\n", err)
	}
	report.Others = rest.Len()
	return nil
}

func (o *upgradeOptions) show(s *hostrun.Session, report UpgradeReport) error {
	if o.Output != ui.OutputTable {
		return nil
	}
	s.Console.Say("")
	if report.Plan.Empty() {
		fmt.Fprintln(o.Env.Stdout, "nothing to do: "+o.installed(report.Programs))
		if err := hostrun.PrintNotes(o.Env.Stdout, ui.ScreenOf(o.Env), report.Plan.Notes); err != nil {
			return err
		}
	} else if err := hostrun.PrintPlan(o.Env.Stdout, ui.ScreenOf(o.Env), report.Plan); err != nil {
		return err
	}
	if report.Others > 0 {
		fmt.Fprintf(o.Env.Stdout, "zkctl install has more to do: %s of the configuration, which zkctl plan shows\n", hostrun.Changes(report.Others))
	}
	return nil
}

// installed describes the versions on the hosts.
func (o *upgradeOptions) installed(programs []install.HostProgram) string {
	var hosts lists.Groups
	kept := ""
	for _, p := range programs {
		if hosts.Add(p.Host, p.Installed.String()); p.Previous != nil {
			kept = p.Previous.String()
		}
	}
	text := "every host has zkctl " + hosts.Keys[0]
	if len(hosts.Keys) > 1 {
		text = "the hosts have different versions: " + strings.Join(lists.Map(hosts.Keys, hosts.Line), "; ")
	}
	switch {
	case o.Command == "upgrade":
		return text
	case kept != "":
		return text + ", and the one before it was newer, " + kept + "; zkctl upgrade installs a newer version"
	}
	return text + ", and no host keeps an earlier version"
}
