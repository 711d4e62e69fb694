package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/plaintext"
)

// hostReport holds the fields that the reports of these commands have in common.
type hostReport struct {
	Ensemble   string `json:"ensemble"`
	EnsembleID string `json:"ensembleId"`
	Log        string `json:"log"` // path of the log of this run
	Error      string `json:"error,omitempty"`

	Unreachable []install.Unreachable `json:"unreachable,omitempty"` // hosts that the run continued without
	Undoes      []install.Undo        `json:"undoes,omitempty"`      // revisions whose changes the inventory lacks
}

func (r *hostReport) common() *hostReport { return r }

// run connects to the hosts and calls steps, which fills in report. With -o json and -o yaml it prints the report.
func (o *hostOptions) run(ctx context.Context, report interface{ common() *hostReport }, steps func(*hostSession) error) (err error) {
	s, err := o.open(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	common := report.common()
	common.Ensemble, common.Log, common.Unreachable = s.Servers()[0].Ensemble, s.logPath, s.Unreachable()
	common.EnsembleID, common.Undoes = s.EnsembleID(), s.Undone()
	if !o.editsLater {
		o.showUndone(s)
	}
	err = steps(s)
	var status exitError
	if err != nil && !errors.As(err, &status) {
		common.Error = err.Error()
		s.console.say("log of this run: %s\n", s.logPath)
	}
	if o.output != outputTable {
		err = errors.Join(err, o.output.print(o.env.stdout, report, nil))
	}
	return err
}

// showUndone says, before any plan, whose changes the inventory lacks.
func (o *hostOptions) showUndone(s *hostSession) {
	if o.output != outputTable || len(s.Undone()) == 0 {
		return
	}
	s.console.say("")
	for _, u := range s.Undone() {
		fmt.Fprintln(o.env.stdout, o.env.screen().paint(toneWarn, "outdated inventory: "+describeUndo(u)))
		for _, change := range u.Changes {
			fmt.Fprintf(o.env.stdout, "  %s\n", plaintext.Of(change))
		}
	}
}

func describeUndo(u install.Undo) string {
	text := fmt.Sprintf("it would undo revision %d, which %s applied on %s UTC", u.Revision, u.Author, u.Time.UTC().Format(time.DateTime))
	if u.Command != "" {
		text += " with " + u.Command
	}
	return plaintext.Of(text)
}

// hostSession is a connection to the hosts, with the log and the progress output of one command.
type hostSession struct {
	*install.Session
	env     environment
	console *console
	logPath string
	close   []func() error
}

// Close closes the connections and the log.
func (s *hostSession) Close() error {
	var errs []error
	for _, f := range slices.Backward(s.close) {
		errs = append(errs, f())
	}
	return errors.Join(errs...)
}

// open loads the inventory, opens the log and connects to the hosts.
func (o *hostOptions) open(ctx context.Context) (_ *hostSession, err error) {
	inv, _, err := loadServers(o.env, o.inventories.Value())
	var unedited *inventory.Inventory
	if err == nil && o.edit != nil {
		unedited = inv
		inv, err = o.edit.Load(inventoryOptions(o.env))
	}
	if err != nil {
		return nil, err
	}
	for _, w := range inv.Warnings {
		fmt.Fprintf(o.env.stderr, "warning: %s\n", w)
	}
	s := &hostSession{env: o.env, console: newConsole(o.env, o.output)}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
		}
	}()
	s.close = append(s.close, s.console.Close)
	logger, err := s.openLog(o.command)
	if err != nil {
		return nil, err
	}
	opts := install.Options{
		Inventory: inv, Only: o.onlyHosts(), Parallel: o.parallel, Timeout: o.timeout, TakeOver: o.takeOver,
		StartEmpty: o.startEmpty, IgnoreData: o.ignoreData.Value(), BreakLock: o.breakLock, SkipUnreachable: o.skipAway, Owner: owner(), Logger: logger,
		Reporter: install.Reporters{s.console, install.LogReporter{Logger: logger}},
		Lock:     invoked(ctx).changesHosts(o.command), Command: invoked(ctx).String(), Version: o.env.build.version,
		AllowDowngrade: o.downgrade, Credentials: o.superUser, Edit: o.edit,
		Revert: o.revert, Unedited: unedited, Edited: o.edited,
	}
	if o.binary != "" {
		if opts.Binary, err = install.OpenBinary(o.binary); err != nil {
			return nil, err
		}
		s.close = append(s.close, opts.Binary.Close)
	}
	dialer := o.dialer(s.console, logger)
	s.close = append(s.close, dialer.Close)
	opts.Connect = install.Connector{Dialer: dialer, Prompter: s.console.prompter(o.onePassword)}.Connect
	if s.Session, err = install.Open(ctx, opts); err != nil {
		return nil, err
	}
	s.close = append(s.close, s.Session.Close)
	return s, nil
}

// openLog creates the log of this run. Only its owner can read it.
func (s *hostSession) openLog(command string) (*slog.Logger, error) {
	dir := filepath.Join(s.env.getenv("HOME"), ".zkctl", "log")
	if state := s.env.getenv("XDG_STATE_HOME"); filepath.IsAbs(state) {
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
	logger.Info("run", "command", command, "version", s.env.build.version, "commit", s.env.build.commit)
	return logger, nil
}

// approve asks the user for permission, unless --yes was given. Without a terminal it returns an error.
func (o *hostOptions) approve(ctx context.Context, s *hostSession, question string) error {
	if o.yes {
		return nil
	}
	if !s.console.interactive() {
		return &problem.Problem{Op: o.command, Err: errors.New("nothing was changed: there is no terminal to ask on"), Do: "add --yes to go ahead without asking"}
	}
	answer, err := s.console.ask(ctx, question+" [y/N] ")
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if a := strings.ToLower(answer); a != "y" && a != "yes" {
		return errors.New("nothing was changed: the answer was not yes")
	}
	return nil
}

// incomplete prints for each host what was done and what was not, and returns the error of a run that failed with err.
func (o *hostOptions) incomplete(s *hostSession, result install.Result, err error) error {
	for _, h := range result.Hosts {
		s.console.say("%s: %d of %d changes done\n", h.Host, len(h.Done), len(h.Done)+len(h.NotDone))
		if h.Error != "" {
			s.console.say("  failed: %s\n", strings.ReplaceAll(h.Error, "\n", "\n  "))
		}
		for _, n := range h.NotDone {
			s.console.say("  not done: %s\n", n)
		}
	}
	return fmt.Errorf("not everything was done; fix this and run the command again:\n%w", err)
}

// verify waits until the servers serve, and shows the status of the ensemble.
func (o *hostOptions) verify(ctx context.Context, s *hostSession) (*ensembleReport, error) {
	ensemble, err := s.settled(ctx)
	found, showErr := o.showStatus(ctx, s, ensemble)
	return new(found.report()), errors.Join(showErr, err)
}

// showStatus prints the status table of the ensemble, except with -o json and -o yaml.
func (o *hostOptions) showStatus(ctx context.Context, s *hostSession, e fourletter.Ensemble) (*survey, error) {
	found := surveyOf(ctx, s.Servers(), e)
	found.flag = inventoryArgs(inventoryPaths(o.env, o.inventories.Value()))
	if o.output != outputTable {
		return found, nil
	}
	s.console.say("")
	return found, found.write(o.env.stdout, o.env.screen())
}
