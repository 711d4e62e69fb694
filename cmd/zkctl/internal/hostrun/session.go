package hostrun

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/health"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/plaintext"
)

// Report holds the fields that the reports of these commands have in common.
type Report struct {
	Ensemble   string `json:"ensemble"`
	EnsembleID string `json:"ensembleId"`
	Log        string `json:"log"` // path of the log of this run
	Error      string `json:"error,omitempty"`

	Unreachable []install.Unreachable `json:"unreachable,omitempty"` // hosts that the run continued without
	Undoes      []install.Undo        `json:"undoes,omitempty"`      // revisions whose changes the inventory lacks
}

func (r *Report) common() *Report { return r }

// Run connects to the hosts and calls steps, which fills in report. With -o json and -o yaml it prints the report.
func (o *Options) Run(ctx context.Context, report interface{ common() *Report }, steps func(*Session) error) (err error) {
	if invoked := cmdutil.Invoked(ctx); invoked.ChangesHosts(o.Command) {
		defer invoked.InterruptOnHangup()()
	}
	o.Env.Inventory = target.InventoryArgs(o.Inventories.Value()) // also hosts.yaml, if the command has taken it by itself
	cmdutil.Invoked(ctx).Inventory = o.Env.Inventory
	s, err := o.open(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	common := report.common()
	common.Ensemble, common.Log, common.Unreachable = s.Servers()[0].Ensemble, s.logPath, s.Unreachable()
	common.EnsembleID, common.Undoes = s.EnsembleID(), s.Undone()
	if !o.EditsLater {
		o.ShowUndone(s)
	}
	err = steps(s)
	s.Console.Explain(err)
	var status cmdutil.ExitError
	if err != nil && !errors.As(err, &status) {
		common.Error = problem.Message(err)
		s.Console.Say("log of this run: %s\n", s.logPath)
	}
	if o.Output != ui.OutputTable {
		s.Console.Say("")
		err = errors.Join(err, o.Output.Print(o.Env.Stdout, report, nil))
	}
	return err
}

// ShowUndone says, before any plan, whose changes the inventory lacks.
func (o *Options) ShowUndone(s *Session) {
	if o.Output != ui.OutputTable || len(s.Undone()) == 0 {
		return
	}
	s.Console.Say("")
	for _, u := range s.Undone() {
		fmt.Fprintln(o.Env.Stdout, ui.ScreenOf(o.Env).Paint(ui.ToneWarn, "outdated inventory: "+DescribeUndo(u)))
		for _, change := range u.Changes {
			fmt.Fprintf(o.Env.Stdout, "  %s\n", plaintext.Of(change))
		}
	}
}

// DescribeUndo says which revision an outdated inventory would undo.
func DescribeUndo(u install.Undo) string {
	text := fmt.Sprintf("it would undo revision %d, which %s applied on %s UTC", u.Revision, u.Author, u.Time.UTC().Format(time.DateTime))
	if u.Command != "" {
		text += " with " + u.Command
	}
	return plaintext.Of(text)
}

// Session is a connection to the hosts, with the log and the progress output of one command.
type Session struct {
	*install.Session
	env     cmdutil.Environment
	Console *ui.Console
	logPath string
	close   []func() error
	opened  install.Options
	hosts   sync.Map // the transport.Host of each machine
	rolled  bool     // the command has restarted servers
}

// Close closes the connections and the log.
func (s *Session) Close() error {
	var errs []error
	for _, f := range slices.Backward(s.close) {
		errs = append(errs, f())
	}
	return errors.Join(errs...)
}

// load reads the inventory. Commands that do not write the configuration of a server do not need its secrets.
func (o *Options) load() (*inventory.Inventory, []inventory.Server, error) {
	if o.Command == pastCommand {
		return target.LoadServersFor(o.Env, o.Inventories.Value(), target.HostSections()...)
	}
	if slices.Contains([]string{"start", "stop", "restart", "leader", "backup", "tls-status", "uninstall"}, o.Command) {
		return target.LoadServersFor(o.Env, o.Inventories.Value(), target.HostSections("purge", "config", "auth")...)
	}
	return target.LoadServers(o.Env, o.Inventories.Value())
}

// warningsOf returns the warnings of an inventory. If an edit is still to be written, those that the file has already keep
// their lines in it.
func warningsOf(inv, unedited *inventory.Inventory) []inventory.Problem {
	if unedited == nil {
		return inv.Warnings
	}
	out, left := slices.Clone(inv.Warnings), slices.Clone(unedited.Warnings)
	for i, w := range out {
		if at := slices.IndexFunc(left, func(o inventory.Problem) bool { return o.Message == w.Message }); at >= 0 {
			out[i] = left[at]
			left = slices.Delete(left, at, at+1)
		}
	}
	return out
}

// absolute returns the absolute paths of files, or nil if one of them is a pipe.
func absolute(files []string) (paths []string) {
	for _, file := range files {
		path, err := filepath.Abs(file)
		if info, missing := os.Stat(file); err != nil || missing != nil || !info.Mode().IsRegular() || path == "/dev/stdin" {
			return nil
		}
		paths = append(paths, path)
	}
	return paths
}

// open loads the inventory, opens the log and connects to the hosts.
func (o *Options) open(ctx context.Context) (_ *Session, err error) {
	inv, servers, err := o.load()
	if err == nil {
		err = refuseApache(o.Command, servers)
	}
	var unedited *inventory.Inventory
	if err == nil && o.Edit != nil {
		unedited = inv
		inv, err = o.Edit.Load(target.InventoryOptions(o.Env))
	}
	if err != nil {
		return nil, err
	}
	for _, w := range warningsOf(inv, unedited) {
		fmt.Fprintf(o.Env.Stderr, "warning: %s\n", w)
	}
	s := &Session{env: o.Env, Console: ui.NewConsole(o.Env, o.Output)}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
		}
	}()
	if o.quiet {
		s.Console.OnlySlow()
	}
	s.Console.Summarize(o.verbose)
	s.close = append(s.close, s.Console.Close)
	logger, err := s.openLog(o.Command)
	if err != nil {
		return nil, err
	}
	opts := install.Options{
		Inventory: inv, Only: o.OnlyHosts(), Parallel: o.Parallel, Timeout: o.Timeout, TakeOver: o.TakeOver,
		StartEmpty: o.startEmpty, IgnoreData: o.IgnoreData.Value(), BreakLock: o.breakLock, SkipUnreachable: o.SkipAway, OnlyStops: o.Command == "stop", Owner: Owner(), Logger: logger,
		Reporter: install.Reporters{s.Console, install.LogReporter{Logger: logger}},
		Lock:     cmdutil.Invoked(ctx).ChangesHosts(o.Command), Command: cmdutil.Invoked(ctx).String(), Version: o.Env.Build.Version,
		AllowDowngrade: o.Downgrade, AllowLockout: o.Lockout, CloseConnections: o.Close, Credentials: o.SuperUser, Edit: o.Edit,
		Revert: o.revert, Unedited: unedited, Edited: o.Edited, KeepFacts: o.KeepFacts,
	}
	if slices.Contains([]string{"install", "plan", "remove"}, o.Command) { // not recover, whose lost hosts have another history
		opts.InventoryFiles = absolute(cmdutil.InventoryPaths(o.Env, o.Inventories.Value()))
	}
	if o.Routine {
		opts.FollowMembers = o.Warner(s.Console)
	}
	if o.ownBinary && o.Binary == "" {
		if o.Binary, err = os.Executable(); err != nil {
			return nil, &problem.Problem{Op: "find the running zkctl", Err: err, Do: "name it with --binary"}
		}
	}
	if o.Binary != "" {
		if opts.Binary, err = install.OpenBinary(o.Binary); err != nil {
			return nil, err
		}
		s.close = append(s.close, opts.Binary.Close)
	}
	dialer := o.Dialer(s.Console, logger)
	s.close = append(s.close, dialer.Close)
	opts.Connect = install.Connector{Dialer: dialer, Prompter: s.Console.Prompter(o.OnePassword)}.Connect
	opts.Connect = s.remembering(opts.Connect)
	s.opened = opts
	s.Session, err = install.Open(ctx, opts)
	if s.Console.Explain(err); err != nil {
		return nil, err
	}
	s.close = append(s.close, s.Session.Close)
	return s, nil
}

// Warner returns a function that prints a warning between the lines of a console.
func (o *Options) Warner(console *ui.Console) func(string) {
	return func(warning string) {
		console.Say("")
		fmt.Fprintf(o.Env.Stderr, "warning: %s\n", warning)
	}
}

// openLog creates the log of this run. Only its owner can read it.
func (s *Session) openLog(command string) (*slog.Logger, error) {
	dir := filepath.Join(s.env.Getenv("HOME"), ".zkctl", "log")
	if state := s.env.Getenv("XDG_STATE_HOME"); filepath.IsAbs(state) {
		dir = filepath.Join(state, "zkctl", "log")
	}
	fail := func(err error) (*slog.Logger, error) {
		return nil, &problem.Problem{Op: "write the log of this run", Err: err, Do: "set XDG_STATE_HOME to a directory that you may write to"}
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fail(err)
	}
	name := fmt.Sprintf("%s-%s.log", time.Now().UTC().Format("20060102T150405.000Z"), command)
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return fail(err)
	}
	s.logPath = f.Name()
	s.close = append(s.close, f.Close)
	logger := slog.New(slog.NewTextHandler(f, &slog.HandlerOptions{Level: slog.LevelDebug}))
	logger.Info("run", "command", command, "version", s.env.Build.Version, "commit", s.env.Build.Commit)
	return logger, nil
}

// Approve asks the user for permission, unless --yes was given. Without a terminal it returns an error.
func (o *Options) Approve(ctx context.Context, s *Session, question string) error {
	if o.Yes {
		return nil
	}
	if !s.Console.Interactive() {
		return &problem.Problem{Op: o.Command, Err: errors.New("nothing was changed: there is no terminal to ask on"), Do: "add --yes to go ahead without asking"}
	}
	answer, err := s.Console.Ask(ctx, question+" [y/N] ")
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if a := strings.ToLower(answer); a != "y" && a != "yes" {
		return errors.New("nothing was changed: the answer was not yes")
	}
	return nil
}

// Incomplete prints for each host what was done and what was not, and returns the error of a run that failed with err.
func (o *Options) Incomplete(s *Session, result install.Result, err error) error {
	told := []error{err}
	for _, h := range result.Hosts {
		left := ""
		if len(h.NotDone) > 0 {
			left = fmt.Sprintf(", %d not done", len(h.NotDone))
		}
		s.Console.Say("%s: %d of %d changes done%s\n", h.Host, len(h.Done), len(h.Done)+len(h.NotDone), left)
		if !strings.Contains(err.Error(), h.Error) {
			s.Console.Say("  failed: %s\n", strings.ReplaceAll(h.Error, "\n", "\n  "))
			told = append(told, errors.New(h.Error))
		}
		for _, n := range h.NotDone {
			if o.verbose {
				s.Console.Say("  not done: %s\n", n)
			}
		}
	}
	if len(told) > 1 { // so that the end of the run does not print them again
		s.Console.Explain(errors.Join(told...))
	}
	return fmt.Errorf("not everything was done; fix this and run the command again:\n%w", err)
}

// Verify waits until the servers serve, and shows the status of the ensemble.
func (o *Options) Verify(ctx context.Context, s *Session) (*health.EnsembleReport, error) {
	ensemble, err := s.settled(ctx)
	found, showErr := o.showStatus(ctx, s, ensemble)
	return new(found.Report()), errors.Join(showErr, err)
}

// showStatus prints the status table of the ensemble, except with -o json and -o yaml.
func (o *Options) showStatus(ctx context.Context, s *Session, e fourletter.Ensemble) (*health.Survey, error) {
	found := health.SurveyOf(ctx, s.Session, target.InventoryArgs(cmdutil.InventoryPaths(o.Env, o.Inventories.Value())), e)
	if o.Output != ui.OutputTable {
		return found, nil
	}
	s.Console.Say("")
	err := found.Write(o.Env.Stdout, ui.ScreenOf(o.Env))
	if s.rolled && err == nil {
		err = suggestBalance(o.Env.Stdout, e, found.Facts.Inventory)
	}
	return found, err
}

// refuseApache returns an error if a command cannot work with the servers of Apache ZooKeeper in an inventory. A command
// that is not listed here is refused.
func refuseApache(command string, servers []inventory.Server) error {
	if slices.Contains([]string{"start", "stop", "restart", "backup", "plan", "install", "uninstall", "migrate", pastCommand}, command) {
		return nil
	}
	name, instead := strings.ReplaceAll(command, "-", " "), ""
	switch command {
	case "leader":
		name, instead = "leader move", "zkctl restart --only LEADER makes the others elect a new one"
	case "reconfig":
		instead = "with reconfigEnabled, the command reconfig of zkctl shell changes the members; run zkctl adopt again afterwards"
	case "upgrade", "rollback":
		instead = "zkctl install updates the program on the hosts"
	}
	err := install.RefuseApache("zkctl "+name, servers)
	if err == nil || instead == "" {
		return err
	}
	return &problem.Problem{Err: err, Do: instead}
}

// remembering returns a function that keeps its connections for [Session.Lend].
func (s *Session) remembering(connect install.Connect) install.Connect {
	return func(ctx context.Context, v inventory.Server, name string) (transport.Host, error) {
		host, err := connect(ctx, v, name)
		if err == nil {
			s.hosts.Store(v.Machine(), host)
		}
		return host, err
	}
}

// Lend is an [install.Connect] for readers. It returns the session's connections, so nobody is asked for a password again.
func (s *Session) Lend(_ context.Context, v inventory.Server, _ string) (transport.Host, error) {
	stored, _ := s.hosts.Load(v.Machine())
	if host, ok := stored.(transport.Host); ok {
		return transport.Shared(host), nil
	}
	return nil, errors.New("not connected")
}

// PlanAfresh returns what zkctl plan would show now. It reads the inventory and the hosts again, over the connections of s.
func (o *Options) PlanAfresh(ctx context.Context, s *Session) (_ install.Plan, err error) {
	opts := s.opened
	opts.Connect, opts.Reporter, opts.Lock, opts.Edit, opts.Unedited = s.Lend, install.LogReporter{Logger: opts.Logger}, false, nil, nil
	if opts.Inventory, _, err = o.load(); err != nil {
		return install.Plan{}, err
	}
	fresh, err := install.Open(ctx, opts)
	if err != nil {
		return install.Plan{}, err
	}
	plan, err := fresh.Plan(ctx)
	return plan, errors.Join(err, fresh.Close())
}
