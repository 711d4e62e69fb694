package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/datadir"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/pkg/backup"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// backupOptions are the flags of zkctl backup.
type backupOptions struct {
	hostrun.Options
	to    string
	keep  int
	quiet bool
}

// BackupReport is the output of a backup with -o json and -o yaml.
type BackupReport struct {
	hostrun.Report
	File     string          `json:"file,omitempty"`
	Size     int64           `json:"size,omitempty"`
	Manifest backup.Manifest `json:"manifest"`
	Deleted  []string        `json:"deleted"` // older backups
}

// VerifiedBackup is a backup in the output of backup verify.
type VerifiedBackup struct {
	File     string           `json:"file"`
	Error    string           `json:"error,omitempty"`
	Manifest *backup.Manifest `json:"manifest,omitempty"`
}

// BackupCommand returns zkctl backup.
func BackupCommand(env cmdutil.Environment) *cli.Command {
	o := &backupOptions{Options: hostrun.Options{Env: env, Command: "backup", Routine: true}}
	flags := o.FlagsWithout("break-lock") // it takes no lock
	return &cli.Command{
		Name: "backup", Usage: "back up the data of the ensemble, or check backups",
		ArgsUsage: "[verify FILE... | list [DIR]]",
		Flags: append(cmdutil.WithoutDefaultInventory(flags),
			&cli.StringFlag{Name: "to", Usage: "`DIR` existing directory for the backup, or - for a pipe", Destination: &o.to, TakesFile: true},
			&cli.IntFlag{Name: "keep", Usage: "`N` keep N backups of the ensemble in DIR", Destination: &o.keep, Action: cmdutil.InRange("keep", 1, 0)},
			&cli.BoolFlag{Name: "quiet", Aliases: []string{"q"}, Usage: "print only errors, for cron", Destination: &o.quiet},
			o.BinaryFlag("to use on the hosts"),
		),
		Action: func(c *cli.Context) error { return o.run(c) },
	}
}

func (o *backupOptions) run(c *cli.Context) error {
	words := c.Args().Slice()
	if len(words) == 0 {
		return o.create(c.Context)
	}
	if words[0] != "verify" && !cmdutil.IsList(words[0]) {
		return cmdutil.Usagef("backup: %q is neither verify nor list; the directory for a backup is named with --to", words[0])
	}
	flags := []string{"o", "output", "q", "quiet"}
	if len(words) == 1 || words[0] == "verify" && slices.ContainsFunc(words, hostrun.IsOnHost) {
		flags = append(flags, "i", "inventory", "accept-new-host-keys", "same-password")
	}
	for _, name := range c.LocalFlagNames() {
		if !slices.Contains(flags, name) {
			return cmdutil.Usagef("backup %s takes no flag --%s", words[0], name)
		}
	}
	switch {
	case words[0] == "verify" && len(words) > 1:
		return o.verifyFiles(c.Context, words[1:])
	case words[0] == "verify":
		return cmdutil.Usagef("backup verify: name backup files")
	case len(words) == 2:
		list, err := backup.List(words[1])
		if err != nil && hostrun.IsOnHost(words[1]) {
			return &problem.Problem{Op: "backup list", Err: err, Do: "list the backups on the hosts with zkctl backup list -i FILE"}
		}
		if err != nil {
			return &problem.Problem{Op: "backup list", Err: err}
		}
		return o.list(list, words[1])
	case len(words) == 1 && len(cmdutil.InventoryPaths(o.Env, o.Inventories.Value())) > 0:
		list, err := o.ListBackups(c.Context)
		if err != nil && len(list) == 0 {
			return err
		}
		return errors.Join(o.list(list, "backup.dir of the hosts"), err)
	}
	return cmdutil.Usagef("backup %s: name one directory, or an inventory with -i", words[0])
}

func (o *backupOptions) create(ctx context.Context) error {
	if o.to == "" {
		return cmdutil.Usagef("backup: name the directory for the backup with --to")
	}
	steps := o.steps
	if o.to == pipe {
		if err := o.checkPipe(); err != nil {
			return err
		}
		steps = o.streamTo(o.Env.Stdout)
		o.Env.Stdout = o.Env.Stderr
	} else if info, err := os.Stat(o.to); err != nil || !info.IsDir() {
		return &problem.Problem{Op: "backup", Err: cmp.Or(err, fmt.Errorf("%s is not a directory", o.to)), Do: "create the directory, or check whether its disk is mounted"}
	}
	if o.quiet {
		o.Env.Stdout, o.Env.Stderr = io.Discard, io.Discard // the caller of this function prints errors
	}
	o.SkipAway = true
	report := &BackupReport{Deleted: []string{}}
	return o.Options.Run(ctx, report, func(s *hostrun.Session) error { return steps(ctx, s, report) })
}

func (o *backupOptions) steps(ctx context.Context, s *hostrun.Session, report *BackupReport) (err error) {
	report.File, report.Manifest, err = s.WriteBackup(ctx, o.to)
	if report.EnsembleID = s.EnsembleID(); err != nil {
		return err
	}
	info, err := os.Stat(report.File)
	if err != nil {
		return err
	}
	report.Size = info.Size()
	if o.keep > 0 {
		deleted, err := backup.Prune(o.to, report.File, o.keep)
		report.Deleted = append(report.Deleted, deleted...)
		if err != nil {
			return &problem.Problem{Op: "delete old backups", Err: fmt.Errorf("%w; the new backup %s is complete", err, report.File), Do: "check the rights of " + o.to}
		}
	}
	if o.Output != ui.OutputTable {
		return nil
	}
	s.Console.Say("")
	fmt.Fprintf(o.Env.Stdout, "%s: %d znodes at %v, %s, from %s\n", report.File, report.Manifest.Znodes, report.Manifest.Zxid, humanize.Size(report.Size), report.Manifest.Server)
	for _, file := range report.Deleted {
		fmt.Fprintf(o.Env.Stdout, "deleted %s\n", file)
	}
	if n := unidentified(o.to, report.Ensemble); o.keep > 0 && n > 0 {
		fmt.Fprintf(o.Env.Stdout, "kept %s of an earlier zkctl, which may be of another ensemble named %s; delete them by hand\n", humanize.Count(n, "backup"), report.Ensemble)
	}
	return nil
}

// unidentified returns the number of backups in a directory that have the name of an ensemble, but no id.
func unidentified(dir, ensemble string) int {
	list, _ := backup.List(dir) // Prune has reported an error
	return len(slices.DeleteFunc(list, func(e backup.Entry) bool { return e.Ensemble != ensemble || e.EnsembleID != "" }))
}

func (o *backupOptions) verifyFiles(ctx context.Context, files []string) error {
	target.YieldMemory() // a server may run beside it
	out, errs := make([]VerifiedBackup, len(files)), make([]error, len(files))
	for i, file := range files {
		local, remove, err := o.FetchBackup(ctx, file)
		if err != nil {
			out[i], errs[i] = VerifiedBackup{File: file, Error: err.Error()}, err
			continue
		}
		m, err := backup.Verify(ctx, local)
		remove()
		out[i] = VerifiedBackup{File: file, Manifest: &m}
		if err != nil {
			out[i] = VerifiedBackup{File: file, Error: err.Error()}
			errs[i] = datadir.BackupError(file, err)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	if !o.quiet {
		err := o.Output.Print(o.Env.Stdout, out, func(w io.Writer) error {
			for _, v := range out {
				if v.Manifest != nil {
					fmt.Fprintf(w, "%s: valid; %d znodes at %v, %s without compression\n", v.File, v.Manifest.Znodes, v.Manifest.Zxid, humanize.Size(v.Manifest.Bytes()))
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return errors.Join(errs...)
}

func (o *backupOptions) list(list []backup.Entry, dir string) error {
	return o.Output.Print(o.Env.Stdout, list, func(w io.Writer) error {
		if len(list) == 0 {
			_, err := fmt.Fprintf(w, "no backup in %s\n", dir)
			return err
		}
		t := &ui.Table{Columns: []ui.Column{{Title: "TIME"}, {Title: "ENSEMBLE"}, {Title: "ZXID"}, {Title: "ZNODES", Right: true}, {Title: "SIZE", Right: true}, {Title: "FILE"}}}
		for _, e := range list {
			if e.Error != "" {
				t.Add(ui.ToneBad, "damaged", "", "", "", humanize.Size(e.Size), strings.TrimPrefix(e.File, filepath.Clean(dir)+"/"))
				continue
			}
			t.Add(ui.ToneNone, humanize.Time(e.Time.Local()), e.Ensemble, e.Zxid.String(), strconv.Itoa(e.Znodes), humanize.Size(e.Size), strings.TrimPrefix(e.File, dir+"/"))
		}
		_, err := t.Write(w, ui.ScreenOf(o.Env))
		return err
	})
}
