package client

import (
	"context"
	"errors"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/internal/tty"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/shell"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

// ShellCommand returns zkctl shell.
func ShellCommand(env cmdutil.Environment) *cli.Command {
	f := &target.ClientFlags{}
	keepGoing, hosts := false, &historyFlags{}
	return &cli.Command{
		Name: "shell", Usage: "a shell for znodes, with the commands of zkCli.sh",
		ArgsUsage: "[HOST:PORT,...] [COMMAND...]",
		Flags: append([]cli.Flag{
			&cli.BoolFlag{Name: "keep-going", Aliases: []string{"k"}, Usage: "in a file: report failures and go on", Destination: &keepGoing},
		}, append(f.CreatorFlags(), hosts.flags()...)...),
		Action: func(c *cli.Context) error {
			words := c.Args().Slice()
			if len(words) > 0 && f.Targets.Servers.Value() == nil && f.Targets.Inventories.Value() == nil && namesServers(words[0]) {
				if err := f.Targets.Servers.Set(words[0]); err != nil {
					return err
				}
				words = words[1:]
			}
			return runShell(c.Context, env, f, hosts, keepGoing, words)
		},
	}
}

// namesServers reports whether the first argument of zkctl shell is a connect string, as for Kafka's zookeeper-shell.sh. A
// single name without a dot or a port is taken for a command.
func namesServers(arg string) bool {
	hosts, _, _ := strings.Cut(arg, "/")
	return hosts == "localhost" || strings.ContainsAny(hosts, ":,.")
}

func runShell(ctx context.Context, env cmdutil.Environment, f *target.ClientFlags, hosts *historyFlags, keepGoing bool, words []string) error {
	// Mistakes in the flags are reported at once, although the session opens in the background.
	own, err := f.Config(ctx, env)
	if err != nil {
		return err
	}
	cfg := shell.Config{
		Timeout: f.Targets.Timeout, Servers: strings.Join(own.Servers, ","), Commands: shell.Commands(), Version: env.Build.Version,
		In: env.Stdin, Out: env.Stdout, Err: env.Stderr, Terminal: tty.Is(env.Stdout), History: shellHistory(env), KeepGoing: keepGoing,
		CheckACL: f.ACLChecker(env),
		Report: func(err error) {
			cmdutil.PrintError(ctx, env.Stderr, target.ClientStatus(ctx, target.WithPermissionRemedy(ctx, err, "addauth SCHEME CREDENTIALS adds an identity; getAcl PATH shows who may do what")))
		},
		Open: func(ctx context.Context, servers string, onState func(client.State)) (*client.Client, error) {
			return f.Another(ctx, env, servers, onState)
		},
		Past: func(servers string) (command.History, error) {
			if servers == "" {
				return hosts.of(env, f), nil
			}
			other, err := f.Elsewhere(servers)
			return hosts.of(env, other), err
		},
	}
	if len(words) > 0 {
		return znodeError(ctx, shell.RunCommand(ctx, cfg, words))
	}
	if env.Stdin != nil && term.IsTerminal(int(env.Stdin.Fd())) && cfg.Terminal {
		return shell.Interactive(context.WithoutCancel(ctx), cfg) // Ctrl-C ends only a command
	}
	if _, err := input.Commands.From(env.Stdin); err != nil { // nothing else may read it
		return err
	}
	err = shell.RunScript(ctx, cfg)
	var line *shell.LineError
	if errors.As(err, &line) && line.Reported {
		return cmdutil.ExitError(znodeStatus(ctx, err))
	}
	return znodeError(ctx, err)
}

// znodeStatus returns the exit status for the error of a command that was printed already.
func znodeStatus(ctx context.Context, err error) int {
	var usage cmdutil.UsageError
	var own cmdutil.StatusError
	switch err = znodeError(ctx, err); {
	case errors.As(err, &usage):
		return cmdutil.ExitUsage
	case errors.As(err, &own):
		return own.Status
	}
	return cmdutil.ExitFailed
}

// shellHistory returns the file for the history of zkctl shell.
func shellHistory(env cmdutil.Environment) string {
	if state := env.Getenv("XDG_STATE_HOME"); filepath.IsAbs(state) {
		return filepath.Join(state, "zkctl", "shell_history")
	}
	if home := env.Getenv("HOME"); home != "" {
		return filepath.Join(home, ".zkctl", "shell_history")
	}
	return ""
}
