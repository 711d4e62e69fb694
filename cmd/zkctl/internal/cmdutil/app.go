package cmdutil

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/internal/advice"
	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/ownclient"
	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/spelling"
)

// Exit statuses, the same for every command.
const (
	ExitOK         = 0 // done, and all is well
	ExitFailed     = 1 // the command failed
	ExitUsage      = 2 // the command line is wrong
	ExitDegraded   = 3 // done, but not all is well, as with an ensemble that serves without one of its servers
	ExitNotServing = 4 // the ensemble does not serve
)

// Environment holds the inputs and outputs of a command apart from its arguments.
type Environment struct {
	Stdin          *os.File
	Stdout, Stderr io.Writer
	Getenv         func(string) string
	Build          Build
	Inventory      string // see Invocation.Inventory; only for commands that work on hosts

	// Failed gets the error that ends a command, unless that has an exit status of its own. It may be nil.
	Failed func(err error, inventory string)
}

// UsageError is a mistake in the command line.
type UsageError struct{ Err error }

func (e UsageError) Error() string { return e.Err.Error() }
func (e UsageError) Unwrap() error { return e.Err }

func Usagef(format string, args ...any) error { return UsageError{fmt.Errorf(format, args...)} }

// ExitError ends the command with an exit status and without a message.
type ExitError int

func (e ExitError) Error() string { return fmt.Sprintf("exit status %d", int(e)) }

// StatusError is an error that ends zkctl with its own exit status, after it was printed.
type StatusError struct {
	Err    error
	Status int
}

func (e StatusError) Error() string { return e.Err.Error() }
func (e StatusError) Unwrap() error { return e.Err }

// Run runs the command that args name, prints its error, and returns the exit status.
func Run(ctx context.Context, app *cli.App, args []string, env Environment) int {
	if end := slices.Index(args, "--"); end >= 0 && args[len(args)-1] == CompletionFlag { // urfave/cli would run the command
		if end < len(args)-2 {
			return ExitOK // the shell completes file names
		}
		args = append(args[:end:end], CompletionFlag) // "--" is the beginning of a flag
	}
	if topic, ok := askedTopic(args); ok {
		fmt.Fprintln(env.Stdout, Wrap(topic.Text))
		return ExitOK
	}
	secret.Withhold(AuthEnv)
	secret.Withhold(SudoPasswordEnv)
	ctx = withInvocation(ctx, args)
	args, verbHelp := helpFirst(app, args)
	if verbHelp != "" {
		fmt.Fprint(env.Stdout, verbHelp)
		return ExitOK
	}
	args, command := SplitCommand(app.Commands, namesFirst(app.Commands, args))
	if slices.Contains(args, "--") {
		hideHelpCommand(app.Commands)
	}
	err := app.RunContext(ownclient.With(withCommand(ctx, command), true), FlagsFirst(app.Commands, args))
	Invoked(ctx).close()
	var code ExitError
	var by Signaled
	switch {
	case err == nil:
		return ExitOK
	case errors.As(err, &code):
		return int(code)
	case errors.As(err, &by):
		return by.exit()
	}
	PrintError(ctx, env.Stderr, err)
	status := ExitFailed
	if errors.As(err, new(UsageError)) {
		status = ExitUsage
	} else if own, ok := errors.AsType[StatusError](err); ok {
		return own.Status
	}
	if env.Failed != nil {
		env.Failed(err, Invoked(ctx).Inventory)
	}
	return status
}

// PrintError prints an error and the remedies for the problems in it.
func PrintError(ctx context.Context, w io.Writer, err error) {
	inventory := Invoked(ctx).Inventory
	fmt.Fprintf(w, "zkctl: %s\n", strings.ReplaceAll(advice.Complete(limit.Cut(problem.Message(err)), inventory), "\n", "\n  "))
	for _, do := range problem.Remedies(err) {
		fmt.Fprintf(w, "  %s\n", advice.Complete("try: "+do, inventory))
	}
}

// NewApp returns the program with these commands.
func NewApp(env Environment, commands []*cli.Command) *cli.App {
	return newApp(env, commands, func(*cli.Command) bool { return true })
}

// NewAppFor returns the program for one command line. Only the commands that it names get their help, because writing
// all of them would take a quarter of the time of a short command.
func NewAppFor(env Environment, commands []*cli.Command, args []string) *cli.App {
	return newApp(env, commands, func(c *cli.Command) bool { return slices.ContainsFunc(args, c.HasName) })
}

func newApp(env Environment, commands []*cli.Command, needsHelp func(*cli.Command) bool) *cli.App {
	app := &cli.App{
		Name:      "zkctl",
		Usage:     "run a ZooKeeper ensemble on your own machines",
		UsageText: "zkctl COMMAND [flags]\n\nStart with: zkctl init HOST... > hosts.yaml, then zkctl install -i hosts.yaml",
		Version:   env.Build.Version,
		Writer:    env.Stdout,
		ErrWriter: env.Stderr,
		Reader:    env.Stdin,
		Commands:  commands,
		// Errors are printed by Run, in one place.
		ExitErrHandler:       func(*cli.Context, error) {},
		OnUsageError:         onUsageError,
		CommandNotFound:      helpWithoutTopic,
		Suggest:              true,
		EnableBashCompletion: true,
		BashComplete:         CompleteWords(nil),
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
		prepare(env, app.Name+" "+c.Name, c, needsHelp)
	}
	app.CustomAppHelpTemplate = appHelp(app)
	return app
}

// prepare sets what commands do not inherit from the app: the help, completion and the handling of usage errors. It also
// gives a dry run its default inventory.
func prepare(env Environment, path string, c *cli.Command, needsHelp func(*cli.Command) bool) {
	inventories := dryRunInventory(c)
	c.OnUsageError = onUsageError
	if needsHelp(c) {
		c.CustomHelpTemplate = commandHelp(path, c)
	}
	if c.BashComplete == nil {
		c.BashComplete = CompleteWords(nil)
	}
	for _, sub := range c.Subcommands {
		prepare(env, path+" "+sub.Name, sub, needsHelp)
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
		// The user may have meant a flag, such as --dry-run, so the command must not run without it.
		if first := ctx.Args().First(); c.ArgsUsage == "" && strings.HasPrefix(first, "-") {
			return Usagef("%s takes no arguments, and %s is one here (see %[1]s --help)", path, first)
		}
		if inventories != nil && ctx.Bool("dry-run") && !ctx.IsSet("servers") && ctx.String("config") == "" {
			if err := UseDefaultInventory(env, inventories); err != nil {
				return err
			}
		}
		if ctx.String("config") == input.Stdin {
			_ = ctx.Set("config", input.Path(input.Stdin)) // the flag exists
		}
		Invoked(ctx.Context).parsed(ctx)
		return action(ctx)
	}
}

// badValue matches the error of package flag for a value that is no number or duration.
var badValue = regexp.MustCompile(`^invalid value "(.*)" for flag -(\S+): parse error$`)

// explainValue returns a better error for a duration that cannot be read.
func explainValue(c *cli.Context, err error) error {
	m := badValue.FindStringSubmatch(err.Error())
	if m == nil || c.Command == nil || !takesDuration(c.Command.Flags, m[2]) {
		return err
	}
	if isDuration(m[1] + "s") {
		return fmt.Errorf("--%s %s: a time needs a unit, as in %[2]ss or %[2]sms", m[2], m[1])
	}
	return fmt.Errorf("--%s %s: not a time such as 500ms, 5s, 10m, 24h or 7d", m[2], m[1])
}

func onUsageError(c *cli.Context, err error, _ bool) error {
	if name, unknown := strings.CutPrefix(err.Error(), "flag provided but not defined: -"); unknown {
		if s := similarFlag(c, name); s != "" {
			err = fmt.Errorf("%w; did you mean --%s?", err, s)
		}
	}
	return UsageError{fmt.Errorf("%w (see %s --help)", explainValue(c, err), CommandPath(c))}
}

// similarFlag returns the long flag of the command that is most similar to name, or "".
func similarFlag(c *cli.Context, name string) string {
	if c.Command == nil || len(name) < 3 {
		return ""
	}
	return Nearest(name, lists.Map(c.Command.Flags, func(f cli.Flag) string { return f.Names()[0] }))
}

// CommandPath is the command as it is typed, "zkctl server start".
func CommandPath(c *cli.Context) string {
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
	if s := Nearest(name, names); s != "" {
		return Usagef("no command %q; did you mean %q? (see %s --help)", name, s, CommandPath(c))
	}
	return Usagef("no command %q (see %s --help)", name, CommandPath(c))
}

// Nearest returns the most similar word, if it differs by at most two letters.
func Nearest(word string, words []string) string { return spelling.Nearest(word, words, 2) }

// Exit statuses for a command that cannot be run, as those of a shell.
const (
	ExitNotExecutable = 126 // the command of lock, elect or register cannot be run
	ExitNoProgram     = 127 // the command of lock, elect or register was not found
	ExitSignal        = 128 // plus the number of the signal that ended lock, elect, register or their command
)

// Signaled is the error of a command that a signal has ended.
type Signaled struct {
	syscall.Signal
	Own bool // zkctl got the signal, too
}

func (s Signaled) Error() string { return "ended by the signal " + s.Signal.String() }

// exit returns the exit status. A shell ends a script after Ctrl-C only if the program has died from the signal, and systemd
// takes only that for a clean end after SIGTERM. So zkctl ends in that way if the signal was for it.
func (s Signaled) exit() int {
	if s.Own && os.Getpid() != 1 {
		signal.Reset(s.Signal)
		if syscall.Kill(os.Getpid(), s.Signal) == nil {
			time.Sleep(time.Second)
		}
	}
	return ExitSignal + int(s.Signal)
}
