package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/datadir"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/inspect"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// forceOptions are the flags of `zkctl server force-new-ensemble`.
type forceOptions struct {
	serverOptions
	yes    bool
	epoch  int64
	output ui.Output
}

// Forced is the output of `zkctl server force-new-ensemble`.
type Forced struct {
	Config string   `json:"config"`
	Others []string `json:"others"` // the voters that have to copy the data, by their server.N
	Next   string   `json:"next"`   // the command that starts this server
}

func serverForceNewEnsemble(env cmdutil.Environment) *cli.Command {
	o := &forceOptions{serverOptions: serverOptions{env: env}}
	return &cli.Command{
		Name: "force-new-ensemble", Usage: "make this server's data those of the whole ensemble", ArgsUsage: zooCfgArgs,
		Flags: append(o.configFlags(),
			cmdutil.YesFlag("confirm that writes of other servers are lost", &o.yes),
			expireFlag(),
			epochFlag(&o.epoch),
			o.output.Flag(),
		),
		Action: func(c *cli.Context) error { return o.force(c) },
	}
}

func (o *forceOptions) force(c *cli.Context) error {
	cfg, err := o.load(c)
	if err != nil {
		return err
	}
	if _, err := cfg.ReadMyID(); err != nil && cfg.Distributed() {
		return forceError(err, "write this server's number to myid in "+cfg.DataDir)
	}
	if !o.yes {
		return cmdutil.Usagef("server force-new-ensemble loses all writes that only other servers have: confirm with --yes, and rejoin the others (see --help)")
	}
	err = o.renew(c.Context, cfg)
	if own := chownLikeDataDir(dataDirs(cfg)); err == nil {
		err = own
	}
	switch {
	case errors.As(err, new(cmdutil.UsageError)):
		return err
	case errors.Is(err, storage.ErrCorrupt):
		return forceError(err, "use the data of another server, or restore a backup")
	case errors.Is(err, inspect.ErrNoHistory):
		return forceError(err, "run the command on a server that has data; zkctl server replaced lists the replaced data of this one")
	case err != nil:
		return forceError(err, o.remedy(err))
	}
	r := &Forced{Config: o.config, Others: []string{}, Next: NextCommand(o.config)}
	for _, s := range cfg.Membership().Voters() {
		if s.ID != cfg.MyID {
			r.Others = append(r.Others, fmt.Sprintf("server.%d=%s", s.ID, s))
		}
	}
	return o.output.Print(o.env.Stdout, r, func(w io.Writer) error { return writeForced(w, r) })
}

// renew replaces the history, unless that has no transaction. zkctl recover has compared the servers, and names an epoch.
func (o *forceOptions) renew(ctx context.Context, cfg *config.Config) error {
	if o.epoch == 0 && !slices.ContainsFunc(versionDirs(cfg), hasTransactions) {
		return fmt.Errorf("%w in %s: there is no transaction", inspect.ErrNoHistory, versionDirs(cfg)[0])
	}
	release, err := datadir.HoldPurges(ctx, cfg.DataDir)
	if err != nil {
		return err
	}
	defer release()
	return newHistory(ctx, cfg, o.epoch)
}

// hasTransactions reports whether a directory version-2 may have a transaction.
func hasTransactions(dir string) bool {
	snaps, logs, err := storage.List(disk.OS{}, dir)
	return err != nil && !errors.Is(err, fs.ErrNotExist) || slices.ContainsFunc(append(snaps, logs...), func(f storage.NamedFile) bool { return f.Zxid != 0 })
}

// newHistory gives the data a new history number and a later epoch, and ends their sessions. The caller holds the purges.
func newHistory(ctx context.Context, cfg *config.Config, given int64) error {
	next, err := nextEpoch(ctx, cfg, given, 0)
	if err != nil {
		return err
	}
	return inspect.NewHistory(ctx, inspect.RestoreOptions{DataDir: cfg.DataDir, LogDir: cfg.DataLogDir, TrustEmpty: cfg.SnapshotTrustEmpty}, next)
}

func forceError(err error, do string) error {
	return &problem.Problem{Op: "force-new-ensemble", Err: err, Do: do}
}

func writeForced(w io.Writer, r *Forced) error {
	if len(r.Others) == 0 {
		_, err := fmt.Fprintf(w, "This server starts a new history with its data. Now: %s\n", r.Next)
		return err
	}
	_, err := fmt.Fprintf(w, "This server starts a new ensemble with its data. It leads as soon as it reaches all voters.\n"+
		"On each of the others, stopped: zkctl server rejoin --force --yes --config ZOO.CFG\n  %s\nThen start all servers; here: %s\n", strings.Join(r.Others, "\n  "), r.Next)
	return err
}
