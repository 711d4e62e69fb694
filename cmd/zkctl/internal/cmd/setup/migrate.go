package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// migrateOptions are the flags of migrate.
type migrateOptions struct {
	hostrun.Options
	target.AuthFlags
	back, finish bool
	accept       cli.StringSlice
	backupTo     string
	noBackup     bool

	paths    []string // of the inventory
	diagnose Doctor
	moved    []string // the servers whose turn this run has completed
}

// MigrateReport is the output of migrate with -o json and yaml.
type MigrateReport struct {
	hostrun.Report
	install.Migration
	Backup string `json:"backup,omitempty"` // the file that this run wrote
	hostrun.Outcome
	Review *MigrationReview `json:"review,omitempty"` // only from the run that replaces the last old server
}

// MigrateCommand returns zkctl migrate.
func MigrateCommand(env cmdutil.Environment, diagnose Doctor) *cli.Command {
	o := &migrateOptions{Options: hostrun.Options{Env: env, Command: "migrate"}, diagnose: diagnose}
	return &cli.Command{
		Name: "migrate", Usage: "replace Apache ZooKeeper's servers with zkctl's, or go back",
		Flags: append(o.Flags(),
			&cli.StringSliceFlag{Name: "accept", Usage: "`KEY` accept what the plan refuses; repeatable", Destination: &o.accept},
			&cli.BoolFlag{Name: "back", Usage: "go back to Apache ZooKeeper", Destination: &o.back},
			&cli.BoolFlag{Name: "finish", Usage: "give up the way back, and allow all operations", Destination: &o.finish},
			&cli.StringFlag{Name: "backup-to", Usage: "`DIR` directory for the backup (default ~/.zkctl/backup)", Destination: &o.backupTo, TakesFile: true},
			&cli.BoolFlag{Name: "no-backup", Usage: "make no backup", Destination: &o.noBackup},
			o.BinaryFlag("binary to install"),
			o.AuthFlag(), o.DiffFlag(), o.YesFlag(), o.DryRunFlag()),
		Action: func(c *cli.Context) error {
			if err := o.check(c); err != nil {
				return err
			}
			return o.run(c.Context)
		},
	}
}

// check refuses arguments, and flags that do not fit together.
func (o *migrateOptions) check(c *cli.Context) error {
	if c.Args().Present() {
		return cmdutil.Usagef("migrate takes no argument; name the inventory with -i, and a host with --only")
	}
	for _, pair := range [][2]string{{"finish", "back"}, {"finish", "only"}, {"finish", "accept"}, {"finish", "backup-to"}, {"back", "accept"}, {"no-backup", "backup-to"}} {
		if c.IsSet(pair[0]) && c.IsSet(pair[1]) {
			return cmdutil.Usagef("migrate: --%s and --%s exclude each other", pair[0], pair[1])
		}
	}
	if o.backupTo == "" {
		return nil
	}
	if info, err := os.Stat(o.backupTo); err != nil || !info.IsDir() {
		return &problem.Problem{Op: "migrate", Err: fmt.Errorf("%s is not a directory", o.backupTo), Do: "create it, or check whether its disk is mounted"}
	}
	return nil
}

func (o *migrateOptions) run(ctx context.Context) (err error) {
	if o.SuperUser, err = o.Credentials(o.Env); err != nil {
		return err
	}
	if o.Edit, err = o.edit(); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	report := &MigrateReport{}
	err = o.Run(ctx, report, func(s *hostrun.Session) error { return o.steps(ctx, s, report) })
	if errors.Is(err, install.ErrClientRefused) && len(o.moved) > 0 {
		return errors.Join(err, o.takeBack(ctx))
	}
	return err
}

// edit returns the change that the run makes to the inventory, or nil.
func (o *migrateOptions) edit() (*inventory.Edit, error) {
	o.paths = cmdutil.InventoryPaths(o.Env, o.Inventories.Value())
	_, servers, err := target.LoadServers(o.Env, o.Inventories.Value())
	if err != nil {
		return nil, err
	}
	adopted := slices.ContainsFunc(servers, func(v inventory.Server) bool { return v.Apache.IsSet() })
	switch {
	case o.finish && !adopted: // an interrupted run may have made the change
		return nil, nil //nolint:nilnil // there is no change
	case o.finish:
		return inventory.EditWithoutApache(o.paths)
	case !adopted:
		return nil, &problem.Problem{Err: errors.New("the inventory has no section apache, so it describes no server of Apache ZooKeeper"),
			Do: "zkctl adopt HOST > hosts.yaml writes one for a running ensemble; after zkctl migrate --finish there is no way back"}
	}
	for _, name := range o.OnlyHosts() {
		if err := checkName(o.Command, servers, name); err != nil {
			return nil, err
		}
	}
	engine := inventory.EngineZkctl
	if o.back {
		engine = inventory.EngineApache
	}
	return inventory.EditEngine(o.paths, engine, o.OnlyHosts()...)
}

func (o *migrateOptions) steps(ctx context.Context, s *hostrun.Session, report *MigrateReport) (err error) {
	if o.finish {
		report.Migration, err = s.PlanMigrationEnd(ctx)
	} else {
		report.Migration, err = s.PlanMigration(ctx, o.migration(s, report))
	}
	if report.EnsembleID = s.EnsembleID(); report.Plan.Hosts == nil {
		report.Plan.Hosts = []install.HostPlan{} // not null as JSON
	}
	if err := errors.Join(o.show(s, report, err == nil), err); err != nil {
		return fmt.Errorf("nothing was changed:\n%w", err)
	}
	switch {
	case o.DryRun:
		return nil
	case report.Plan.Empty():
		err = o.Conclude(ctx, s, &report.Outcome, s.Status(ctx))
	case o.back || o.finish || slices.ContainsFunc(s.Servers(), inventory.Server.IsApache):
		err = o.CarryOut(ctx, s, &report.Outcome, s.Makes(report.Plan))
	default:
		err = o.carryOutAndReview(ctx, s, report)
	}
	if report.Status != nil {
		o.showNext(s, report)
	}
	return err
}

// migration returns the options for the plan.
func (o *migrateOptions) migration(s *hostrun.Session, report *MigrateReport) install.MigrationOptions {
	m := install.MigrationOptions{Back: o.back, Accept: o.accept.Value(), BackupTo: o.backupTo}
	m.Record = func(server string, engine inventory.Engine) error {
		edit, err := inventory.EditEngine(o.paths, engine, server)
		if err != nil {
			return err
		}
		o.moved = append(o.moved, server)
		return edit.Write()
	}
	if m.BackupTo == "" {
		m.BackupTo = filepath.Join(filepath.Dir(filepath.Dir(report.Log)), "backup")
	}
	if !o.noBackup {
		m.Backup = func(ctx context.Context) (err error) {
			if err = os.MkdirAll(m.BackupTo, 0o700); err == nil {
				report.Backup, _, err = s.WriteBackup(ctx, m.BackupTo)
			}
			if err != nil {
				return &problem.Problem{Err: err, Do: "choose another directory with --backup-to; or, if you have a backup, add --no-backup"}
			}
			s.Console.Say("backup: %s\n", report.Backup)
			return nil
		}
	}
	return m
}
