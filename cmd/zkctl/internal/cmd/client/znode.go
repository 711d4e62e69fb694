package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/tty"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/shell"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

// znodeOptions are the flags of one command of zkctl znode.
type znodeOptions struct {
	env     cmdutil.Environment
	clients target.ClientFlags
	history historyFlags
	output  ui.Output
	command command.Command
}

// ZnodeCommand returns zkctl znode.
func ZnodeCommand(env cmdutil.Environment) *cli.Command {
	group := &cli.Command{
		Name: "znode", Usage: "read and change znodes, with the commands of zkCli.sh",
	}
	for _, c := range shell.Commands() {
		group.Subcommands = append(group.Subcommands, (&znodeOptions{env: env, command: c}).cli())
	}
	return group
}

// cli describes the command to urfave/cli.
func (o *znodeOptions) cli() *cli.Command {
	c := o.command
	out := &cli.Command{
		Name: c.Name, Aliases: c.Aliases, Usage: c.Usage, ArgsUsage: c.Args, UseShortOptionHandling: true,
		Description:  c.Help,
		BashComplete: func(ctx *cli.Context) { o.complete(ctx) },
		Action: func(ctx *cli.Context) error {
			a := command.Args{Options: make(map[string]string), Rest: ctx.Args().Slice()}
			for _, option := range c.Options {
				if option.Value != "" && ctx.IsSet(option.Name) || ctx.Bool(option.Name) {
					a.Options[option.Name] = ctx.String(option.Name)
				}
			}
			return znodeError(ctx.Context, o.run(ctx.Context, a, typedFlagsOf(ctx)))
		},
	}
	if lower := strings.ToLower(c.Name); lower != c.Name {
		out.Aliases = append(out.Aliases, lower) // zkctl shell ignores the letter case
	}
	for _, option := range c.Options {
		switch {
		case option.Past:
			out.Flags = append(out.Flags, &cli.StringFlag{Category: cmdutil.FlagGroupPast, Name: option.Name, Usage: "`" + option.Value + "` " + option.Usage, TakesFile: option.Value == "FILE"})
		case option.Name == "yes":
			out.Flags = append(out.Flags, cmdutil.YesFlag(option.Usage, nil))
		case option.Name == "dry-run":
			out.Flags = append(out.Flags, &cli.BoolFlag{Name: option.Name, Aliases: []string{"n"}, Usage: option.Usage})
		case option.Value == "":
			out.Flags = append(out.Flags, &cli.BoolFlag{Name: option.Name, Usage: option.Usage})
		default:
			out.Flags = append(out.Flags, &cli.StringFlag{Name: option.Name, Usage: "`" + option.Value + "` " + option.Usage})
		}
	}
	if slices.ContainsFunc(c.Options, func(option command.Option) bool { return option.Past }) {
		out.Flags = append(out.Flags, o.history.flags()...)
	}
	if c.JSON != nil {
		out.Flags = append(out.Flags, o.output.Flag())
	}
	flags := o.clients.Flags
	if slices.Contains([]string{"create", "cp", "mv", "import"}, c.Name) {
		flags = o.clients.CreatorFlags
	}
	out.Flags = append(out.Flags, flags()...)
	if c.HostsOnly {
		out.Flags = slices.DeleteFunc(out.Flags, func(f cli.Flag) bool { return f.Names()[0] == "servers" || f.Names()[0] == "auth-file" })
	}
	return out
}

// znodeError selects the exit status for the error of a command.
func znodeError(ctx context.Context, err error) error {
	var status command.Status
	var usage command.UsageError
	switch {
	case errors.As(err, &status):
		return cmdutil.ExitError(status)
	case errors.As(err, &usage):
		return cmdutil.UsageError{Err: err}
	}
	return target.ClientStatus(ctx, target.WithPermissionRemedy(ctx, err, target.PermissionRemedy))
}

func (o *znodeOptions) run(ctx context.Context, a command.Args, typed typedFlags) error {
	if err := shell.CheckCount(o.command, a); err != nil {
		return err
	}
	if o.command.Name == "create" && a.Has("e") {
		fmt.Fprintln(o.env.Stderr, "zkctl: the ephemeral znode ends with this command; zkctl shell keeps one")
	}
	for _, option := range o.command.Options { // before anything connects
		if _, err := a.Point(option.Name); err != nil && option.Value == "POINT" {
			return err
		}
	}
	chroot, err := o.clients.Chroot()
	if err != nil {
		return err
	}
	connects := o.command.Offline == nil || !o.command.Offline(a)
	if err := typed.check(connects, o.readsHosts(a)); err != nil {
		return err
	}
	var c *client.Client
	if connects {
		if c, err = o.clients.Open(ctx, o.env, 0, nil); err != nil {
			return err
		}
		defer func() { _ = c.Close() }() // the session would expire by itself
	}
	history := o.history.of(o.env, &o.clients)
	history.check = func(here bool) error { return typed.checkHosts(connects, here) }
	defer func() {
		if err := history.Close(); err != nil {
			fmt.Fprintf(o.env.Stderr, "zkctl: warning: %v\n", err)
		}
	}()
	limited := ctx
	if !o.command.Patient && c != nil {
		var stop context.CancelFunc
		limited, stop = shell.WhileConnected(ctx, c, o.clients.Targets.Timeout)
		defer stop()
	}
	var watches []*client.Watch
	s := &command.Session{
		Client: c, Out: o.output.Stream(o.env.Stdout), Err: o.env.Stderr, Terminal: tty.Is(o.env.Stdout), JSON: o.output.Structured(),
		Confirm:  func(ctx context.Context, question string) error { return confirm(ctx, o.env, question) },
		Watch:    func(_ string, w *client.Watch) { watches = append(watches, w) },
		CheckACL: o.clients.ACLChecker(o.env),
		History:  history, Chroot: chroot,
		Unwatch: func(string) int { return 0 },
		Open: func(ctx context.Context, servers string) (*client.Client, error) {
			return o.clients.Another(ctx, o.env, servers, nil)
		},
	}
	if o.env.Stdin != nil {
		s.In = o.env.Stdin
	}
	if err := o.command.Run(limited, s, a); err != nil {
		return err
	}
	for _, w := range watches {
		if err := shell.PrintEvents(ctx, s, w); err != nil {
			return err
		}
	}
	return nil
}

// readsHosts reports whether the command reads files on the hosts.
func (o *znodeOptions) readsHosts(a command.Args) bool {
	return o.command.HostsOnly || a.Has("undo") || a.Has("at") && !a.Has("backup") || hostrun.IsOnHost(a.Options["backup"])
}

// confirm asks a question, and returns an error if the answer is not yes.
func confirm(ctx context.Context, env cmdutil.Environment, question string) error {
	c := ui.NewConsole(env, ui.OutputTable)
	defer c.Close()
	if !c.Interactive() {
		return &problem.Problem{Err: fmt.Errorf("nothing was changed: there is no terminal to ask on: %s", question), Do: "add --yes to go ahead without asking"}
	}
	answer, err := c.Ask(ctx, question+" [y/N] ")
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if answer = strings.ToLower(answer); answer != "y" && answer != "yes" {
		return errors.New("nothing was changed: the answer was not yes")
	}
	return nil
}
