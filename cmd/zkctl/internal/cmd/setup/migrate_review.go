package setup

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/health"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/plaintext"
)

// A Doctor returns the findings of zkctl doctor during a run.
type Doctor func(context.Context, hostrun.Options, *hostrun.Session) ([]health.FindingReport, error)

// A MigrationReview is what doctor and plan say at the end of a migration.
type MigrationReview struct {
	Findings []health.FindingReport `json:"findings"` // that doctor did not have before the run
	Plan     install.Plan           `json:"plan"`     // what install would change
}

// carryOutAndReview makes the changes, and then checks that doctor has no new finding and that plan has nothing to do.
func (o *migrateOptions) carryOutAndReview(ctx context.Context, s *hostrun.Session, report *MigrateReport) error {
	before, err := o.diagnose(ctx, o.Options, s)
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if err := o.CarryOut(ctx, s, &report.Outcome, s.Makes(report.Plan)); err != nil {
		return err
	}
	after, err := o.diagnose(ctx, o.Options, s)
	if err != nil {
		return fmt.Errorf("the servers are migrated, but zkctl doctor fails: %w", err)
	}
	left, err := o.PlanAfresh(ctx, s)
	if err != nil {
		return fmt.Errorf("the servers are migrated, but zkctl plan fails: %w", err)
	}
	report.Review = &MigrationReview{Plan: left, Findings: slices.DeleteFunc(after, func(f health.FindingReport) bool {
		return slices.ContainsFunc(before, func(old health.FindingReport) bool {
			return old.Code == f.Code && old.On == f.On && old.Severity == f.Severity
		})
	})}
	if s.Console.Say(""); o.Output == ui.OutputTable {
		report.Review.print(o.Env.Stdout, target.InventoryArgs(o.paths))
	}
	if !left.Empty() && o.Output == ui.OutputTable {
		if err := o.ShowPlan(left); err != nil {
			return err
		}
	}
	// A warning may only be new because zkctl's server tells more about itself.
	if !left.Empty() || slices.ContainsFunc(report.Review.Findings, func(f health.FindingReport) bool { return f.Severity != string(doctor.Warning) }) {
		return cmdutil.ExitError(cmdutil.ExitDegraded)
	}
	return nil
}

func (r *MigrationReview) print(out io.Writer, inventory string) {
	fmt.Fprintln(out)
	if len(r.Findings)+r.Plan.Len() == 0 {
		fmt.Fprintln(out, "doctor has no new finding, and plan has nothing to do.")
	}
	if len(r.Findings) > 0 {
		fmt.Fprintf(out, "These findings are new; zkctl doctor %s has their repairs:\n", inventory)
	}
	for _, f := range r.Findings {
		fmt.Fprintf(out, "  %s: %s (%s): %s\n", cmp.Or(f.On, "ensemble"), f.Code, f.Severity, plaintext.Of(f.What))
	}
	if !r.Plan.Empty() {
		fmt.Fprintf(out, "The hosts differ from the inventory; zkctl install %s would do this:\n", inventory)
	}
}

// takeBack returns the servers that this run has migrated to Apache ZooKeeper.
func (o *migrateOptions) takeBack(ctx context.Context) error {
	fmt.Fprintf(o.Env.Stderr, "A client was refused. Going back to Apache ZooKeeper on %s.\n", humanize.List(o.moved))
	o.back, o.Yes, o.noBackup, o.Only, o.moved = true, true, true, *cli.NewStringSlice(o.moved...), nil
	if o.Output != ui.OutputTable { // the report of the run is the only document
		o.Env.Stdout = io.Discard
	}
	if err := o.run(ctx); err != nil {
		return fmt.Errorf("the way back did not end well; see zkctl status, and run zkctl migrate --back: %s", err.Error()) // its exit status must not count
	}
	return nil
}
