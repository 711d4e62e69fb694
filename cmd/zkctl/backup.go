package main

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

	"github.com/zkctl/zkctl/pkg/backup"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// backupOptions are the flags of zkctl backup.
type backupOptions struct {
	hostOptions
	to    string
	keep  int
	quiet bool
}

// backupReport is the output of a backup with -o json and -o yaml.
type backupReport struct {
	hostReport
	File     string          `json:"file,omitempty"`
	Size     int64           `json:"size,omitempty"`
	Manifest backup.Manifest `json:"manifest"`
	Deleted  []string        `json:"deleted"` // older backups
}

// verifiedBackup is a backup in the output of backup verify.
type verifiedBackup struct {
	File     string           `json:"file"`
	Error    string           `json:"error,omitempty"`
	Manifest *backup.Manifest `json:"manifest,omitempty"`
}

func backupCommand(env environment) *cli.Command {
	o := &backupOptions{hostOptions: hostOptions{env: env, command: "backup"}}
	flags := slices.DeleteFunc(o.flags(), func(f cli.Flag) bool { return f.Names()[0] == "break-lock" }) // it takes no lock
	return &cli.Command{
		Name: "backup", Category: groupOnCall, Usage: "back up the data of the ensemble, or check backups",
		ArgsUsage: "[verify FILE... | list DIR]",
		Description: "Writes the data of the running ensemble to one file in DIR, which zkctl restore reads. It contains " +
			"every write that was acknowledged before the command started. The data comes from a follower if possible; " +
			"with --only, from the host named there. The servers may be those of Apache ZooKeeper.\n\n" +
			"--keep then deletes the oldest backups of the same ensemble in DIR.\n\n" +
			"verify loads backups and checks their checksums, every znode and the digest. list shows the backups in a directory.",
		Flags: append(flags,
			&cli.StringFlag{Name: "to", Usage: "`DIR` directory for the backup; it must exist", Destination: &o.to, TakesFile: true},
			&cli.IntFlag{Name: "keep", Usage: "`N` keep N backups of the ensemble in DIR", Destination: &o.keep, Action: func(_ *cli.Context, n int) error {
				if n < 1 {
					return usagef("--keep %d: at least 1", n)
				}
				return nil
			}},
			&cli.BoolFlag{Name: "quiet", Aliases: []string{"q"}, Usage: "print only errors, for cron", Destination: &o.quiet},
			&cli.StringFlag{Name: "binary", Usage: "`FILE` zkctl to use on the hosts (default this one)", Destination: &o.binary, TakesFile: true},
		),
		BashComplete: completeWords([]string{"verify\tcheck backups", "list\tshow the backups in a directory"}),
		Action:       func(c *cli.Context) error { return o.run(c) },
	}
}

func (o *backupOptions) run(c *cli.Context) error {
	words := c.Args().Slice()
	if len(words) == 0 {
		return o.create(c.Context)
	}
	if !slices.Contains([]string{"verify", "list"}, words[0]) {
		return usagef("backup: %q is neither verify nor list; the directory for a backup is named with --to", words[0])
	}
	for _, name := range c.LocalFlagNames() {
		if !slices.Contains([]string{"o", "output", "q", "quiet"}, name) {
			return usagef("backup %s takes no flag --%s", words[0], name)
		}
	}
	switch {
	case words[0] == "verify" && len(words) > 1:
		return o.verifyFiles(c.Context, words[1:])
	case words[0] == "list" && len(words) == 2:
		return o.list(words[1])
	}
	return usagef("backup %s: name %s", words[0], map[string]string{"verify": "backup files", "list": "one directory"}[words[0]])
}

func (o *backupOptions) create(ctx context.Context) error {
	if o.to == "" {
		return usagef("backup: name the directory for the backup with --to")
	}
	if info, err := os.Stat(o.to); err != nil || !info.IsDir() {
		return &problem.Problem{Op: "backup", Err: cmp.Or(err, fmt.Errorf("%s is not a directory", o.to)), Do: "create the directory, or check whether its disk is mounted"}
	}
	if o.binary == "" {
		exe, err := os.Executable()
		if err != nil {
			return &problem.Problem{Op: "find the running zkctl", Err: err, Do: "name it with --binary"}
		}
		o.binary = exe
	}
	if o.quiet {
		o.env.stdout, o.env.stderr = io.Discard, io.Discard // the caller of this function prints errors
	}
	o.skipAway = true
	report := &backupReport{Deleted: []string{}}
	return o.hostOptions.run(ctx, report, func(s *hostSession) error { return o.steps(ctx, s, report) })
}

func (o *backupOptions) steps(ctx context.Context, s *hostSession, report *backupReport) (err error) {
	work, err := os.MkdirTemp(o.to, ".zkctl-copy-")
	if err != nil {
		return &problem.Problem{Op: "backup", Err: err, Do: "choose a directory that you may write to"}
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	snap, err := s.Snapshot(ctx, work)
	if err != nil {
		return fmt.Errorf("no backup was made: %w", err)
	}
	report.EnsembleID = s.EnsembleID()
	m := backup.Manifest{Ensemble: report.Ensemble, EnsembleID: report.EnsembleID, Time: snap.Time, Server: snap.Server, Version: o.env.build.version}
	if report.File, report.Manifest, err = backup.Write(ctx, o.to, snap.File, m); err != nil {
		return fmt.Errorf("no backup was made: %w", err)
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
	if o.output != outputTable {
		return nil
	}
	s.console.say("")
	fmt.Fprintf(o.env.stdout, "%s: %d znodes at %v, %s, from %s\n", report.File, report.Manifest.Znodes, report.Manifest.Zxid, humanBytes(report.Size), report.Manifest.Server)
	for _, file := range report.Deleted {
		fmt.Fprintf(o.env.stdout, "deleted %s\n", file)
	}
	if n := unidentified(o.to, report.Ensemble); o.keep > 0 && n > 0 {
		fmt.Fprintf(o.env.stdout, "kept %s of an earlier zkctl, which may be of another ensemble named %s; delete them by hand\n", counted(n, "backup"), report.Ensemble)
	}
	return nil
}

// unidentified returns the number of backups in a directory that have the name of an ensemble, but no id.
func unidentified(dir, ensemble string) int {
	list, _ := backup.List(dir) // Prune has reported an error
	return len(slices.DeleteFunc(list, func(e backup.Entry) bool { return e.Ensemble != ensemble || e.EnsembleID != "" }))
}

func (o *backupOptions) verifyFiles(ctx context.Context, files []string) error {
	out, errs := make([]verifiedBackup, len(files)), make([]error, len(files))
	for i, file := range files {
		m, err := backup.Verify(ctx, file)
		out[i] = verifiedBackup{File: file, Manifest: &m}
		if err != nil {
			out[i] = verifiedBackup{File: file, Error: err.Error()}
			errs[i] = backupError(err)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	if !o.quiet {
		err := o.output.print(o.env.stdout, out, func(w io.Writer) error {
			for _, v := range out {
				if v.Manifest != nil {
					fmt.Fprintf(w, "%s: valid; %d znodes at %v, %s without compression\n", v.File, v.Manifest.Znodes, v.Manifest.Zxid, humanBytes(v.Manifest.Bytes()))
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

// backupError adds advice to the error of a backup that cannot be read.
func backupError(err error) error {
	do := ""
	switch {
	case errors.Is(err, backup.ErrDamaged):
		do = "use another backup; zkctl backup list DIR shows what there is"
	case errors.Is(err, os.ErrNotExist), errors.Is(err, os.ErrPermission):
	default:
		do = "a backup is unpacked in the directory for temporary files, which $TMPDIR names"
	}
	return &problem.Problem{Op: "read the backup", Err: err, Do: do}
}

func (o *backupOptions) list(dir string) error {
	list, err := backup.List(dir)
	if err != nil {
		return &problem.Problem{Op: "backup list", Err: err}
	}
	return o.output.print(o.env.stdout, list, func(w io.Writer) error {
		if len(list) == 0 {
			_, err := fmt.Fprintf(w, "no backup in %s\n", dir)
			return err
		}
		t := &table{columns: []column{{title: "TIME"}, {title: "ENSEMBLE"}, {title: "ZXID"}, {title: "ZNODES", right: true}, {title: "SIZE", right: true}, {title: "FILE"}}}
		for _, e := range list {
			if e.Error != "" {
				t.add(toneBad, "damaged", "", "", "", humanBytes(e.Size), filepath.Base(e.File))
				continue
			}
			t.add(toneNone, e.Time.Local().Format("2006-01-02 15:04:05"), e.Ensemble, e.Zxid.String(), strconv.Itoa(e.Znodes), humanBytes(e.Size), strings.TrimPrefix(e.File, dir+"/"))
		}
		_, err := t.write(w, o.env.screen())
		return err
	})
}
