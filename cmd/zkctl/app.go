package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/pkg/install/problem"
)

// Exit statuses, the same for every command.
const (
	exitOK         = 0
	exitFailed     = 1 // the command failed
	exitUsage      = 2 // the command line is wrong
	exitDegraded   = 3 // done; not all is well, but the ensemble serves, or all of a log but its torn end was read
	exitNotServing = 4 // done; the ensemble does not serve
)

// environment holds the inputs and outputs of a command apart from its arguments.
type environment struct {
	stdin          *os.File
	stdout, stderr io.Writer
	getenv         func(string) string
	build          build
}

// usageError is a mistake in the command line.
type usageError struct{ err error }

func (e usageError) Error() string { return e.err.Error() }
func (e usageError) Unwrap() error { return e.err }

func usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// exitError ends the command with an exit status and without a message.
type exitError int

func (e exitError) Error() string { return fmt.Sprintf("exit status %d", int(e)) }

// runApp runs the command that args name, prints its error, and returns the exit status.
func runApp(ctx context.Context, app *cli.App, args []string, env environment) int {
	ctx = withInvocation(ctx, args)
	args, command := splitCommand(app.Commands, namesFirst(app.Commands, args))
	err := app.RunContext(withCommand(ctx, command), flagsFirst(app.Commands, args))
	var code exitError
	var by signaled
	switch {
	case err == nil:
		return exitOK
	case errors.As(err, &code):
		return int(code)
	case errors.As(err, &by):
		return by.exit()
	}
	printError(env.stderr, err)
	var usage usageError
	var own statusError
	switch {
	case errors.As(err, &usage):
		return exitUsage
	case errors.As(err, &own):
		return own.status
	}
	return exitFailed
}

// printError prints an error and the remedies for the problems in it.
func printError(w io.Writer, err error) {
	fmt.Fprintf(w, "zkctl: %s\n", strings.ReplaceAll(err.Error(), "\n", "\n  "))
	for _, do := range problem.Remedies(err) {
		fmt.Fprintf(w, "  try: %s\n", do)
	}
}

// The groups of the help, in the order shown.
const (
	groupSetup  = "Set up an ensemble"
	groupOnCall = "On call"
	groupUse    = "Use an ensemble"
	groupHost   = "On one host"
	groupOther  = "Other"
)

// assemble returns the program with these commands.
func assemble(env environment, commands []*cli.Command) *cli.App {
	app := &cli.App{
		Name:      "zkctl",
		Usage:     "run a ZooKeeper ensemble on your own machines",
		UsageText: "zkctl COMMAND [flags]\n\nStart with: zkctl init > hosts.yaml, then zkctl install -i hosts.yaml",
		Version:   env.build.version,
		Writer:    env.stdout,
		ErrWriter: env.stderr,
		Reader:    env.stdin,
		Description: "Exit statuses: 0 done and healthy, 1 the command failed, 2 the command line is " +
			"wrong, 3 done, but not all is well, 4 the ensemble does not serve. Commands that use an ensemble: " +
			"5 the znode does not exist, 6 no permission, 7 no server answered.",
		Commands: commands,
		// Errors are printed by runApp, in one place.
		ExitErrHandler:       func(*cli.Context, error) {},
		OnUsageError:         onUsageError,
		Suggest:              true,
		EnableBashCompletion: true,
		BashComplete:         completeWords(nil),
		// A path given with -i may hold a comma.
		DisableSliceFlagSeparator: true,
		HideVersion:               true,
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return unknownCommand(c)
			}
			return cli.ShowAppHelp(c)
		},
	}
	for _, c := range app.Commands {
		prepare(app.Name+" "+c.Name, c)
	}
	app.CustomAppHelpTemplate = appHelp(app)
	return app
}

// prepare sets what commands do not inherit from the app: the help, completion and the handling of usage errors. It also
// makes a command refuse flags after its arguments, which urfave/cli takes for arguments.
func prepare(path string, c *cli.Command) {
	c.OnUsageError = onUsageError
	c.CustomHelpTemplate = commandHelp(path, c)
	if c.BashComplete == nil {
		c.BashComplete = completeWords(nil)
	}
	for _, sub := range c.Subcommands {
		prepare(path+" "+sub.Name, sub)
	}
	if len(c.Subcommands) > 0 {
		c.Action = func(ctx *cli.Context) error {
			if ctx.Args().Present() {
				return unknownCommand(ctx)
			}
			return cli.ShowSubcommandHelp(ctx)
		}
		return
	}
	action := c.Action
	c.Action = func(ctx *cli.Context) error {
		for _, a := range ctx.Args().Slice() {
			if strings.HasPrefix(a, "-") && a != "-" && !takesData(path) {
				return usagef("%s: flag %s is after an argument: put flags first", ctx.Command.FullName(), a)
			}
		}
		invoked(ctx.Context).parsed(ctx)
		return action(ctx)
	}
}

// takesData reports whether the arguments of a command may start with a dash, as the data of a znode may.
func takesData(path string) bool {
	return strings.HasPrefix(path, "zkctl znode ") || path == "zkctl shell"
}

// badValue matches the error of package flag for a value that is no number or duration.
var badValue = regexp.MustCompile(`^invalid value "(.*)" for flag -(\S+): parse error$`)

// explainValue returns a better error for a duration that cannot be read.
func explainValue(c *cli.Context, err error) error {
	m := badValue.FindStringSubmatch(err.Error())
	if m == nil || c.Command == nil {
		return err
	}
	for _, f := range c.Command.Flags {
		if _, ok := f.(*cli.DurationFlag); !ok || !slices.Contains(f.Names(), m[2]) {
			continue
		}
		if isDuration(m[1] + "s") {
			return fmt.Errorf("--%s %s: a time needs a unit, as in %[2]ss or %[2]sms", m[2], m[1])
		}
		return fmt.Errorf("--%s %s: not a time such as 500ms, 5s, 10m or 24h", m[2], m[1])
	}
	return err
}

func onUsageError(c *cli.Context, err error, _ bool) error {
	if name, unknown := strings.CutPrefix(err.Error(), "flag provided but not defined: -"); unknown {
		if s := similarFlag(c, name); s != "" {
			err = fmt.Errorf("%w; did you mean --%s?", err, s)
		}
	}
	return usageError{fmt.Errorf("%w (see %s --help)", explainValue(c, err), commandPath(c))}
}

// similarFlag returns the long flag of the command that is most similar to name, or "".
func similarFlag(c *cli.Context, name string) string {
	if c.Command == nil || len(name) < 3 {
		return ""
	}
	var names []string
	for _, f := range c.Command.Flags {
		names = append(names, f.Names()[0])
	}
	return nearest(name, names)
}

// commandPath is the command as it is typed, "zkctl server start".
func commandPath(c *cli.Context) string {
	if c.Command == nil || c.Command.HelpName == "" {
		return c.App.Name
	}
	return c.Command.HelpName
}

// unknownCommand returns the error for a command that does not exist, with a similar name if there is one.
func unknownCommand(c *cli.Context) error {
	list := c.App.Commands
	if c.Command != nil && len(c.Command.Subcommands) > 0 {
		list = c.Command.Subcommands
	}
	var names []string
	for _, sub := range list {
		if !sub.Hidden {
			names = append(names, sub.Name)
		}
	}
	name := c.Args().First()
	if s := nearest(name, names); s != "" {
		return usagef("no command %q; did you mean %q? (see %s --help)", name, s, commandPath(c))
	}
	return usagef("no command %q (see %s --help)", name, commandPath(c))
}
