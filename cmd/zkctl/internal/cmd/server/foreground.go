package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	sd "github.com/coreos/go-systemd/v22/daemon"
	"github.com/urfave/cli/v2"
	"gopkg.in/natefinch/lumberjack.v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/inplace"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/logqueue"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/daemon"
	"github.com/zkctl/zkctl/pkg/server/events"
	"github.com/zkctl/zkctl/pkg/server/pipeline"
)

// Rotation of a log file.
const (
	logMaxMB   = 64
	logBackups = 10
	logMaxDays = 30
)

// levelFile is next to the pid file. It holds the level that zkctl server log-level set.
const levelFile = "zkctl.loglevel"

// foreground runs the server until ctx ends.
func (o *serverOptions) foreground(c *cli.Context) error {
	daemon.Inherited(o.env.Getenv)
	o.showWarnings = o.env.Getenv(daemon.ReadyEnv) == "" // else the parent process showed them
	err := o.serve(c)
	if err != nil {
		daemon.Started(o.env.Getenv, encodeError(err))
	}
	return err
}

// tryMark separates the error from its remedy in the one line that a background server
// sends to its parent.
const tryMark = "; try: "

// encodeError converts an error for the parent process, which calls decodeError.
func encodeError(err error) error {
	text := err.Error()
	if p, ok := err.(*problem.Problem); ok { // the parent adds the operation
		text = p.Err.Error()
	}
	if do := problem.Remedy(err); do != "" {
		text += tryMark + do
	}
	return errors.New(text)
}

// decodeError converts the error of a background server into a problem. The remedy is
// otherwise if the server sent none.
func decodeError(err error, otherwise string) error {
	text, do, ok := strings.Cut(strings.TrimPrefix(err.Error(), daemon.ErrNotStarted.Error()+": "), tryMark)
	if !ok {
		do = otherwise
	}
	return &problem.Problem{Op: "start", Err: errors.New(text), Do: do}
}

// Advise adds a remedy to the errors that end a server.
func Advise(err error, cfg *config.Config) error {
	var differs *pipeline.DigestMismatchError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &differs) && !cfg.Distributed():
		dirs := shellquote.Paths(dataDirs(cfg)...)
		return &problem.Problem{Op: "serve", Err: err,
			Do: "zkctl txnlog verify " + dirs + ", and zkctl snapshot verify " + dirs + "; start it again, and restore a backup if zkctl status still says tree-differs"}
	case errors.Is(err, syscall.EADDRINUSE):
		return &problem.Problem{Op: "start", Err: err, Do: "stop that process, or set another port in " + cfg.File}
	case errors.Is(err, syscall.ENOSPC):
		return &problem.Problem{Op: "keep the log", Err: err,
			Do: "free space on the file systems of dataDir and dataLogDir (zkctl purge --dry-run --config " + shellquote.Word(cfg.File) + " shows what may go), then start again"}
	}
	return damaged(err, cfg)
}

func (o *serverOptions) serve(c *cli.Context) error {
	r, err := newRestarter(o.env.Getenv)
	if err != nil {
		return err
	}
	o.showWarnings = o.showWarnings && !c.IsSet(canResumeFlag)
	cfg, err := o.loadToRun(c)
	if err != nil {
		return err
	}
	warnings, err := cfg.ReadMyID()
	o.warn(warnings)
	if err != nil {
		return cmdutil.Faulty("start", err)
	}
	if c.IsSet(canResumeFlag) {
		return o.answerProbe(cfg, c.Int(canResumeFlag))
	}
	go r.unit() // while the data are loaded
	logFile := o.newLogFile()
	log, level, flushLog, err := o.openLog(logFile)
	if err != nil {
		return err
	}
	defer flushLog()
	pid, err := r.holdPIDFile(o.pidFile)
	if err != nil {
		return &problem.Problem{Op: "start", Err: err, Do: "zkctl server stop --config " + shellquote.Word(o.config) + ", or restart"}
	}
	stopRescue := func() {}
	defer func() {
		flushLog()        // first, because zkctl server stop returns when the pid file is free
		_ = pid.Release() // the file may be gone
		stopRescue()      // last, because the end of that socket lets the next server start
	}()
	record := events.Open(cfg.DataDir, log)
	defer record.Close()
	ctx, cancel := context.WithCancel(c.Context)
	defer cancel()
	go watchLevel(ctx, level, filepath.Join(filepath.Dir(o.pidFile), levelFile), log)
	srv := o.newServer(ctx, cfg, r, log, logFile, record)
	stopRescue = offerRescue(o.pidFile, srv, log)
	stopControl, err := daemon.Serve(ctx, o.socket(), func(ctx context.Context, command string) (string, error) { return control(ctx, srv, r, command) })
	if err != nil {
		stopControl = func() {}
		log.Warn("zkctl cannot move the leader from this server, or restart it in place", "err", err)
	}
	defer stopControl()
	server.TuneGC()
	relaxTimers()
	if err = srv.Run(ctx); err == nil && r.suspended != nil && ctx.Err() == nil {
		record.Stopped("restart in place")
		record.Close()
		stopControl()
		err = r.exec(ctx, pid, log, flushLog)
	}
	if ctx.Err() != nil && errors.Is(err, context.Canceled) { // it was stopped while it loaded its data
		err = nil
	}
	notify(log, sd.SdNotifyStopping)
	return logEnd(ctx, Advise(err, cfg), log, record)
}

func (o *serverOptions) newServer(ctx context.Context, cfg *config.Config, r *restarter, log *slog.Logger, logFile *lumberjack.Logger, record *events.Log) (srv *server.Server) {
	schedule := newPurgeSchedule(o.config)
	r.config, r.reread = cfg, func() (*config.Config, error) {
		sources, _ := o.sources() // they were valid at the start
		next, _, err := config.Load(o.config, sources...)
		if err == nil {
			_, err = next.ReadMyID()
		}
		return next, err
	}
	loading, loaded := context.WithTimeout(ctx, loadPatience)
	srv = server.New(cfg, server.Options{Version: o.env.Build.Server(), Logger: log, Events: record, OwnProcess: true, ScheduledBackup: scheduledBackup(o.config),
		SpareFiles: spareFiles(o.config, logFile), Resume: r.resumed, Suspended: func(st *inplace.State) { r.suspended = st },
		ScheduledPurge: schedule.keep, ScheduledKeepFor: schedule.keepFor, Ready: func() {
			if !cfg.Distributed() {
				awaitAlive(ctx, srv, log) // an ensemble's server waits for the others instead
			}
			r.unit() // whoever waits for the start may change the unit next
			daemon.Started(o.env.Getenv, nil)
			notify(log, sd.SdNotifyReady)
			close(r.started)
			loaded()
			go watchdog(ctx, srv, log)
			log.Info("started", "version", o.env.Build.Version, "client port", cfg.ClientPort, "secure client port", cfg.SecureClientPort, "config", o.config, "pid", os.Getpid())
		}})
	if r.resumed != nil { // for systemd, the server has started long ago
		r.resumed = nil
		go watchdog(loading, srv, log)
	}
	return srv
}

// loadPatience is how long a server that has restarted in place may load its data before systemd's watchdog ends it.
const loadPatience = 10 * time.Minute

// logEnd logs and records the end of the server, and returns err.
func logEnd(ctx context.Context, err error, log *slog.Logger, record *events.Log) error {
	if err == nil {
		log.Info("stopped")
		record.Stopped(context.Cause(ctx).Error())
		return nil
	}
	if do := problem.Remedy(err); do != "" {
		log.Error("stopped", "err", err, "try", do)
	} else {
		log.Error("stopped", "err", err)
	}
	record.Failed(err.Error())
	return err
}

// awaitAlive waits until a standalone server answers requests, so that clients can use it
// as soon as zkctl server start returns.
func awaitAlive(ctx context.Context, srv *server.Server, log *slog.Logger) {
	const patience = 10 * time.Second
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := srv.Alive(ctx); err != nil {
		log.Warn("does not answer yet", "err", err)
	}
}

// notify sends a state to systemd, if it started this process.
func notify(log *slog.Logger, state string) {
	if _, err := sd.SdNotify(false, state); err != nil {
		log.Warn("systemd was not notified", "err", err)
	}
}

// watchdog notifies systemd while the server responds, if the unit has a watchdog.
// systemd restarts a server that hangs.
func watchdog(ctx context.Context, srv *server.Server, log *slog.Logger) {
	every, err := sd.SdWatchdogEnabled(false)
	if err != nil || every <= 0 {
		return
	}
	tick := time.NewTicker(every / 3)
	defer tick.Stop()
	for {
		soon, cancel := context.WithTimeout(ctx, every/3)
		if err := srv.Alive(soon); err == nil {
			_, _ = sd.SdNotify(false, sd.SdNotifyWatchdog) // the next one makes up for a lost one
		} else if ctx.Err() == nil && soon.Err() != nil { // otherwise it is ending
			log.Error("the server hangs, so the watchdog of systemd is not notified", "err", err)
		}
		cancel()
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// newLogFile returns the file that the flags ask for, or nil. The first message opens it.
func (o *serverOptions) newLogFile() *lumberjack.Logger {
	if o.logFile == "" {
		return nil
	}
	return &lumberjack.Logger{Filename: o.logFile, MaxSize: logMaxMB, MaxBackups: logBackups, MaxAge: logMaxDays, Compress: true}
}

// openLog opens the log that the flags ask for. The function waits for the queued messages, and closes the file.
func (o *serverOptions) openLog(f *lumberjack.Logger) (*slog.Logger, *slog.LevelVar, func(), error) {
	level := new(slog.LevelVar)
	if err := o.checkLog(level); err != nil {
		return nil, nil, nil, err
	}
	var out io.Writer = o.env.Stderr
	closeLog := func() {}
	if f != nil {
		out, closeLog = f, func() { _ = f.Close() }
	}
	options := &slog.HandlerOptions{Level: level}
	log, queue := logqueue.New(out, func(w io.Writer) slog.Handler {
		if o.logFormat == "json" {
			return slog.NewJSONHandler(w, options)
		}
		return slog.NewTextHandler(w, options)
	})
	return log, level, func() {
		if queue.Flush() { // otherwise closing would hang too
			closeLog()
		}
	}, nil
}

// checkLog checks the flags on logging and sets the level.
func (o *serverOptions) checkLog(level *slog.LevelVar) error {
	if err := setLevel(level, o.logLevel); err != nil {
		return cmdutil.UsageError{Err: err}
	}
	if o.logFormat != "text" && o.logFormat != "json" {
		return cmdutil.Usagef("--log-format %q: text or json", o.logFormat)
	}
	return nil
}

func setLevel(level *slog.LevelVar, name string) error {
	var l slog.Level
	if err := l.UnmarshalText([]byte(name)); err != nil {
		return fmt.Errorf("log level %q: debug, info, warn or error", name)
	}
	level.Set(l)
	return nil
}

// watchLevel reads the log level from the level file after each SIGHUP.
func watchLevel(ctx context.Context, level *slog.LevelVar, path string, log *slog.Logger) {
	hup := make(chan os.Signal, 1)
	signal.Notify(hup, syscall.SIGHUP)
	defer signal.Stop(hup)
	for {
		select {
		case <-ctx.Done():
			return
		case <-hup:
		}
		text, err := limit.ReadFile(path, limit.Settings)
		if err == nil {
			err = setLevel(level, strings.TrimSpace(string(text)))
		}
		if err != nil {
			log.Warn("log level not changed", "err", err)
			continue
		}
		log.Log(ctx, level.Level(), "log level changed", "level", level.Level().String())
	}
}

func serverLogLevel(env cmdutil.Environment) *cli.Command {
	o := &serverOptions{env: env}
	return &cli.Command{
		Name: "log-level", Usage: "change the log level until the next restart", ArgsUsage: "LEVEL",
		Flags: o.configFlags(),
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 {
				return cmdutil.Usagef("name one level: debug, info, warn or error")
			}
			return o.changeLevel(c.Args().First())
		},
	}
}

func (o *serverOptions) changeLevel(name string) error {
	if err := setLevel(new(slog.LevelVar), name); err != nil {
		return cmdutil.UsageError{Err: err}
	}
	path, err := filepath.Abs(o.config)
	if err != nil {
		return err
	}
	if o.pidFile == "" {
		cfg, _, err := config.Load(path)
		if err != nil {
			return err
		}
		o.pidFile = filepath.Join(cfg.DataDir, daemon.PIDFileName)
	}
	pid, err := daemon.Running(o.pidFile)
	if err != nil {
		return err
	}
	if pid == 0 {
		return &problem.Problem{Op: "change the log level", Err: errors.New("no server runs with " + path), Do: "zkctl server start --log-level " + shellquote.Word(name)}
	}
	if err := os.WriteFile(filepath.Join(filepath.Dir(o.pidFile), levelFile), []byte(name+"\n"), 0o644); err != nil {
		return err
	}
	if err := syscall.Kill(pid, syscall.SIGHUP); err != nil {
		return fmt.Errorf("signal process %d: %w", pid, err)
	}
	_, err = fmt.Fprintf(o.env.Stdout, "process %d logs at level %s and above\n", pid, name)
	return err
}
