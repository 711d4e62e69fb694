package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/datadir"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/epoch"
	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/pkg/backup"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/inspect"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// serverRestoreOptions are the flags of `zkctl server restore`.
type serverRestoreOptions struct {
	serverOptions
	history uint64
	epoch   int64
	yes     bool
	output  ui.Output
}

// ServerRestored is the output of `zkctl server restore`.
type ServerRestored struct {
	Config string       `json:"config"`
	Last   inspect.Zxid `json:"last"`   // the end of the history now
	Former string       `json:"former"` // the directory with the replaced data
	Next   string       `json:"next"`   // the command to give now
}

func serverRestore(env cmdutil.Environment) *cli.Command {
	o := &serverRestoreOptions{serverOptions: serverOptions{env: env}}
	return &cli.Command{
		Name: "restore", Usage: "replace the data of this server by a backup", ArgsUsage: "BACKUP | SNAPSHOT",
		Flags: append(o.configFlags(),
			&cli.Uint64Flag{Name: "history", Usage: "`NUMBER` id of the restored history; the same on all servers", Destination: &o.history},
			epochFlag(&o.epoch),
			expireFlag(),
			cmdutil.YesFlag("confirm that the present data are replaced", &o.yes),
			o.output.Flag(),
		),
		Action: func(c *cli.Context) error { return o.run(c) },
	}
}

func (o *serverRestoreOptions) run(c *cli.Context) error {
	if c.NArg() != 1 {
		return cmdutil.Usagef("server restore: name one backup; zoo.cfg is named by --config")
	}
	cfg, err := o.loadNamed(c)
	if err != nil {
		return err
	}
	if !o.yes {
		return cmdutil.Usagef("server restore puts %s in place of all data in %s, and sets those aside: confirm with --yes", c.Args().First(), strings.Join(dataDirs(cfg), " and "))
	}
	if len(cmdutil.InventoryPaths(o.env, nil)) == 0 && hostrun.IsOnHost(c.Args().First()) {
		return cmdutil.Usagef("server restore: to read %s, set $%s to the inventory with that host", c.Args().First(), cmdutil.InventoryEnv)
	}
	file, remove, err := (&hostrun.Options{Env: o.env}).FetchBackup(c.Context, c.Args().First())
	if err != nil {
		return err
	}
	defer remove()
	file, removeCopy, err := datadir.AsBackup(c.Context, file)
	if err != nil {
		return datadir.BackupError(c.Args().First(), err)
	}
	defer removeCopy()
	fail := func(err error, do string) error { return &problem.Problem{Op: "server restore", Err: err, Do: do} }
	release, err := datadir.HoldPurges(c.Context, cfg.DataDir)
	if err != nil {
		return fail(err, "wait for the purge to end")
	}
	defer release()
	r, err := o.restore(c.Context, cfg, file)
	if own := chownLikeDataDir(dataDirs(cfg)); err == nil {
		err = own
	}
	switch {
	case errors.As(err, new(cmdutil.UsageError)):
		return err
	case errors.Is(err, backup.ErrDamaged), errors.Is(err, input.ErrTerminal):
		return datadir.BackupError(file, err)
	case err != nil:
		return fail(err, o.remedy(err))
	}
	return o.output.Print(o.env.Stdout, r, func(w io.Writer) error {
		_, err := fmt.Fprintf(w, "Restored the backup: the history ends with %v.\n"+
			"The former data are set aside; to undo this: zkctl server replaced restore %s --config %s --yes\nNow: %s\n", r.Last, shellquote.Word(r.Former), shellquote.Word(r.Config), r.Next)
		return err
	})
}

func (o *serverRestoreOptions) restore(ctx context.Context, cfg *config.Config, file string) (r *ServerRestored, err error) {
	if err := makeVersionDirs(dataDirs(cfg)); err != nil {
		return nil, err
	}
	work, err := os.MkdirTemp(cfg.DataDir, ".zkctl-copy-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	var next int64
	m, snapshot, err := backup.Extract(ctx, file, work, func(m backup.Manifest) (least int64, err error) {
		next, err = nextEpoch(ctx, cfg, o.epoch, epoch.Of(int64(m.Zxid)))
		if cfg.Distributed() && o.history != 0 && o.epoch == 0 {
			// Each server reads its clock at another time, but all need the same snapshot. So only acceptedEpoch moves
			// ahead. A backup of a standalone server may end before the first transaction of an ensemble.
			return epoch.FirstZxid(1), err
		}
		return epoch.FirstZxid(next), err
	})
	if err == nil {
		err = os.Chmod(snapshot, disk.DataMode) // the server may reach its directory through the group
	}
	if err != nil {
		return nil, err
	}
	why := fmt.Sprintf("a backup of %s of %s", m.Ensemble, m.Time.Format(time.RFC3339))
	done, err := inspect.RestoreSnapshot(ctx, inspect.RestoreOptions{
		DataDir: cfg.DataDir, LogDir: cfg.DataLogDir, Member: cfg.Distributed(), TrustEmpty: cfg.SnapshotTrustEmpty,
	}, snapshot, why, o.history)
	if err == nil && cfg.Distributed() {
		err = storage.RaiseEpoch(disk.OS{}, next, versionDirs(cfg)...)
	}
	if err != nil {
		return nil, err
	}
	return &ServerRestored{Config: o.config, Last: done.Last, Former: done.Former, Next: NextCommand(o.config)}, nil
}

// expireFlag is accepted for the scripts that have it. The sessions always end.
func expireFlag() cli.Flag {
	return &cli.BoolFlag{Name: "expire-sessions", Hidden: true, Action: func(_ *cli.Context, expire bool) error {
		if !expire {
			return cmdutil.Usagef("--expire-sessions=false: the sessions always end, because two clients could hold one lock otherwise")
		}
		return nil
	}}
}
