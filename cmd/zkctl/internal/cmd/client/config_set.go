package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/tty"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/configfile"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/shell"
)

type configSetOptions struct {
	env    cmdutil.Environment
	client target.ClientFlags
	prune  bool
	dryRun bool
	yes    bool
}

func configSetCommand(env cmdutil.Environment) *cli.Command {
	o := &configSetOptions{env: env}
	return &cli.Command{
		Name: "set", Usage: "upload a file, or a directory, in one transaction", ArgsUsage: "PATH FILE|DIRECTORY",
		Flags: append([]cli.Flag{
			&cli.BoolFlag{Name: "prune", Usage: "delete znodes below PATH that have no file", Destination: &o.prune},
			cmdutil.YesFlag("do not ask before znodes are deleted", &o.yes),
			&cli.BoolFlag{Name: "dry-run", Aliases: []string{"n"}, Usage: "only show the changes", Destination: &o.dryRun},
		}, o.client.CreatorFlags()...),
		Action: func(c *cli.Context) error {
			if c.NArg() != 2 {
				return cmdutil.Usagef("config set takes a path and a file: zkctl config set /app/config app.yaml")
			}
			if err := checkNode("config set", c.Args().First()); err != nil {
				return err
			}
			return target.ClientStatus(c.Context, o.upload(c.Context, c.Args().First(), c.Args().Get(1)))
		},
	}
}

func (o *configSetOptions) upload(ctx context.Context, path, file string) error {
	c, err := o.client.Open(ctx, o.env, 0, nil)
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, stop := shell.WhileConnected(ctx, c, o.client.Targets.Timeout)
	defer stop()
	u, err := configfile.PlanUpload(ctx, c, file, path, o.prune)
	if err != nil {
		return err
	}
	for _, name := range u.Skipped {
		fmt.Fprintf(o.env.Stderr, "skipped %s\n", ui.PlainText(name))
	}
	for _, node := range u.Ephemerals {
		fmt.Fprintf(o.env.Stderr, "kept the ephemeral znode %s\n", ui.PlainText(node))
	}
	if len(u.Changes) > 0 && !o.dryRun {
		if err := o.approve(ctx, u, path, file); err != nil {
			return err
		}
		err := u.Apply(ctx, c)
		if errors.Is(err, client.ErrBadVersion) || errors.Is(err, client.ErrNotEmpty) || errors.Is(err, client.ErrNodeExists) || errors.Is(err, client.ErrNoNode) {
			return &problem.Problem{Op: "upload " + file, Err: err, Do: "somebody else has changed these znodes at the same time; repeat the command if yours is right"}
		}
		if err != nil {
			return err
		}
	}
	verbs := map[string]string{"create": "created", "set": "changed", "delete": "deleted"}
	for _, change := range u.Changes {
		what := verbs[change.What]
		if o.dryRun {
			what = "would be " + what
		}
		fmt.Fprintf(o.env.Stdout, "%s %s\n", what, ui.PlainText(change.Path))
	}
	if len(u.Changes) == 0 {
		fmt.Fprintln(o.env.Stdout, "nothing to change")
	}
	return nil
}

// approve asks before znodes are deleted. A script needs --yes only to delete everything.
func (o *configSetOptions) approve(ctx context.Context, u *configfile.Upload, path, dir string) error {
	deleted := lists.Count(u.Changes, func(change configfile.Change) bool { return change.What == "delete" })
	if deleted == 0 || o.yes {
		return nil
	}
	if u.Files == 0 {
		return confirm(ctx, o.env, ui.PlainText(fmt.Sprintf("%s has no files. Delete the znodes below %s (%d)?", dir, path, deleted)))
	}
	if o.env.Stdin == nil || !tty.Is(o.env.Stdin) {
		return nil
	}
	return confirm(ctx, o.env, ui.PlainText(fmt.Sprintf("Delete the znodes below %s that %s lacks (%d)?", path, dir, deleted)))
}
