package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/datadir"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/health"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/backupjob"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/internal/trial"
	"github.com/zkctl/zkctl/internal/wire/reach"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/purge"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/events"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/templates"
)

// PurgeReport is the output of a purge on one host with -o json and -o yaml.
type PurgeReport struct {
	Config  string       `json:"config"`             // path of the zoo.cfg
	DataDir string       `json:"data_dir"`           // as in zoo.cfg
	LogDir  string       `json:"log_dir"`            // dataLogDir; data_dir when zoo.cfg has none
	Keep    int          `json:"keep"`               // valid snapshots to keep
	KeepFor string       `json:"keep_for,omitempty"` // history to keep in addition, such as 2d
	DryRun  bool         `json:"dry_run"`
	Removed []purgedFile `json:"removed"` // in the order of removal; with dry_run: to be removed
	Bytes   int64        `json:"bytes"`   // disk space that these took
	Kept    []purgedFile `json:"kept"`    // the snapshots to keep and the logs that go with them, oldest first
	Skipped []purgedFile `json:"skipped"` // old, but not removed; note has the reason
	Broken  []purgedFile `json:"broken"`  // snapshots that fail their checksum; they stay and do not count as kept
	Nothing string       `json:"nothing"` // why no snapshot and no log goes; "" when one does

	Replaced []purgedHistory `json:"replaced"` // the replaced data next to version-2, the oldest first

	UndoSince time.Time       `json:"undo_since,omitzero"` // from then on, the files that stay on this host have all history
	Stretches []reach.Stretch `json:"stretches,omitempty"` // the parts of the history in them, oldest first
}

// purgedHistory is replaced data, as zkctl server replaced lists them.
type purgedHistory struct {
	Name    string    `json:"name"`
	When    time.Time `json:"when"`
	Dirs    []string  `json:"dirs"`
	Bytes   int64     `json:"bytes"`   // disk space that only it takes
	Removed bool      `json:"removed"` // with dry_run: would go
	Note    string    `json:"note"`    // why it goes, or stays although it is over a limit
}

// purgedFile is a snapshot or a log.
type purgedFile struct {
	Path  string `json:"path"`
	Kind  string `json:"kind"`           // snapshot or log
	Zxid  string `json:"zxid"`           // the one in its name, in hexadecimal with 0x
	Bytes int64  `json:"bytes"`          // disk space it takes
	Note  string `json:"note,omitempty"` // why it was skipped, or the fault
}

func purgedFiles(files []purge.File) []purgedFile {
	out := make([]purgedFile, len(files))
	for i, f := range files {
		out[i] = purged(f, "")
	}
	return out
}

func purged(f purge.File, note string) purgedFile {
	return purgedFile{Path: f.Path, Kind: f.Kind.String(), Zxid: "0x" + strconv.FormatUint(f.Zxid, 16), Bytes: f.Disk, Note: note}
}

type purgeOptions struct {
	env             cmdutil.Environment
	config          string
	dataDir, logDir string         // "": as in zoo.cfg
	keep            int            // 0: as in the inventory, the schedule or zoo.cfg
	keepFor         *time.Duration // nil: as in the inventory, the environment or the schedule
	dryRun          bool
	inventories     cli.StringSlice
	acceptNew       bool
	revert          bool
	limits          purge.Limits         // for replaced data
	given           []string             // the given flags for replaced data, to pass on to the hosts
	run             install.HistoryEntry // with -i: describes this run in the records of the hosts
	output          ui.Output
}

// PurgeCommand returns zkctl purge.
func PurgeCommand(env cmdutil.Environment) *cli.Command {
	o := &purgeOptions{env: env, limits: purge.DefaultLimits()}
	path, named := env.ZooCfg()
	if !named {
		path = "" // a purge needs an explicit zoo.cfg
	}
	return &cli.Command{
		Name: "purge", Usage: "delete old snapshots and transaction logs",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "config", Aliases: []string{"c"}, Usage: "`FILE` zoo.cfg of the server", Destination: &o.config, Value: path, DefaultText: "$ZOOCFGDIR/$ZOOCFG"},
			target.InventoryFlag(&o.inventories),
			&cli.IntFlag{Name: "keep", Usage: fmt.Sprintf("`N` snapshots to keep, at least %d", purge.MinKeep), Destination: &o.keep, Action: checkKeep},
			&cli.DurationFlag{Name: "keep-for", Usage: "`TIME` also keep this much history; 0 for none", DefaultText: "keepFor of the inventory", Action: o.setKeepFor},
			&cli.DurationFlag{Name: "replaced-age", Usage: "`TIME` keep replaced data this long", Value: o.limits.Age, Destination: &o.limits.Age, Action: checkAge},
			cmdutil.SizeFlag("replaced-size", "size limit for replaced data", 1, &o.limits.Bytes),
			&cli.StringFlag{Name: "data-dir", Usage: "`DIR` with --config: use it as dataDir", Destination: &o.dataDir, TakesFile: true},
			&cli.StringFlag{Name: "data-log-dir", Usage: "`DIR` with --config: use it as dataLogDir", Destination: &o.logDir, TakesFile: true},
			&cli.BoolFlag{Name: "dry-run", Aliases: []string{"n"}, Usage: "show what would be deleted, and delete nothing", Destination: &o.dryRun},
			hostrun.UnaskedFlag(),
			&cli.BoolFlag{Name: "accept-new-host-keys", Usage: "with -i: record unknown SSH host keys", Destination: &o.acceptNew},
			&cli.BoolFlag{Name: "revert", Usage: "with -i: go on although the inventory is outdated", Destination: &o.revert},
			o.output.Flag(),
		},
		Action: func(c *cli.Context) error {
			hosts := o.inventories.Value() != nil
			// The zkctl on a host may be older, and know fewer units.
			if c.IsSet("replaced-age") {
				o.given = append(o.given, "--replaced-age", o.limits.Age.String())
			}
			if c.IsSet("replaced-size") {
				o.given = append(o.given, "--replaced-size", strconv.FormatInt(o.limits.Bytes, 10))
			}
			switch {
			case c.Args().Present():
				return cmdutil.Usagef("purge takes no arguments; name the zoo.cfg with --config %s", shellquote.Word(c.Args().First()))
			case hosts && c.IsSet("config"):
				return cmdutil.Usagef("--config and -i exclude each other")
			case o.dataDir+o.logDir != "" && (o.dataDir == "" || o.logDir == "" || !c.IsSet("config")):
				return cmdutil.Usagef("--data-dir and --data-log-dir need each other, and --config")
			case hosts, o.config == "" && len(cmdutil.InventoryPaths(o.env, nil)) > 0:
				return o.onHosts(c.Context)
			case o.config == "":
				return cmdutil.Usagef("which servers? name the zoo.cfg of one on this host with --config, or all hosts with -i hosts.yaml")
			}
			return o.here(c.Context)
		},
	}
}

func checkKeep(_ *cli.Context, n int) error {
	if n < purge.MinKeep {
		return cmdutil.Usagef("--keep %d: at least %d snapshots are kept, so that a damaged one is no loss", n, purge.MinKeep)
	}
	return nil
}

func (o *purgeOptions) setKeepFor(_ *cli.Context, d time.Duration) error {
	if o.keepFor = &d; d < 0 {
		return cmdutil.Usagef("--keep-for %v: must not be negative", d)
	}
	return nil
}

// history returns how much history a purge on this machine keeps. scheduled is that of the host's own purge.
func (o *purgeOptions) history(scheduled time.Duration) (time.Duration, error) {
	if o.keepFor != nil {
		return *o.keepFor, nil
	}
	text := o.env.Getenv(templates.KeepForVariable)
	if text == "" {
		return scheduled, nil
	}
	d, err := humanize.ParseDuration(text)
	if err != nil || d < 0 {
		return 0, cmdutil.Usagef("$%s is %q; want a time such as 48h or 7d", templates.KeepForVariable, text)
	}
	return d, nil
}

func checkAge(_ *cli.Context, d time.Duration) error {
	if d < 0 {
		return cmdutil.Usagef("--replaced-age %v: must not be negative", d)
	}
	return nil
}

// here purges the directories of one zoo.cfg on this machine.
func (o *purgeOptions) here(ctx context.Context) error {
	if err := cmdutil.NeedsLinux("zkctl purge --config", "purge the hosts of an inventory with -i"); err != nil { // only Linux tells which files are open
		return err
	}
	if err := input.NeedFile(o.config, "the settings of the purge are found by the name of zoo.cfg"); err != nil {
		return err
	}
	path, err := filepath.Abs(o.config)
	if err != nil {
		return err
	}
	cfg, _, err := config.Load(path)
	if err != nil && (o.keep == 0 || !purgeable(cfg, err)) {
		return &problem.Problem{Op: "purge", Err: err, Do: "fix " + path + "; nothing was removed"}
	}
	job := purge.Job{DataDir: cmp.Or(o.dataDir, cfg.DataDir), LogDir: cmp.Or(o.logDir, cfg.DataLogDir), Check: storage.VerifySnapshot, NoWait: true}
	scheduled := datadir.NewPurgeSchedule(path).OfData(ctx, job.DataDir)
	job.Keep, job.Replaced = cmp.Or(o.keep, max(scheduled.Keep, cfg.PurgeRetainCount, purge.MinKeep)), &o.limits
	if job.KeepFor, err = o.history(scheduled.KeepFor); err != nil {
		return err
	}
	if trial.Asked(o.env.Getenv(trial.Variable)) {
		return o.try(job)
	}
	report := PurgeReport{Config: path, DataDir: job.DataDir, LogDir: cmp.Or(job.LogDir, job.DataDir), Keep: job.Keep, DryRun: o.dryRun}
	report.KeepFor = inventory.Age(job.KeepFor).String()
	failed := report.runBesideBackup(ctx, job)
	if what := report.change(); what != "" {
		hostrun.RecordHere(ctx, o.env, path, what, failed)
	}
	if !o.dryRun {
		histories, more := report.freed()
		if err := events.Append(job.DataDir, events.OfPurge(len(report.Removed)+histories, report.Bytes+more, failed)); err != nil {
			fmt.Fprintf(o.env.Stderr, "zkctl: warning: this purge could not be recorded: %v\n", err)
		}
	}
	if failed != nil && report.Kept == nil { // it did not come to a plan
		if errors.Is(failed, purge.ErrLocked) {
			return &problem.Problem{Op: "purge", Err: failed, Do: "wait for the other purge to end; it does the same work"}
		}
		return failed
	}
	return errors.Join(o.output.Print(o.env.Stdout, report, func(w io.Writer) error { return report.write(w, ui.ScreenOf(o.env)) }), failed)
}

// try checks that a purge could run. It deletes and records nothing.
func (o *purgeOptions) try(job purge.Job) error {
	if err := cmp.Or(trial.Data(true, job.DataDir, cmp.Or(job.LogDir, job.DataDir)), trial.Writable(job.DataDir), datadir.TryLock(job.DataDir)); err != nil {
		return &problem.Problem{Op: "purge", Err: err, Do: "let the server's account read and write the data directories"}
	}
	_, err := fmt.Fprintln(o.env.Stdout, "trial: the purge can run; nothing was removed")
	return err
}

// purgeable reports whether a configuration names its data directories in spite of its faults. Apache ZooKeeper accepts
// settings that zkctl's server refuses.
func purgeable(cfg *config.Config, err error) bool {
	var faults config.Faults
	return errors.As(err, &faults) && cfg != nil && cfg.DataDir != "" && !slices.ContainsFunc(faults, func(f config.Fault) bool {
		return f.Key == "" || f.Key == "dataDir" || f.Key == "dataLogDir"
	})
}

// runBesideBackup is run, but it waits if the scheduled backup has the lock. Both jobs start at midnight by default.
func (r *PurgeReport) runBesideBackup(ctx context.Context, job purge.Job) error {
	err := r.run(ctx, job)
	if b := backupjob.ReadState(filepath.Join(filepath.Dir(r.Config), backupjob.FileName)); errors.Is(err, purge.ErrLocked) && b != nil && b.Busy {
		job.NoWait = false
		return r.run(ctx, job)
	}
	return err
}

// run purges, or with DryRun only plans, and fills in the report.
func (r *PurgeReport) run(ctx context.Context, job purge.Job) error {
	var plan purge.Plan
	var result purge.Result
	var err error
	if r.DryRun {
		plan, err = job.Plan()
		result.Removed, result.Replaced = plan.Remove, plan.Replaced
	} else {
		plan, result, err = job.Run(ctx)
	}
	if err != nil && plan.Keep == nil {
		return err
	}
	r.Removed, r.Bytes, r.Kept, r.Nothing = purgedFiles(result.Removed), result.Bytes(), purgedFiles(plan.Keep), plan.Nothing
	r.Skipped, r.Broken = []purgedFile{}, []purgedFile{}
	for _, s := range result.Skipped {
		r.Skipped = append(r.Skipped, purged(s.File, s.Reason))
	}
	for _, b := range plan.Broken {
		r.Broken = append(r.Broken, purged(b.File, b.Err.Error()))
	}
	if len(plan.Keep) > 0 && plan.Keep[0].Kind == purge.Snapshot {
		files := storage.Surveyor{FS: disk.OS{}, DataDir: job.DataDir, LogDir: job.LogDir}
		r.Stretches = files.Stretches(int64(plan.Keep[0].Zxid))
		r.UndoSince = reach.Start(r.Stretches)
	}
	r.replaced(plan, result)
	return err
}

// replaced fills in the replaced data.
func (r *PurgeReport) replaced(plan purge.Plan, result purge.Result) {
	r.Replaced = []purgedHistory{}
	for _, list := range [][]purge.Replaced{plan.Replaced, plan.Aside} {
		for _, a := range list {
			gone := slices.ContainsFunc(result.Replaced, func(b purge.Replaced) bool { return a.Name == b.Name })
			r.Replaced = append(r.Replaced, purgedHistory{Name: a.Name, When: a.When, Dirs: a.Dirs, Bytes: a.Disk, Removed: gone, Note: a.Reason})
		}
	}
	slices.SortStableFunc(r.Replaced, func(a, b purgedHistory) int { return a.When.Compare(b.When) })
}

// freed returns the number and the size of the replaced histories that were removed.
func (r *PurgeReport) freed() (histories int, bytes int64) {
	for _, a := range r.Replaced {
		if a.Removed {
			histories++
			bytes += a.Bytes
		}
	}
	return histories, bytes
}

// change describes the purge for changes.log; "" if nothing was deleted.
func (r *PurgeReport) change() string {
	histories, freed := r.freed()
	if r.DryRun || len(r.Removed)+histories == 0 {
		return ""
	}
	var what []string
	if len(r.Removed) > 0 {
		what = append(what, humanize.Count(len(r.Removed), "file"))
	}
	if histories > 0 {
		what = append(what, "replaced data")
	}
	return fmt.Sprintf("purge %s (%s)", strings.Join(what, " and "), humanize.Size(r.Bytes+freed))
}

// write prints the removed and the skipped files.
func (r *PurgeReport) write(w io.Writer, to ui.Screen) error {
	for _, b := range r.Broken {
		fmt.Fprintf(w, "broken: %s does not count as a snapshot: %s\n", b.Path, b.Note)
	}
	for _, s := range r.Skipped {
		fmt.Fprintf(w, "stays: %s: %s\n", s.Path, s.Note)
	}
	for _, a := range r.Replaced {
		verb := "removed"
		switch {
		case a.Removed && r.DryRun:
			verb = "would remove"
		case !a.Removed && a.Note == "":
			continue
		case !a.Removed:
			verb = "stays"
		}
		fmt.Fprintf(w, "%s: replaced history %s (%s): %s\n", verb, strings.Join(a.Dirs, " and "), humanize.Size(a.Bytes), a.Note)
	}
	if len(r.Removed) > 0 {
		t := &ui.Table{Columns: []ui.Column{{Title: "KIND"}, {Title: "ZXID"}, {Title: "SIZE", Right: true}, {Title: "FILE"}}}
		for _, f := range r.Removed {
			t.Add(ui.ToneNone, f.Kind, f.Zxid, humanize.Size(f.Bytes), f.Path)
		}
		if _, err := t.Write(w, to); err != nil {
			return err
		}
	}
	if r.DryRun {
		health.WriteUndoReach(w, "after this purge, ", r.UndoSince)
	}
	_, err := fmt.Fprintln(w, r.summary())
	return err
}

// summary returns the last line of the output.
func (r *PurgeReport) summary() string {
	switch {
	case r.Nothing != "":
		return "nothing to purge: " + r.Nothing
	case r.DryRun:
		return fmt.Sprintf("%s would be removed, which frees %s (%d bytes); --dry-run, so nothing was removed", humanize.Count(len(r.Removed), "file"), humanize.Size(r.Bytes), r.Bytes)
	case len(r.Skipped) > 0:
		return fmt.Sprintf("removed %s, which frees %s (%d bytes); skipped %s", humanize.Count(len(r.Removed), "file"), humanize.Size(r.Bytes), r.Bytes, humanize.Count(len(r.Skipped), "file"))
	}
	return fmt.Sprintf("removed %s, which frees %s (%d bytes)", humanize.Count(len(r.Removed), "file"), humanize.Size(r.Bytes), r.Bytes)
}
