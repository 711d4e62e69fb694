package data

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/datadir"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/advice"
	"github.com/zkctl/zkctl/internal/epoch"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/pkg/backup"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/plaintext"
	"github.com/zkctl/zkctl/pkg/server/inspect"
)

type restoreOptions struct {
	hostrun.Options
	snapshot bool // the file is a snapshot, which names no ensemble
}

// RestoreReport is the output of restore with -o json and yaml.
type RestoreReport struct {
	hostrun.Report
	Backup backup.Manifest `json:"backup"`
	// OtherEnsemble is true if the backup was taken of another ensemble than the one that it replaces.
	OtherEnsemble bool         `json:"otherEnsemble"`
	Plan          install.Plan `json:"plan"`
	hostrun.Outcome
}

// RestoreCommand returns zkctl restore.
func RestoreCommand(env cmdutil.Environment) *cli.Command {
	o := &restoreOptions{Options: hostrun.Options{Env: env, Command: "restore"}}
	return &cli.Command{
		Name: "restore", Usage: "replace the data of the ensemble by a backup", ArgsUsage: "BACKUP | SNAPSHOT",
		Flags: append(o.Flags(), o.YesFlag(), o.DryRunFlag(),
			o.BinaryFlag("to use on the hosts")),
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 {
				return cmdutil.Usagef("restore: name one backup; zkctl backup list DIR shows them")
			}
			return o.run(c.Context, c.Args().First())
		},
	}
}

// run restores a backup. No host is changed before all of it is verified.
func (o *restoreOptions) run(ctx context.Context, name string) error {
	inventories := cmdutil.InventoryPaths(o.Env, o.Inventories.Value())
	switch { // before the file is read, which may take long
	case len(inventories) == 0:
		return cmdutil.Usagef("which hosts? name an inventory with -i or $%s", cmdutil.InventoryEnv)
	case input.IsStdin(name) && slices.ContainsFunc(inventories, input.IsStdin):
		return cmdutil.Usagef("restore: the backup and the inventory cannot both come from standard input")
	}
	given, removeCopy, err := o.FetchBackup(ctx, name)
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	defer removeCopy()
	file, remove, err := datadir.AsBackup(ctx, given)
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", datadir.BackupError(name, err))
	}
	defer remove()
	m, b, err := verified(ctx, file)
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", datadir.BackupError(name, err))
	}
	if input.IsStdin(name) {
		if terminal, err := os.Open("/dev/tty"); err == nil { // for the question, and for passwords
			defer func() { _ = terminal.Close() }()
			o.Env.Stdin = terminal
		}
	}
	o.SkipAway, o.snapshot = true, file != given
	report := &RestoreReport{Backup: m}
	return o.Options.Run(ctx, report, func(s *hostrun.Session) error { return o.steps(ctx, s, b, report) })
}

// verified verifies a backup, and describes exactly the bytes that it has read.
func verified(ctx context.Context, file string) (backup.Manifest, install.Backup, error) {
	sum := sha256.New()
	m, err := backup.VerifyAndCopy(ctx, file, sum)
	b := install.Backup{File: file, Bytes: m.Bytes(), SHA256: hex.EncodeToString(sum.Sum(nil)), Epoch: epoch.Of(int64(m.Zxid))}
	if err == nil && input.IsPipe(file) {
		var content []byte
		content, err = input.Backup.Read(file, math.MaxInt64-1)
		b.Content = bytes.NewReader(content)
	}
	return m, b, err
}

func (o *restoreOptions) steps(ctx context.Context, s *hostrun.Session, b install.Backup, report *RestoreReport) (err error) {
	if report.Plan, err = s.PlanRestore(ctx, b); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	held := s.Held(ctx)
	report.OtherEnsemble = !o.snapshot && isOtherEnsemble(report.Backup, report.Ensemble, s.EnsembleID())
	if o.Output == ui.OutputTable {
		s.Console.Say("")
		o.describe(report, held)
		if err := hostrun.PrintPlan(o.Env.Stdout, ui.ScreenOf(o.Env), report.Plan); err != nil {
			return err
		}
	}
	left := o.left(s, report.Plan)
	if left != "" {
		s.Console.Say("%s\n", left)
	}
	o.warnOfACLs(s)
	if o.DryRun {
		return nil
	}
	if err := o.consent(ctx, s, report.Ensemble, held); err != nil {
		return err
	}
	defer o.warnOfACLs(s) // again, as the last line
	return o.CarryOut(ctx, s, &report.Outcome, hostrun.Run{WholeStatus: true, Untimed: true,
		Apply: func(ctx context.Context) (install.Result, error) { return s.Restore(ctx, report.Plan) }})
}

// warnOfACLs says that a backup can be older than the ACLs of the inventory.
func (o *restoreOptions) warnOfACLs(s *hostrun.Session) {
	if len(s.Servers()[0].Auth.ACLs) > 0 {
		s.Console.Say("%s\n", advice.Complete("warning: the restored znodes have the ACLs of the backup, which may allow more than auth.acls. "+
			"To apply auth.acls after the restore: zkctl install", o.Env.Inventory))
	}
}

// isOtherEnsemble reports whether a backup is not of the ensemble with this name and id. Backups of earlier releases have no id.
func isOtherEnsemble(m backup.Manifest, name, id string) bool {
	if m.EnsembleID == "" {
		return m.Ensemble != name
	}
	return m.EnsembleID != id
}

// describe prints what is replaced, and by what.
func (o *restoreOptions) describe(r *RestoreReport, held install.Held) {
	if r.OtherEnsemble {
		text := fmt.Sprintf("the backup is of another ensemble: of %s, not of %s", r.Backup.Ensemble, r.Ensemble)
		if r.Backup.Ensemble == r.Ensemble {
			text = fmt.Sprintf("the backup is of another ensemble with the same name, or of an earlier installation: its id is %s, not %s", r.Backup.EnsembleID, r.EnsembleID)
		}
		fmt.Fprintln(o.Env.Stdout, ui.ScreenOf(o.Env).Paint(ui.ToneWarn, plaintext.Of(text)))
	}
	fmt.Fprintf(o.Env.Stdout, "backup   %s of %s: %d znodes at %v\n", r.Backup.Ensemble, humanize.Time(r.Backup.Time.Local()), r.Backup.Znodes, r.Backup.Zxid)
	present := fmt.Sprintf("data at %v", inspect.Zxid(held.Zxid))
	switch {
	case held.Znodes != 0:
		present = fmt.Sprintf("%d znodes at %v", held.Znodes, inspect.Zxid(held.Zxid))
	case held.Zxid == 0:
		present = "no data"
	}
	fmt.Fprintf(o.Env.Stdout, "replaces %s: %s\n", r.Ensemble, present)
}

// left describes the servers that keep their data.
func (o *restoreOptions) left(s *hostrun.Session, plan install.Plan) string {
	var names []string
	for _, v := range s.Servers() {
		if !slices.ContainsFunc(plan.Hosts, func(h install.HostPlan) bool { return slices.Contains(h.Servers, v.Name) }) {
			names = append(names, v.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "\nnot restored: " + strings.Join(names, ", ") + ". A server that keeps its old data is not let in. For each of these, later:\n" +
		advice.Complete("  run zkctl stop --only NAME, then zkctl server rejoin --config ZOO.CFG --yes on that host, then zkctl start --only NAME", o.Env.Inventory)
}

// consent asks for permission. If the ensemble has data, the user must type its name.
func (o *restoreOptions) consent(ctx context.Context, s *hostrun.Session, ensemble string, held install.Held) error {
	if held.New {
		return o.Approve(ctx, s, "Restore the backup?")
	}
	return o.ApproveByName(ctx, s, "All writes since the backup are lost.", ensemble)
}
