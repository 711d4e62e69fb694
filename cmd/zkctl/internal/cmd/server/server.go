package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/internal/trial"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/daemon"
	"github.com/zkctl/zkctl/pkg/server/inspect"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// serverOptions are the flags of the commands under `zkctl server`.
type serverOptions struct {
	cmdutil.RescueOptions
	env          cmdutil.Environment
	config       string
	pidFile      string
	logFile      string
	logFormat    string // text or json
	logLevel     string
	wait         time.Duration
	tls          target.TLSFlags // of status
	defines      cli.StringSlice
	showWarnings bool // about the configuration
}

const pidFileEnv = "ZOOPIDFILE"

func (o *serverOptions) configFlags() []cli.Flag {
	path, _ := o.env.ZooCfg()
	return []cli.Flag{
		&cli.StringFlag{Name: "config", Aliases: []string{"c"}, Usage: "`FILE` configuration", Destination: &o.config, Value: path, DefaultText: "$ZOOCFGDIR/$ZOOCFG or zoo.cfg"},
		&cli.StringFlag{Name: "pid-file", Usage: "`FILE` process ID (default dataDir/" + daemon.PIDFileName + ")", Destination: &o.pidFile, EnvVars: []string{pidFileEnv}},
	}
}

// logFlags returns the flags for logging; file is the default of --log-file in the help.
func (o *serverOptions) logFlags(file string) []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "log-file", Usage: "`FILE` log file, rotated (default " + file + ")", Destination: &o.logFile},
		&cli.StringFlag{Name: "log-format", Usage: "`FORMAT` text or json", Value: "text", Destination: &o.logFormat},
		&cli.StringFlag{Name: "log-level", Usage: "`LEVEL` debug, info, warn or error", Value: "info", Destination: &o.logLevel},
	}
}

// load takes the configuration from the flag or the first argument, as
// zkServer.sh does, and prints warnings about it.
func (o *serverOptions) load(c *cli.Context) (*config.Config, error) {
	cfg, err := o.read(c)
	if err != nil {
		return nil, err
	}
	return cfg, o.locate(cfg)
}

// loadToRun is like load, for a command that gives the name of zoo.cfg to a server.
func (o *serverOptions) loadToRun(c *cli.Context) (*config.Config, error) {
	if err := input.NeedFile(cmp.Or(c.Args().First(), o.config), "the server reads its zoo.cfg again later"); err != nil {
		return nil, err
	}
	return o.load(c)
}

// loadNamed is like load, for a command whose arguments do not name zoo.cfg.
func (o *serverOptions) loadNamed(c *cli.Context) (*config.Config, error) {
	cfg, err := o.readFile(cmdutil.CommandPath(c))
	if err != nil {
		return nil, err
	}
	return cfg, o.locate(cfg)
}

// remedy says what to do after a change of the server's data has failed.
func (o *serverOptions) remedy(err error) string {
	switch {
	case errors.Is(err, inspect.ErrInUse):
		if pid, _ := daemon.Running(o.pidFile); pid == 0 && !errors.Is(err, disk.ErrLocked) { // it has neither lock, so it is Apache's
			return "stop Apache ZooKeeper with its service manager, or with zkctl stop --only NAME -i hosts.yaml, and run this command again"
		}
		return "zkctl server stop --config " + shellquote.Word(o.config)
	case errors.Is(err, fs.ErrPermission):
		return target.AsRoot
	}
	return "the same command again"
}

// loadRunning is load for a server that may run already: a zoo.cfg that was
// broken since it started must not prevent stopping it.
func (o *serverOptions) loadRunning(c *cli.Context) (*config.Config, error) {
	cfg, err := o.read(c)
	if err != nil {
		var usage cmdutil.UsageError
		if errors.As(err, &usage) || cfg == nil || cfg.DataDir == "" && o.pidFile == "" {
			return nil, err
		}
		fmt.Fprintf(o.env.Stderr, "zkctl: warning: %v\n", err)
	}
	return cfg, o.locate(cfg)
}

// read reads the configuration. With an error it may still return the settings that
// are valid.
func (o *serverOptions) read(c *cli.Context) (*config.Config, error) {
	if c.NArg() > 1 {
		return nil, cmdutil.Usagef("%d arguments; name at most one zoo.cfg", c.NArg())
	}
	if c.Args().Present() {
		o.config = input.Path(c.Args().First())
	}
	return o.readFile(cmdutil.CommandPath(c))
}

// readFile reads the configuration that the flag names, for a command.
func (o *serverOptions) readFile(command string) (*config.Config, error) {
	path, err := filepath.Abs(o.config)
	if err != nil {
		return nil, err
	}
	o.config = path
	sources, flagErr := o.sources()
	cfg, warnings, err := config.Load(path, sources...)
	if o.showWarnings {
		o.warn(append(warnings, o.shellFileWarnings()...))
	}
	var unread *fs.PathError
	switch {
	case errors.As(err, &unread) && unread.Path == path:
		return nil, target.UnreadConfig(unread, "name the server's zoo.cfg, as with: "+command+" --config /etc/zkctl/zoo.cfg")
	case err != nil:
		return cfg, target.UnreadConfig(err, "fix "+path)
	}
	return cfg, flagErr
}

func (o *serverOptions) warn(warnings []config.Warning) {
	for _, w := range warnings {
		fmt.Fprintf(o.env.Stderr, "zkctl: warning: %s\n", w)
	}
}

// locate makes the paths of the server's files absolute.
func (o *serverOptions) locate(cfg *config.Config) (err error) {
	if err := input.NeedFile(o.pidFile, "a server locks its pid file"); err != nil {
		return err
	}
	if o.pidFile, err = filepath.Abs(cmp.Or(o.pidFile, filepath.Join(cfg.DataDir, daemon.PIDFileName))); err != nil {
		return err
	}
	if o.logFile != "" {
		o.logFile, err = filepath.Abs(o.logFile)
	}
	return err
}

// zooCfgArgs is the usage of commands whose argument is a zoo.cfg, as for zkServer.sh.
const zooCfgArgs = "[zoo.cfg]"

// ServerCommand returns zkctl server.
func ServerCommand(env cmdutil.Environment) *cli.Command {
	return &cli.Command{
		Name: "server", Usage: "run, start and stop a single server, like zkServer.sh",
		Subcommands: onLinux(
			recorded(env, serverStart(env)), serverForeground(env), recorded(env, serverStop(env)), recorded(env, serverRestart(env)),
			serverStatus(env), serverPrintCmd(env), serverConfig(env), serverCheck(env), recorded(env, serverLogLevel(env)), recorded(env, serverHandOver(env)), recorded(env, serverReload(env)), serverForecast(env),
			serverNewKey(env), serverNewCertificate(env), serverMigrateData(env), serverSendHistory(env), serverBackup(env),
			recorded(env, serverRejoin(env)), recorded(env, serverReplaced(env)), recorded(env, serverRestore(env)), recorded(env, serverForceNewEnsemble(env)),
		),
	}
}

// onLinux makes subcommands of zkctl server fail on other systems than Linux, except for a temporary server.
func onLinux(commands ...*cli.Command) []*cli.Command {
	for _, c := range commands {
		c.Before = func(line *cli.Context) error {
			if line.Bool(temporaryFlag) {
				return nil
			}
			return cmdutil.NeedsLinux("zkctl server "+c.Name, "run it on the server's host; from here, use zkctl install, start, stop and status with an inventory")
		}
	}
	return commands
}

func serverStart(env cmdutil.Environment) *cli.Command {
	o := &serverOptions{env: env}
	return &cli.Command{
		Name: "start", Usage: "start the server in the background and wait until it is up", ArgsUsage: zooCfgArgs,
		Flags:  append(append(o.settingFlags(), o.logFlags("dataDir/zkctl.log")...), o.waitFlag("`TIME` how long the server may take to start", 2*time.Minute), hostrun.UnaskedFlag()),
		Action: func(c *cli.Context) error { return o.start(c) },
	}
}

func (o *serverOptions) waitFlag(usage string, value time.Duration) cli.Flag {
	return &cli.DurationFlag{Name: "wait", Usage: usage, Value: value, Destination: &o.wait}
}

func (o *serverOptions) start(c *cli.Context) error {
	if err := o.checkLog(new(slog.LevelVar)); err != nil {
		return err
	}
	o.showWarnings = true
	cfg, err := o.loadToRun(c)
	if err != nil {
		return err
	}
	if err := o.checkNotInMemory(c.Context, "start"); err != nil {
		return err
	}
	if o.logFile == "" {
		if o.logFile, err = filepath.Abs(filepath.Join(cfg.DataDir, "zkctl.log")); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(filepath.Dir(o.logFile), 0o755); err != nil {
		return err
	}
	out, err := os.OpenFile(o.logFile, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o640) // messages and audit lines have paths
	if err != nil {
		return fmt.Errorf("log file: %w", err)
	}
	defer out.Close()
	argv, err := o.foregroundArgv()
	if err != nil {
		return err
	}
	if trial.Asked(o.env.Getenv(trial.Variable)) {
		fmt.Fprintln(o.env.Stdout, "trial: the server can be started; it was not")
		return nil
	}
	argv = o.outlasting(c.Context, argv)
	fmt.Fprintf(o.env.Stdout, "Starting zkctl server with %s ... ", o.config)
	ctx, cancel := context.WithTimeout(c.Context, o.wait)
	defer cancel()
	pid, err := daemon.Spawn(ctx, argv, out)
	if err != nil {
		fmt.Fprintln(o.env.Stdout, "FAILED")
		return decodeError(err, "look into "+o.logFile)
	}
	fmt.Fprintf(o.env.Stdout, "STARTED (process %d)\n", pid)
	return nil
}

// foregroundArgv is the command that runs this server in the foreground.
func (o *serverOptions) foregroundArgv() ([]string, error) {
	exe, err := os.Executable()
	if err != nil {
		return nil, err
	}
	argv := []string{exe, "server", foregroundCommand, "--config", o.config, "--pid-file", o.pidFile, "--log-format", o.logFormat, "--log-level", o.logLevel}
	if o.logFile != "" {
		argv = append(argv, "--log-file", o.logFile)
	}
	for _, d := range o.defines.Value() {
		argv = append(argv, "-"+cmdutil.DefineFlag, d)
	}
	return argv, nil
}

const foregroundCommand = "start-foreground"

func serverForeground(env cmdutil.Environment) *cli.Command {
	o := &serverOptions{env: env}
	return &cli.Command{
		Name: foregroundCommand, Usage: "run the server in the foreground, as systemd does", ArgsUsage: zooCfgArgs,
		Flags: slices.Concat(o.settingFlags(), o.logFlags("standard error"), []cli.Flag{
			&cli.BoolFlag{Name: temporaryFlag, Usage: "run a server for a test, which keeps nothing"},
			&cli.IntFlag{Name: portFlag, Usage: "`N` client port of --temporary (default 0, a free one)"},
			&cli.IntFlag{Name: canResumeFlag, Hidden: true, Usage: "`FORMAT` only check for a restart in place"},
		}),
		Action: func(c *cli.Context) error {
			switch {
			case c.Bool(temporaryFlag):
				return o.temporary(c)
			case c.IsSet(portFlag):
				return cmdutil.Usagef("--port needs --temporary: other servers have clientPort in their zoo.cfg")
			}
			return o.foreground(c)
		},
	}
}

func serverStop(env cmdutil.Environment) *cli.Command {
	o := &serverOptions{env: env}
	return &cli.Command{
		Name: "stop", Usage: "stop the server", ArgsUsage: zooCfgArgs,
		Flags:  append(append(o.configFlags(), o.RescueFlags(rescueUsage)...), o.waitFlag("`TIME` kill the server if it still runs after TIME", 30*time.Second), hostrun.UnaskedFlag()),
		Action: func(c *cli.Context) error { return o.stop(c) },
	}
}

func (o *serverOptions) stop(c *cli.Context) error {
	if err := o.CheckRescue(); err != nil {
		return err
	}
	cfg, err := o.loadRunning(c)
	if err != nil {
		return err
	}
	if o.Rescue {
		return o.rescueAndStop(c.Context, cfg)
	}
	if err := o.checkNotInMemory(c.Context, "stop"); err != nil {
		return err
	}
	pid, killed, err := daemon.Stop(c.Context, o.pidFile, o.wait)
	switch {
	case errors.Is(err, syscall.EPERM):
		return &problem.Problem{Op: "stop", Err: err, Do: "run it as the user that started the server, or with sudo"}
	case err != nil:
		return err
	case pid == 0:
		fmt.Fprintf(o.env.Stdout, "no server to stop: none uses %s\n", o.pidFile)
	case killed:
		fmt.Fprintf(o.env.Stdout, "Stopped process %d: killed after %v\n", pid, o.wait)
	default:
		fmt.Fprintf(o.env.Stdout, "Stopped process %d\n", pid)
	}
	return nil
}

func serverStatus(env cmdutil.Environment) *cli.Command {
	o := &serverOptions{env: env}
	return &cli.Command{
		Name: "status", Usage: "show whether the server serves, and its mode", ArgsUsage: zooCfgArgs,
		Flags: slices.Concat(o.configFlags(), o.tls.Flags(), []cli.Flag{o.waitFlag("`TIME` how long to wait for the answer", 5*time.Second)}),
		Action: func(c *cli.Context) error {
			if !c.IsSet("config") {
				o.config = env.OwnZooCfg()
			}
			cfg, err := o.loadRunning(c)
			if err != nil {
				return err
			}
			return o.tellStatus(c.Context, cfg)
		},
	}
}

func (o *serverOptions) tellStatus(ctx context.Context, cfg *config.Config) error {
	subject := "The server"
	pid, err := daemon.Running(o.pidFile)
	hidden := errors.Is(err, fs.ErrPermission) // a user without access to the pid file can still ask the server
	switch {
	case err != nil && !hidden:
		return err
	case pid != 0:
		subject = fmt.Sprintf("Process %d", pid)
	}
	if p := o.findWithoutFiles(ctx); p != nil {
		defer p.Close()
		printCondition(o.env.Stdout, filesGoneOf(p))
		fmt.Fprintf(o.env.Stdout, "Process %d runs but does not serve clients.\n", p.PID)
		return cmdutil.ExitError(cmdutil.ExitNotServing)
	}
	if err := cmdutil.FindClientPort(cfg); err != nil {
		fmt.Fprintf(o.env.Stdout, "Client port not found: %v\n", err)
		return cmdutil.ExitError(cmdutil.ExitNotServing)
	}
	t, err := o.tls.Local(cfg)
	if err != nil {
		return err
	}
	host, port, _ := net.SplitHostPort(t.Address)
	fmt.Fprintf(o.env.Stdout, "Client port found: %s. Client address: %s. Client SSL: %t.\n", port, host, t.TLS != nil)
	ctx, cancel := context.WithTimeout(ctx, o.wait)
	defer cancel()
	status := t.Client(o.wait).Status(ctx, t.Address)
	for _, c := range status.Conditions {
		printCondition(o.env.Stdout, c)
	}
	switch {
	case status.State == fourletter.Serving:
		fmt.Fprintf(o.env.Stdout, "Mode: %s\n", status.Role)
		return nil
	case status.State == fourletter.NotServing && len(status.Conditions) > 0:
		fmt.Fprintf(o.env.Stdout, "%s runs but does not serve clients.\n", subject)
	case status.State == fourletter.NotServing:
		fmt.Fprintf(o.env.Stdout, "%s runs but does not serve clients: it has no leader yet, or no quorum.\n", subject)
	case hidden:
		fmt.Fprintf(o.env.Stdout, "No server answers (%v), and your account cannot check whether one runs: %v\n", status.Err, err)
	case pid == 0:
		fmt.Fprintf(o.env.Stdout, "No server runs with %s.\n", o.config)
	default:
		fmt.Fprintf(o.env.Stdout, "%s runs but does not answer: %v\n", subject, status.Err)
	}
	return cmdutil.ExitError(cmdutil.ExitNotServing)
}

func printCondition(w io.Writer, c condition.Condition) {
	fmt.Fprintf(w, "Condition: %s (%s): %s\n", c.Code, c.Gravity, c.Text)
	if c.Do != "" {
		fmt.Fprintf(w, "  try: %s\n", c.Do)
	}
}

func serverPrintCmd(env cmdutil.Environment) *cli.Command {
	o := &serverOptions{env: env}
	return &cli.Command{
		Name: "print-cmd", Usage: "print the command that runs the server in the foreground", ArgsUsage: zooCfgArgs,
		Flags: append(o.settingFlags(), o.logFlags("standard error")...),
		Action: func(c *cli.Context) error {
			if _, err := o.loadToRun(c); err != nil {
				return err
			}
			argv, err := o.foregroundArgv()
			if err != nil {
				return err
			}
			_, err = io.WriteString(o.env.Stdout, o.environmentWords()+shellquote.Script(argv...)+"\n")
			return err
		},
	}
}
