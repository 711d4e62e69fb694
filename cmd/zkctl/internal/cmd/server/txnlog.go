package server

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/internal/jsontext"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/events"
	"github.com/zkctl/zkctl/pkg/server/inspect"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

const fileArgs = "FILE... | DATADIR [DATALOGDIR]"

// txnlogOptions are the flags of the commands under `zkctl txnlog`.
type txnlogOptions struct {
	env                              cmdutil.Environment
	from, to, session, after, before string
	types, paths, snapshots          cli.StringSlice
	data, yes, dryRun, noDigests     bool
	depth, top                       int
	output                           ui.Output
}

// TxnlogCommand returns zkctl txnlog.
func TxnlogCommand(env cmdutil.Environment) *cli.Command {
	return &cli.Command{
		Name: "txnlog", Usage: "read, check and cut transaction logs, also of Apache ZooKeeper",
		Subcommands: []*cli.Command{txnlogDump(env), txnlogVerify(env), txnlogStats(env), txnlogCut(env)},
	}
}

func (o *txnlogOptions) filterFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "from", Usage: "`ZXID` first transaction (0x100000002 or decimal)", Destination: &o.from},
		&cli.StringFlag{Name: "to", Usage: "`ZXID` last transaction", Destination: &o.to},
		&cli.StringFlag{Name: "after", Usage: "`TIME` from this time on: 2d, 2026-01-31T12:00:00Z", Destination: &o.after},
		&cli.StringFlag{Name: "before", Usage: "`TIME` before this time", Destination: &o.before},
		&cli.StringFlag{Name: "session", Usage: "`ID` of this session (0x...)", Destination: &o.session},
		&cli.StringSliceFlag{Name: "path", Usage: "`ZNODE` at or below this path, * for a name; repeatable", Destination: &o.paths},
		&cli.StringSliceFlag{Name: "type", Usage: "`TYPE` create, setData, error, ...; repeatable", Destination: &o.types},
	}
}

func (o *txnlogOptions) filter() (f inspect.Filter, err error) {
	number := func(name, text string) (z inspect.Zxid) {
		if text != "" && err == nil {
			if z, err = inspect.ParseZxid(text); err != nil {
				err = cmdutil.Usagef("--%s: %w", name, err)
			}
		}
		return z
	}
	moment := func(name, text string) (t time.Time) {
		if text != "" && err == nil {
			if t, err = events.ParseSince(text, time.Now().UTC()); err != nil {
				err = cmdutil.Usagef("--%s %q: a time like 2026-01-31T12:00:00Z, or a duration before now like 2d", name, text)
			}
		}
		return t
	}
	f.From, f.To = number("from", o.from), number("to", o.to)
	f.After, f.Before = moment("after", o.after), moment("before", o.before)
	if session := number("session", o.session); o.session != "" {
		f.Session = &session
	}
	f.Types, f.Paths = o.types.Value(), o.paths.Value()
	if bad := f.Check(); bad != nil && err == nil {
		err = cmdutil.Usagef("--path: %w", bad)
	}
	for _, name := range f.Types {
		if err == nil && !slices.ContainsFunc(txnTypes(), func(known string) bool { return strings.EqualFold(name, known) }) {
			err = cmdutil.Usagef("--type %q: one of %s", name, strings.Join(txnTypes(), ", "))
		}
	}
	return f, err
}

// txnTypes are the types of the transactions in a log.
func txnTypes() []string {
	return []string{"create", "create2", "createContainer", "createTTL", "delete", "deleteContainer", "setData", "setACL",
		"check", "multi", "reconfig", "error", "createSession", "closeSession"}
}

// findFiles resolves the arguments of a command.
func findFiles(c *cli.Context, env cmdutil.Environment, kind storage.Kind) (inspect.Files, error) {
	if !c.Args().Present() {
		return inspect.Files{}, cmdutil.Usagef("%s: name files, or a data directory", cmdutil.CommandPath(c))
	}
	if err := readable(c.Args().Slice()); err != nil {
		return inspect.Files{}, &problem.Problem{Op: commandName(c), Err: err, Do: "save it as a file first; it is read in more than one place"}
	}
	files, err := inspect.Find(kind, withDataDir(env, c.Args().Slice())...)
	if err != nil {
		return files, notFound(c, err, "name files, or the dataDir (and dataLogDir) of a zoo.cfg")
	}
	return files, nil
}

// withDataDir puts the data directory before a log directory that is named alone, if a zoo.cfg on this host has both.
func withDataDir(env cmdutil.Environment, args []string) []string {
	if len(args) != 1 || !lacksDataDir(args) {
		return args
	}
	if dir := env.DataDirOf(args[0]); dir != "" && !lacksDataDir([]string{dir}) {
		return []string{dir, args[0]}
	}
	return args
}

// lacksDataDir reports whether none of some directories is known to be a data directory, or one cannot be read.
func lacksDataDir(dirs []string) bool {
	files, _ := inspect.Find(storage.KindOther, dirs...) // the command reports that
	return !files.DataDir
}

// errNoDataDir replaces an error that logs without their snapshots may cause. Its advice would be for damaged data.
func errNoDataDir(c *cli.Context) error {
	return cmdutil.Usagef("%s: there are logs but no snapshot in %s, and the logs alone do not lead there; %s",
		commandName(c), strings.Join(c.Args().Slice(), " and "), inspect.AdviceDataDir)
}

// readable returns an error for arguments that are neither a file nor a directory, such as a pipe.
func readable(args []string) error {
	for _, arg := range args {
		st, err := os.Stat(arg)
		switch {
		case err == nil && (input.IsPipe(arg) || !st.IsDir() && !st.Mode().IsRegular()):
			return fmt.Errorf("%s is not a file", arg)
		case err != nil && arg == "-":
			return errors.New("standard input is not read")
		}
	}
	return nil
}

// notFound adds a remedy to the error of an argument that cannot be read.
func notFound(c *cli.Context, err error, do string) error {
	if errors.Is(err, fs.ErrPermission) {
		do = target.AsRoot
	}
	return &problem.Problem{Op: commandName(c), Err: err, Do: do}
}

func commandName(c *cli.Context) string { return cmdutil.CommandPath(c)[len("zkctl "):] }

func txnlogDump(env cmdutil.Environment) *cli.Command {
	o := &txnlogOptions{env: env}
	return &cli.Command{
		Name: "dump", Usage: "print transactions, one per line", ArgsUsage: fileArgs,
		Flags: append(o.filterFlags(),
			&cli.BoolFlag{Name: "data", Usage: "include the data of znodes (in JSON as base64)", Destination: &o.data},
			o.output.Flag()),
		Action: func(c *cli.Context) error {
			f, err := o.filter()
			if err != nil {
				return err
			}
			files, err := findFiles(c, env, storage.KindLog)
			if err != nil {
				return err
			}
			return o.dump(c.Context, files, inspect.DumpOptions{Filter: f, Data: o.data})
		},
	}
}

func (o *txnlogOptions) dump(ctx context.Context, files inspect.Files, d inspect.DumpOptions) error {
	w := bufio.NewWriterSize(o.env.Stdout, 64<<10)
	enc := jsontext.Encoder(o.output.Stream(w))
	terminal := ui.ScreenOf(o.env).Terminal
	findings, err := inspect.Dump(ctx, files, d, func(e *inspect.Entry) error {
		if o.output.Structured() {
			return enc.Encode(e)
		}
		if terminal { // an id may have newlines
			for i, text := range e.ACL {
				e.ACL[i] = ui.PlainText(text)
			}
		}
		_, err := fmt.Fprintln(w, e)
		return err
	})
	if flushed := w.Flush(); err == nil {
		err = flushed
	}
	if err != nil {
		return err
	}
	return reportFindings(o.env.Stderr, findings)
}

// reportFindings prints the findings to stderr, one per line, and returns the exit status for
// the worst.
func reportFindings(stderr io.Writer, findings []inspect.Finding) error {
	for _, f := range findings {
		fmt.Fprintln(stderr, "zkctl:", f)
		if f.Grade != inspect.Torn && f.Do != "" {
			fmt.Fprintf(stderr, "  try: %s\n", f.Do)
		}
	}
	return verdict(inspect.Worst(findings))
}

func txnlogVerify(env cmdutil.Environment) *cli.Command {
	o := &txnlogOptions{env: env}
	return &cli.Command{
		Name: "verify", Usage: "check checksums, contents, order, gaps and digests", ArgsUsage: fileArgs,
		Flags: []cli.Flag{
			&cli.StringSliceFlag{Name: "snapshot", Usage: "`FILE` snapshot, or directory of some, to replay on; repeatable", Destination: &o.snapshots},
			&cli.BoolFlag{Name: "no-digests", Usage: "do not compare digests, which needs much memory", Destination: &o.noDigests},
			o.output.Flag(),
		},
		Action: func(c *cli.Context) error {
			files, err := findFiles(c, env, storage.KindLog)
			if err != nil {
				return err
			}
			opts := inspect.VerifyOptions{NoDigests: o.noDigests}
			if list := o.snapshots.Value(); len(list) > 0 {
				if err := readable(list); err != nil {
					return &problem.Problem{Op: "txnlog verify", Err: err, Do: "save it as a file snapshot.<zxid> first"}
				}
				more, err := inspect.Find(storage.KindSnapshot, list...)
				if err != nil {
					return &problem.Problem{Op: "txnlog verify", Err: err, Do: "name a snapshot with --snapshot, or a directory with some"}
				}
				opts.ReplayOn = more.Snapshots
				files.Snapshots, files.DataDir = slices.Concat(more.Snapshots, files.Snapshots), more.DataDir || files.DataDir
			}
			r, err := inspect.VerifyLogs(c.Context, files, opts)
			if err != nil {
				return err
			}
			if err := o.output.Print(env.Stdout, r, func(w io.Writer) error { return writeLogReport(w, r, ui.ScreenOf(env)) }); err != nil {
				return err
			}
			return verdict(r.Worst())
		},
	}
}

// verdict returns the exit status for a grade.
func verdict(g inspect.Grade) error {
	switch g {
	case inspect.Damage:
		return cmdutil.ExitError(cmdutil.ExitFailed)
	case inspect.Unknown:
		return cmdutil.ExitError(cmdutil.ExitUsage)
	case inspect.Torn:
		return cmdutil.ExitError(cmdutil.ExitDegraded)
	}
	return nil
}

func writeLogReport(w io.Writer, r *inspect.LogReport, to ui.Screen) error {
	t := &ui.Table{Columns: []ui.Column{{Title: "FIRST"}, {Title: "LAST"}, {Title: "TXNS", Right: true}, {Title: "DIGESTS", Right: true, Drop: 1}, {Title: "USED", Right: true}, {Title: "FILE"}}}
	var txns int64
	for _, f := range r.Files {
		t.Add(ui.ToneNone, f.First.String(), f.Last.String(), strconv.FormatInt(f.Records, 10), strconv.FormatInt(f.Digests, 10), humanize.Size(f.End), f.File)
		txns += f.Records
	}
	if _, err := t.Write(w, to); err != nil {
		return err
	}
	writeFindings(w, r.Findings, to)
	if r.Digests != nil {
		fmt.Fprintln(w, digestLine(r.Digests))
	}
	_, err := fmt.Fprintf(w, "%d transactions in %s: %s\n", txns, humanize.Count(len(r.Files), "file"), gradeText(r.Worst()))
	return err
}

// digestLine describes the comparison of digests, and why some were not compared.
func digestLine(d *inspect.DigestCheck) string {
	var b strings.Builder
	b.WriteString("digests: ")
	if d.Compared == 0 {
		b.WriteString("none compared")
	} else {
		fmt.Fprintf(&b, "%d compared, from %v to %v, replayed on %s: ", d.Compared, d.From, d.To, cmp.Or(d.Base, "an empty tree"))
		if d.Differ > 0 {
			fmt.Fprintf(&b, "%d differ", d.Differ)
		} else {
			b.WriteString("all agree")
		}
	}
	if rest := d.Unsettled + d.Skipped; rest > 0 {
		fmt.Fprintf(&b, "; %d not compared", rest)
	}
	if d.Why != "" {
		fmt.Fprintf(&b, " (%s)", d.Why)
	}
	return b.String()
}

func gradeText(g inspect.Grade) string {
	switch g {
	case inspect.Damage:
		return "damaged"
	case inspect.Unknown:
		return "cannot be judged without the data directory"
	case inspect.Torn:
		return "whole but for a torn end"
	}
	return "whole"
}

func writeFindings(w io.Writer, list []inspect.Finding, to ui.Screen) {
	for _, f := range list {
		tone := ui.ToneNone
		switch f.Grade {
		case inspect.Damage:
			tone = ui.ToneBad
		case inspect.Torn, inspect.Unknown:
			tone = ui.ToneWarn
		}
		fmt.Fprintln(w, to.Paint(tone, f.String()))
		if f.Do != "" {
			fmt.Fprintf(w, "  try: %s\n", f.Do)
		}
	}
}

func txnlogStats(env cmdutil.Environment) *cli.Command {
	o := &txnlogOptions{env: env}
	return &cli.Command{
		Name: "stats", Usage: "count transactions by type, path and session", ArgsUsage: fileArgs,
		Flags: append(o.filterFlags(),
			&cli.IntFlag{Name: "depth", Usage: "`N` count paths by their first N names, 0 for all", Value: 2, Destination: &o.depth},
			&cli.IntFlag{Name: "top", Usage: "`N` rows per table, 0 for all", Value: 10, Destination: &o.top},
			o.output.Flag()),
		Action: func(c *cli.Context) error {
			f, err := o.filter()
			if err != nil {
				return err
			}
			files, err := findFiles(c, env, storage.KindLog)
			if err != nil {
				return err
			}
			s, err := inspect.Stats(c.Context, files, f, o.depth, o.top)
			if err != nil {
				return err
			}
			if err := o.output.Print(env.Stdout, s, func(w io.Writer) error { return writeLogStats(w, s, ui.ScreenOf(env)) }); err != nil {
				return err
			}
			return reportFindings(env.Stderr, s.Findings)
		},
	}
}

func writeLogStats(w io.Writer, s *inspect.LogStats, to ui.Screen) error {
	if s.Txns == 0 {
		_, err := fmt.Fprintln(w, "no transactions")
		return err
	}
	const clock = "2006-01-02T15:04:05Z"
	fmt.Fprintf(w, "%d transactions, %s, %v to %v, %d failed requests\n", s.Txns, humanize.Size(s.Bytes), s.First, s.Last, s.Failed)
	fmt.Fprintf(w, "%s to %s: %.1f a second, at most %d (%s)\n", s.From.Format(clock), s.To.Format(clock), s.Rate, s.Peak, s.PeakAt.Format(clock))
	for _, part := range []struct {
		title string
		list  []inspect.Count
	}{{"TYPE", s.Types}, {"PATH", s.Paths}, {"SESSION", s.Clients}} {
		t := &ui.Table{Columns: []ui.Column{{Title: part.title}, {Title: "TXNS", Right: true}, {Title: "BYTES", Right: true}}}
		for _, n := range part.list {
			t.Add(ui.ToneNone, n.Name, strconv.FormatInt(n.Txns, 10), humanize.Size(n.Bytes))
		}
		fmt.Fprintln(w)
		if _, err := t.Write(w, to); err != nil {
			return err
		}
	}
	return nil
}

func txnlogCut(env cmdutil.Environment) *cli.Command {
	o := &txnlogOptions{env: env}
	return &cli.Command{
		Name: "cut", Usage: "remove the transactions after a zxid, on a stopped server", ArgsUsage: "DATADIR [DATALOGDIR]",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "zxid", Usage: "`ZXID` last transaction to keep (required)", Required: true, Destination: &o.to},
			&cli.BoolFlag{Name: "dry-run", Aliases: []string{"n"}, Usage: "show what would be removed, and change nothing", Destination: &o.dryRun},
			cmdutil.YesFlag("confirm the cut", &o.yes),
			o.output.Flag(),
		},
		Action: func(c *cli.Context) error { return o.cut(c) },
	}
}

func (o *txnlogOptions) cut(c *cli.Context) error {
	zxid, err := inspect.ParseZxid(o.to)
	switch {
	case err != nil:
		return cmdutil.Usagef("--zxid: %w", err)
	case c.NArg() < 1 || c.NArg() > 2:
		return cmdutil.Usagef("txnlog cut: name the data directory, and the log directory if it is another one")
	case !o.yes && !o.dryRun:
		return cmdutil.Usagef("txnlog cut loses transactions: look with --dry-run first, then confirm with --yes")
	}
	return o.cutAfter(c, zxid, withDataDir(o.env, c.Args().Slice()))
}

func (o *txnlogOptions) cutAfter(c *cli.Context, zxid inspect.Zxid, dirs []string) error {
	r, err := inspect.Cut(c.Context, inspect.CutOptions{Zxid: zxid, Dirs: dirs, DryRun: true})
	if refusal := needlessCut(c.Context, o.env, dirs[0]); refusal != nil && err == nil {
		return refusal
	}
	if err == nil && r.Lost > 0 && isWhole(c.Context, dirs) {
		fmt.Fprintf(o.env.Stderr, "warning: the log is whole, so the server needs no cut to start. The cut drops %s that may have been acknowledged\n",
			humanize.Count(r.Lost, "transaction"))
	}
	if err == nil && !o.dryRun {
		r, err = inspect.Cut(c.Context, inspect.CutOptions{Zxid: zxid, Dirs: dirs, Now: time.Now()})
	}
	for _, dir := range dirs { // even a dry run creates the lock files
		err = cmp.Or(err, keepOwner(dir))
	}
	if errors.Is(err, storage.ErrCorrupt) && lacksDataDir(dirs) {
		return errNoDataDir(c)
	}
	if r == nil {
		return &problem.Problem{Op: "txnlog cut", Err: err, Do: verifyCommand(c) + "; nothing was changed"}
	}
	if file := o.env.ZooCfgOf(dirs[0]); file != "" && !o.dryRun && r.Snapshots+r.Logs+len(r.Shortened) > 0 {
		hostrun.RecordHere(c.Context, o.env, file, fmt.Sprintf("cut %s after %v", humanize.Count(r.Lost, "transaction"), r.Zxid), err)
	}
	return errors.Join(o.output.Print(o.env.Stdout, r, func(w io.Writer) error { return writeCutReport(w, r) }), err)
}

// verifyCommand returns the command that checks the files which the arguments name.
func verifyCommand(c *cli.Context) string {
	return "zkctl txnlog verify " + strings.Join(lists.Map(c.Args().Slice(), shellquote.Path), " ")
}

// keepOwner is chownLikeDataDir for a path that names a data directory or its version-2. It leaves any other path alone.
func keepOwner(dir string) error {
	at, err := inspect.VersionDir(dir)
	if err != nil || filepath.Base(at) != storage.VersionDir {
		return err
	}
	return chownLikeDataDir([]string{filepath.Dir(at)})
}

// isWhole reports whether the logs in data directories have no damage. A torn end is none.
func isWhole(ctx context.Context, dirs []string) bool {
	files, err := inspect.Find(storage.KindLog, dirs...)
	if err != nil {
		return false
	}
	r, err := inspect.VerifyLogs(ctx, files, inspect.VerifyOptions{})
	return err == nil && r.Worst() != inspect.Damage
}

func writeCutReport(w io.Writer, r *inspect.CutReport) error {
	verb := "set aside"
	if r.DryRun {
		verb = "--dry-run, nothing was changed; would set aside"
	}
	fmt.Fprintf(w, "%s %s and %s after %v, with %s lost\n", verb, humanize.Count(r.Snapshots, "snapshot"), humanize.Count(r.Logs, "log"), r.Zxid, humanize.Count(r.Lost, "transaction"))
	if r.Shortened != "" {
		fmt.Fprintf(w, "shortened: %s\n", r.Shortened)
	}
	for _, path := range r.Aside {
		fmt.Fprintf(w, "kept: %s\n", path)
	}
	return nil
}
