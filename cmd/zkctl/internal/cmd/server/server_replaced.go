package server

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/purge"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/inspect"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/storage/replaced"
)

// replacedOptions are the flags of `zkctl server replaced`.
type replacedOptions struct {
	serverOptions
	yes    bool
	output ui.Output
}

// Restored is the output of `zkctl server replaced restore`.
type Restored struct {
	Config string `json:"config"`
	*inspect.RestoreReport
	Next string `json:"next"` // the command to give now
}

func serverReplaced(env cmdutil.Environment) *cli.Command {
	o := &replacedOptions{serverOptions: serverOptions{env: env}}
	return &cli.Command{
		Name: "replaced", Usage: "list replaced data of this server, or restore them", ArgsUsage: "[list | restore NAME]",
		Flags: append(o.configFlags(),
			cmdutil.YesFlag("confirm the restore", &o.yes),
			o.output.Flag(),
		),
		Action: func(c *cli.Context) error { return o.run(c) },
	}
}

func (o *replacedOptions) run(c *cli.Context) error {
	words := c.Args().Slice()
	restore := len(words) == 2 && words[0] == "restore"
	if !restore && len(words) > 0 && !(len(words) == 1 && cmdutil.IsList(words[0])) {
		return cmdutil.Usagef("server replaced: list, or restore NAME with a name that list shows; zoo.cfg is named by --config")
	}
	cfg, err := o.loadNamed(c)
	if err != nil {
		return err
	}
	if restore {
		return o.restore(c, cfg, words[1])
	}
	list, err := inspect.ListReplaced(disk.OS{}, dataDirs(cfg)...)
	if err != nil {
		return &problem.Problem{Op: "server replaced", Err: err, Do: "is it the zoo.cfg of this host, and the disk mounted?"}
	}
	return o.output.Print(o.env.Stdout, list, func(w io.Writer) error { return writeReplaced(w, ui.ScreenOf(o.env), list, dataDirs(cfg)) })
}

func writeReplaced(w io.Writer, to ui.Screen, list []inspect.Replaced, dirs []string) error {
	if len(list) == 0 {
		_, err := fmt.Fprintf(w, "nothing was set aside in %s\n", strings.Join(dirs, " or "))
		return err
	}
	t := &ui.Table{Columns: []ui.Column{{Title: "NAME"}, {Title: "WHEN"}, {Title: "AFTER"}, {Title: "LAST"}, {Title: "SIZE", Right: true}, {Title: "WHY"}}}
	for _, r := range list {
		why, tone := r.Why, ui.ToneNone
		if r.Error != "" {
			why, tone = r.Error, ui.ToneWarn
		}
		t.Add(tone, r.Name, humanize.Time(r.When.Local()), r.After.String(), r.Last.String(), humanize.Size(r.Bytes), why)
	}
	_, err := t.Write(w, to)
	return err
}

func (o *replacedOptions) restore(c *cli.Context, cfg *config.Config, name string) error {
	if !o.yes {
		return cmdutil.Usagef("server replaced restore puts %s in place of all data in %s, and sets those aside: confirm with --yes", name, strings.Join(dataDirs(cfg), " and "))
	}
	restoreError := func(err error, do string) error {
		return &problem.Problem{Op: "server replaced restore", On: name, Err: err, Do: do}
	}
	if _, _, ok := replaced.Parse(name); !ok {
		return restoreError(errors.New("this is not the name of replaced data"), "zkctl server replaced --config "+shellquote.Word(o.config)+" lists the names; nothing was changed")
	}
	release, err := purge.Hold(c.Context, cfg.DataDir)
	if err != nil {
		return restoreError(err, "wait for the purge to end")
	}
	defer release()
	r := &Restored{Config: o.config, Next: NextCommand(o.config)}
	r.RestoreReport, err = inspect.Restore(c.Context, inspect.RestoreOptions{
		Name: name, DataDir: cfg.DataDir, LogDir: cfg.DataLogDir, Member: cfg.Distributed(), TrustEmpty: cfg.SnapshotTrustEmpty,
	})
	if err == nil && !cfg.Distributed() { // a member gets its sessions from the others, or from force-new-ensemble
		if err = newHistory(c.Context, cfg, 0); err != nil {
			return restoreError(errors.Join(fmt.Errorf("the data are back, but their sessions were not ended: %w", err), chownLikeDataDir(dataDirs(cfg))),
				"before the server starts: zkctl server force-new-ensemble --config "+shellquote.Word(o.config)+" --yes")
		}
	}
	if own := chownLikeDataDir(dataDirs(cfg)); err == nil {
		err = own
	}
	switch {
	case errors.Is(err, storage.ErrNotWhole):
		return restoreError(err, "zkctl server replaced --config "+shellquote.Word(o.config)+" lists what there is; nothing was changed")
	case err != nil:
		return restoreError(err, o.remedy(err))
	}
	if r.Foreign {
		r.Next = "zkctl server force-new-ensemble"
	}
	return o.output.Print(o.env.Stdout, r, func(w io.Writer) error { return writeRestored(w, r) })
}

func writeRestored(w io.Writer, r *Restored) error {
	fmt.Fprintf(w, "Restored %s: the history ends with %v.\n", r.Name, r.Last)
	fmt.Fprintf(w, "The former data are set aside; to undo this: zkctl server replaced restore %s --config %s --yes\n", shellquote.Word(r.Former), shellquote.Word(r.Config))
	if !r.Foreign {
		_, err := fmt.Fprintf(w, "Now: %s\n", r.Next)
		return err
	}
	_, err := fmt.Fprintf(w, "The other servers of the ensemble have another history, and this one does not start with them as it is. To make these data\n"+
		"those of the ensemble, stop all servers, and here: zkctl server force-new-ensemble\n"+
		"To follow the others instead: zkctl server rejoin --config %s --yes, which sets these data aside again.\n", shellquote.Word(r.Config))
	return err
}
