package setup

import (
	"cmp"
	"context"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/health"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/pkg/install"
)

// reconfigOptions are the flags of reconfig.
type reconfigOptions struct {
	hostrun.Options
	target.AuthFlags
}

// ReconfigReport is the output of reconfig with -o json and yaml.
type ReconfigReport struct {
	hostrun.Report
	Plan    install.Reconfig       `json:"plan"`
	Changed bool                   `json:"changed"`
	Status  *health.EnsembleReport `json:"status,omitempty"` // absent after a dry run
}

// ReconfigCommand returns zkctl reconfig.
func ReconfigCommand(env cmdutil.Environment) *cli.Command {
	o := &reconfigOptions{Options: hostrun.Options{Env: env, Command: "reconfig", SkipAway: true}}
	return &cli.Command{
		Name: "reconfig", Usage: "change the members of a running ensemble to those of the inventory",
		Flags: append(o.FlagsWithout("only"), o.YesFlag(),
			o.AuthFlag(), o.DryRunFlag()),
		Action: hostrun.NoArguments("reconfig", hostrun.NameInventory, func(ctx context.Context) error {
			credentials, err := o.Credentials(o.Env)
			if err != nil {
				return err
			}
			report := &ReconfigReport{}
			return o.Run(ctx, report, func(s *hostrun.Session) error { return o.steps(ctx, s, credentials, report) })
		}),
	}
}

func (o *reconfigOptions) steps(ctx context.Context, s *hostrun.Session, credentials install.Credentials, report *ReconfigReport) (err error) {
	report.Plan, err = s.PlanReconfig(ctx, credentials)
	o.show(s, report.Plan)
	if err != nil {
		return fmt.Errorf("nothing was changed:\n%w", err)
	}
	if o.DryRun {
		return nil
	}
	if !report.Plan.Empty() {
		if err := o.Approve(ctx, s, "Change the members?"); err != nil {
			return err
		}
	}
	if err := s.ApplyReconfig(ctx, report.Plan, credentials); err != nil {
		return err
	}
	report.Changed = !report.Plan.Empty()
	report.Status, err = o.Verify(ctx, s)
	return cmp.Or(err, s.ReportUnreachable())
}

// show prints the differences and the planned changes.
func (o *reconfigOptions) show(s *hostrun.Session, r install.Reconfig) {
	if o.Output != ui.OutputTable || r.Version == "" {
		return
	}
	s.Console.Say("")
	if r.Empty() {
		fmt.Fprintf(o.Env.Stdout, "the members (version %s) are those of the inventory\n", r.Version)
		return
	}
	fmt.Fprintf(o.Env.Stdout, "members, version %s:\n", r.Version)
	for _, c := range r.Changes {
		fmt.Fprintf(o.Env.Stdout, "  %s\n", c)
	}
	for _, line := range r.Joining {
		fmt.Fprintln(o.Env.Stdout, ui.ScreenOf(o.Env).Paint(ui.ToneGood, "+ "+line))
	}
	for _, id := range r.Leaving {
		fmt.Fprintln(o.Env.Stdout, ui.ScreenOf(o.Env).Paint(ui.ToneBad, "- server."+id))
	}
	_ = hostrun.PrintNotes(o.Env.Stdout, ui.ScreenOf(o.Env), r.Notes) // like the lines above
}
