package server

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/datadir"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/jsontext"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/inspect"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

// snapshotOptions are the flags of the commands under `zkctl snapshot`.
type snapshotOptions struct {
	env              cmdutil.Environment
	paths            cli.StringSlice
	data             bool
	depth, top       int
	zxid, dir, codec string
	before           string
	fromMemory       string
	output           ui.Output
}

// SnapshotCommand returns zkctl snapshot.
func SnapshotCommand(env cmdutil.Environment) *cli.Command {
	return &cli.Command{
		Name: "snapshot", Usage: "read, check, compare and make snapshots, also of Apache ZooKeeper",
		Subcommands: []*cli.Command{snapshotDump(env), snapshotVerify(env), snapshotDiff(env), snapshotStats(env), snapshotCreate(env)},
	}
}

func (o *snapshotOptions) pathFlag() cli.Flag {
	return &cli.StringSliceFlag{Name: "path", Usage: "`ZNODE` at or below this path, * for a name; repeatable", Destination: &o.paths}
}

func (o *snapshotOptions) filter() (inspect.Filter, error) {
	f := inspect.Filter{Paths: o.paths.Value()}
	if err := f.Check(); err != nil {
		return f, cmdutil.Usagef("--path: %w", err)
	}
	return f, nil
}

// newest returns the snapshot that an argument names, for a directory the newest.
func newest(c *cli.Context, arg string) (string, error) {
	if err := readable([]string{arg}); err != nil {
		return "", &problem.Problem{Op: commandName(c), Err: err, Do: "save it as a file snapshot.<zxid> first"}
	}
	files, err := inspect.Find(storage.KindSnapshot, arg)
	if err != nil {
		return "", notFound(c, err, "name a snapshot, or the dataDir of a zoo.cfg")
	}
	if name := filepath.Base(arg); len(files.Snapshots) == 1 && files.Snapshots[0] == arg {
		switch kind, _ := storage.ParseName(name); kind {
		case storage.KindSnapshot:
		case storage.KindLog:
			return "", &problem.Problem{Op: commandName(c), Err: fmt.Errorf("%s is named as a transaction log", arg), Do: "zkctl txnlog dump " + shellquote.Path(arg)}
		default:
			return "", &problem.Problem{
				Op: commandName(c), Err: fmt.Errorf("%s is not named snapshot.<zxid>, so its zxid is not known", arg),
				Do: "name it, or a link to it, snapshot. and the zxid in hexadecimal (the header last_zxid of /commands/snapshot), with .gz or .snappy if it is compressed",
			}
		}
	}
	return files.Snapshots[len(files.Snapshots)-1], nil
}

// one is the only argument's snapshot.
func one(c *cli.Context) (string, error) {
	if c.NArg() != 1 {
		return "", cmdutil.Usagef("%s: name one snapshot, or a data directory for its newest", cmdutil.CommandPath(c))
	}
	return newest(c, c.Args().First())
}

// unreadable adds a remedy to the error of a damaged snapshot.
func unreadable(c *cli.Context, err error) error {
	if !errors.Is(err, storage.ErrCorrupt) {
		return err
	}
	return &problem.Problem{Op: commandName(c), Err: err, Do: "name an older snapshot; zkctl snapshot verify on the data directory shows which are valid"}
}

func snapshotDump(env cmdutil.Environment) *cli.Command {
	o := &snapshotOptions{env: env}
	return &cli.Command{
		Name: "dump", Usage: "print the znodes and sessions, one per line", ArgsUsage: "FILE | DATADIR",
		Flags: []cli.Flag{
			o.pathFlag(),
			&cli.BoolFlag{Name: "data", Usage: "include the data of znodes (in JSON as base64)", Destination: &o.data},
			o.output.Flag(),
		},
		Action: func(c *cli.Context) error {
			f, err := o.filter()
			if err != nil {
				return err
			}
			path, err := one(c)
			if err != nil {
				return err
			}
			return unreadable(c, o.dump(c, path, f))
		},
	}
}

func (o *snapshotOptions) dump(c *cli.Context, path string, f inspect.Filter) error {
	w := bufio.NewWriterSize(o.env.Stdout, 64<<10)
	enc := jsontext.Encoder(o.output.Stream(w))
	sessions, err := inspect.DumpSnapshot(c.Context, path, inspect.DumpOptions{Filter: f, Data: o.data}, func(z *inspect.Znode) error {
		if o.output.Structured() {
			return enc.Encode(z)
		}
		_, err := fmt.Fprintln(w, z)
		return err
	})
	for _, s := range sessions {
		if o.output.Structured() {
			err = errors.Join(err, enc.Encode(s))
			continue
		}
		fmt.Fprintf(w, "session %v timeout %dms ephemerals %d\n", s.ID, s.Timeout, s.Ephemerals)
	}
	return errors.Join(err, w.Flush())
}

func snapshotVerify(env cmdutil.Environment) *cli.Command {
	o := &snapshotOptions{env: env}
	return &cli.Command{
		Name: "verify", Usage: "check the checksum, every znode and the digest", ArgsUsage: "FILE... | DATADIR",
		Flags: []cli.Flag{o.output.Flag()},
		Action: func(c *cli.Context) error {
			files, err := findFiles(c, o.env, storage.KindSnapshot)
			if err != nil {
				return err
			}
			r, err := inspect.VerifySnapshots(c.Context, files.Snapshots)
			if err != nil {
				return err
			}
			if err := o.output.Print(env.Stdout, r, func(w io.Writer) error { return writeSnapshotReport(w, r, ui.ScreenOf(env)) }); err != nil {
				return err
			}
			return verdict(r.Worst())
		},
	}
}

func writeSnapshotReport(w io.Writer, r *inspect.SnapshotReport, to ui.Screen) error {
	t := &ui.Table{Columns: []ui.Column{{Title: "ZXID"}, {Title: "ZNODES", Right: true}, {Title: "SESSIONS", Right: true}, {Title: "DIGEST", Drop: 1}, {Title: "SIZE", Right: true}, {Title: "FILE"}}}
	for _, f := range r.Files {
		t.Add(ui.ToneNone, f.Zxid.String(), strconv.Itoa(f.Znodes), strconv.Itoa(f.Sessions), f.Digest, humanize.Size(f.Bytes), f.File)
	}
	if _, err := t.Write(w, to); err != nil {
		return err
	}
	writeFindings(w, r.Findings, to)
	return nil
}

func snapshotDiff(env cmdutil.Environment) *cli.Command {
	o := &snapshotOptions{env: env}
	return &cli.Command{
		Name: "diff", Usage: "compare the znodes and sessions of two snapshots", ArgsUsage: "OLD NEW",
		Flags:  []cli.Flag{o.pathFlag(), o.output.Flag()},
		Action: func(c *cli.Context) error { return o.diff(c) },
	}
}

func (o *snapshotOptions) diff(c *cli.Context) error {
	f, err := o.filter()
	if err != nil {
		return err
	}
	if c.NArg() != 2 {
		return cmdutil.Usagef("snapshot diff: name two snapshots")
	}
	older, err := newest(c, c.Args().Get(0))
	if err != nil {
		return err
	}
	newer, err := newest(c, c.Args().Get(1))
	if err != nil {
		return err
	}
	d, err := inspect.Diff(c.Context, older, newer, f)
	if err != nil {
		return unreadable(c, err)
	}
	if err := o.output.Print(o.env.Stdout, d, func(w io.Writer) error { return writeDiff(w, d) }); err != nil {
		return err
	}
	if len(d.Changes)+len(d.SessionsAdded)+len(d.SessionsRemoved) > 0 {
		return cmdutil.ExitError(cmdutil.ExitDegraded)
	}
	return nil
}

func writeDiff(w io.Writer, d *inspect.SnapshotDiff) error {
	for _, x := range d.Changes {
		switch {
		case x.Old == nil:
			fmt.Fprintf(w, "+ %v\n", x.New)
		case x.New == nil:
			fmt.Fprintf(w, "- %v\n", x.Old)
		default:
			fmt.Fprintf(w, "~ %s: %s; %dB -> %dB, version %d -> %d, mzxid %v -> %v\n", x.Path, strings.Join(x.Fields, " "),
				x.Old.DataBytes, x.New.DataBytes, x.Old.Version, x.New.Version, x.Old.Mzxid, x.New.Mzxid)
		}
	}
	for _, s := range d.SessionsAdded {
		fmt.Fprintf(w, "+ session %v timeout %dms ephemerals %d\n", s.ID, s.Timeout, s.Ephemerals)
	}
	for _, s := range d.SessionsRemoved {
		fmt.Fprintf(w, "- session %v timeout %dms ephemerals %d\n", s.ID, s.Timeout, s.Ephemerals)
	}
	_, err := fmt.Fprintf(w, "%d znodes added, %d removed, %d changed; %d sessions added, %d removed\n",
		d.Added, d.Removed, d.Changed, len(d.SessionsAdded), len(d.SessionsRemoved))
	return err
}

func snapshotStats(env cmdutil.Environment) *cli.Command {
	o := &snapshotOptions{env: env}
	return &cli.Command{
		Name: "stats", Usage: "show which paths, znodes and sessions take the most space", ArgsUsage: "FILE | DATADIR",
		Flags: []cli.Flag{
			&cli.IntFlag{Name: "depth", Usage: "`N` add up paths by their first N names", Value: 1, Destination: &o.depth},
			&cli.IntFlag{Name: "top", Usage: "`N` rows per table, 0 for all", Value: 10, Destination: &o.top},
			o.output.Flag(),
		},
		Action: func(c *cli.Context) error {
			path, err := one(c)
			if err != nil {
				return err
			}
			s, err := inspect.StatSnapshot(c.Context, path, o.depth, o.top)
			if err != nil {
				return unreadable(c, err)
			}
			return o.output.Print(env.Stdout, s, func(w io.Writer) error { return writeSnapshotStats(w, s, ui.ScreenOf(env)) })
		},
	}
}

func writeSnapshotStats(w io.Writer, s *inspect.SnapshotStats, to ui.Screen) error {
	fmt.Fprintf(w, "%s: %d znodes, %d of them ephemeral; %s of data, %s of paths; %d sessions\n",
		s.File, s.Znodes, s.Ephemerals, humanize.Size(s.DataBytes), humanize.Size(s.PathBytes), s.Sessions)
	subtrees := &ui.Table{Columns: []ui.Column{{Title: "PATH"}, {Title: "ZNODES", Right: true}, {Title: "BYTES", Right: true}}}
	for _, x := range s.Subtrees {
		subtrees.Add(ui.ToneNone, x.Path, strconv.FormatInt(x.Znodes, 10), humanize.Size(x.Bytes))
	}
	biggest := &ui.Table{Columns: []ui.Column{{Title: "BIGGEST"}, {Title: "DATA", Right: true}}}
	for _, z := range s.Biggest {
		biggest.Add(ui.ToneNone, z.Path, humanize.Size(int64(z.DataBytes)))
	}
	widest := &ui.Table{Columns: []ui.Column{{Title: "WIDEST"}, {Title: "CHILDREN", Right: true}}}
	for _, z := range s.Widest {
		widest.Add(ui.ToneNone, z.Path, strconv.Itoa(z.Children))
	}
	sessions := &ui.Table{Columns: []ui.Column{{Title: "SESSION"}, {Title: "EPHEMERALS", Right: true}, {Title: "TIMEOUT", Right: true}}}
	for _, x := range s.Owners {
		sessions.Add(ui.ToneNone, x.ID.String(), strconv.Itoa(x.Ephemerals), fmt.Sprintf("%dms", x.Timeout))
	}
	for _, t := range []*ui.Table{subtrees, biggest, widest, sessions} {
		fmt.Fprintln(w)
		if _, err := t.Write(w, to); err != nil {
			return err
		}
	}
	return nil
}

func snapshotCreate(env cmdutil.Environment) *cli.Command {
	o := &snapshotOptions{env: env}
	return &cli.Command{
		Name: "create", Usage: "make a snapshot from an older one and the logs after it", ArgsUsage: "DATADIR [DATALOGDIR]",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "zxid", Usage: "`ZXID` last transaction to include (default the newest)", Destination: &o.zxid},
			&cli.StringFlag{Name: "to", Usage: "`DIR` directory to write to (required)", Required: true, Destination: &o.dir},
			&cli.StringFlag{Name: "before", Usage: "`FILE` start from a snapshot older than FILE", Destination: &o.before, TakesFile: true},
			&cli.BoolFlag{Name: "ignore-digest", Usage: "accept a tree that differs from the log's digest"},
			&cli.StringFlag{Name: "from-memory", Usage: "`FILE` zoo.cfg of a server whose files are gone", Destination: &o.fromMemory, TakesFile: true},
			&cli.StringFlag{Name: "compress", Usage: "`KIND` gz or snappy", Destination: &o.codec, Action: func(_ *cli.Context, v string) error {
				if v != string(storage.Gzip) && v != string(storage.Snappy) {
					return cmdutil.Usagef("--compress %q: gz or snappy", v)
				}
				return nil
			}},
			o.output.Flag(),
		},
		Action: func(c *cli.Context) error { return o.create(c) },
	}
}

func (o *snapshotOptions) create(c *cli.Context) error {
	if o.fromMemory != "" {
		return o.createFromMemory(c)
	}
	files, err := findFiles(c, o.env, storage.KindOther)
	if err != nil {
		return err
	}
	if !files.Dir {
		return cmdutil.Usagef("snapshot create: name the data directory, and the log directory if it is another one")
	}
	if o.before != "" {
		release, err := datadir.HoldFiles(c.Context, c.Args().First(), &files, o.before)
		if err != nil {
			return err
		}
		defer release()
	}
	opts := inspect.CreateOptions{Files: files, Dir: o.dir, Compression: storage.Compression(o.codec), Live: o.before != "", IgnoreDigest: c.Bool("ignore-digest")}
	if o.zxid != "" {
		zxid, err := inspect.ParseZxid(o.zxid)
		if err != nil {
			return cmdutil.Usagef("--zxid: %w", err)
		}
		opts.Zxid = &zxid
	}
	if _, err := os.Stat(o.dir); errors.Is(err, fs.ErrNotExist) {
		return &problem.Problem{Op: "snapshot create", Err: fmt.Errorf("there is no directory %s", o.dir), Do: "create it first, or name another with --to"}
	}
	made, err := inspect.Create(c.Context, opts)
	if errors.Is(err, storage.ErrCorrupt) && !files.DataDir {
		return errNoDataDir(c)
	}
	if err != nil {
		return &problem.Problem{Op: "snapshot create", Err: err, Do: verifyCommand(c) + " shows the last valid transaction; --zxid stops there"}
	}
	err = o.output.Print(o.env.Stdout, made, func(w io.Writer) error {
		_, err := fmt.Fprintf(w, "%s: %d znodes at %v, %s; %d transactions on top of %s\n", made.File, made.Znodes, made.Zxid, humanize.Size(made.Bytes), made.Replayed, cmp.Or(made.Base, "an empty tree"))
		if made.Mismatches > 0 {
			fmt.Fprintf(w, "warning: after %d transactions the digest differed from the one in the log\n", made.Mismatches)
		}
		return err
	})
	if err != nil {
		return err
	}
	return reportFindings(o.env.Stderr, made.Findings)
}
