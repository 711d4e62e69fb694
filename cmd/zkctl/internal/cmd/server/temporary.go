package server

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"os/signal"
	"strconv"
	"syscall"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/temporary"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/events"
)

const (
	temporaryFlag = "temporary"
	portFlag      = "port"
)

// checkTemporary refuses the flags and arguments that do not go with --temporary.
func (o *serverOptions) checkTemporary(c *cli.Context) error {
	switch port := c.Int(portFlag); {
	case c.IsSet("config") || c.Args().Present():
		return cmdutil.Usagef("--temporary reads no zoo.cfg: use --port N and -D NAME=VALUE")
	case o.pidFile != "" && o.pidFile != o.env.Getenv(pidFileEnv): // the variable is meant for another server
		return cmdutil.Usagef("--temporary writes no --pid-file: stop the server with a signal")
	case port < 0 || port > math.MaxUint16:
		return cmdutil.Usagef("--port %d: from 1 to %d, or 0 for a free one", port, math.MaxUint16)
	}
	return nil
}

// temporary runs a server for a test. It has no pid file or control socket, does not notify systemd, and takes no settings
// from the environment, because all of these may belong to an installed server.
func (o *serverOptions) temporary(c *cli.Context) (err error) {
	if err := o.checkTemporary(c); err != nil {
		return err
	}
	settings, err := o.defined()
	if err != nil {
		return err
	}
	if !c.IsSet("log-level") {
		o.logLevel = "warn"
	}
	// Neither a closed pipe nor a closed terminal may end the process before it has removed its data.
	signal.Ignore(syscall.SIGPIPE)
	ctx := c.Context
	if !signal.Ignored(syscall.SIGHUP) { // as under nohup
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
		defer stop()
	}
	dir, err := temporary.NewDir(os.TempDir())
	if err != nil {
		return &problem.Problem{Op: "create the data directory", Err: err, Do: "set TMPDIR to a directory that you can write to"}
	}
	defer func() {
		if left := dir.Remove(); left != nil {
			err = errors.Join(err, left)
		}
	}()
	cfg, warnings, err := temporary.Config(dir.Path(), settings)
	o.warn(warnings)
	if err != nil {
		return cmdutil.UsageError{Err: err}
	}
	cfg.ClientPort = c.Int(portFlag)
	err = o.serveTemporary(ctx, cfg)
	if errors.Is(err, syscall.EADDRINUSE) {
		return &problem.Problem{Op: "start", Err: err, Do: "another port; --port 0 takes a free one for clients"}
	}
	return err
}

// serveTemporary prints the address when the server serves, and returns when it has ended.
func (o *serverOptions) serveTemporary(ctx context.Context, cfg *config.Config) error {
	log, _, flushLog, err := o.openLog(o.newLogFile())
	if err != nil {
		return err
	}
	defer flushLog()
	record := events.Open(cfg.DataDir, log)
	defer record.Close()
	srv := server.New(cfg, server.Options{Version: o.env.Build.Server(), Logger: log, Events: record, OwnProcess: true,
		ClientAddr: net.JoinHostPort(cfg.ClientPortAddress, strconv.Itoa(cfg.ClientPort))})
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- srv.Run(ctx) }()
	if srv.WaitServing(ctx) == nil { // otherwise Run has the reason
		if _, err := fmt.Fprintln(o.env.Stdout, srv.Addr()); err != nil { // whoever wanted the server is gone
			cancel()
			<-ended
			return fmt.Errorf("print the address: %w", err)
		}
	}
	if err := <-ended; !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}
