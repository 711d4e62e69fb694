package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/inplace"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/daemon"
	"github.com/zkctl/zkctl/pkg/server/events"
)

const keepFlag = "keep-connections"

func serverRestart(env cmdutil.Environment) *cli.Command {
	o := &serverOptions{env: env}
	return &cli.Command{
		Name: "restart", Usage: "stop and start the server", ArgsUsage: zooCfgArgs,
		Flags: append(slices.Concat(o.settingFlags(), o.logFlags("dataDir/zkctl.log"), o.RescueFlags(rescueUsage)),
			&cli.BoolFlag{Name: keepFlag, Usage: "restart in place: clients without TLS stay connected"},
			o.waitFlag("`TIME` how long stop and start may each take", 2*time.Minute), hostrun.UnaskedFlag()),
		Action: func(c *cli.Context) error {
			if err := o.checkLog(new(slog.LevelVar)); err != nil {
				return err
			}
			if i := slices.IndexFunc(startFlags(), c.IsSet); i >= 0 && c.Bool(keepFlag) {
				return cmdutil.Usagef("--%s keeps the flags of the running server, so it takes no %s", keepFlag, flagName(startFlags()[i]))
			}
			cfg, err := o.loadToRun(c)
			if err != nil { // nothing is stopped that cannot be started
				return err
			}
			if c.Bool(keepFlag) {
				return o.restartInPlace(c.Context, cfg)
			}
			if err := o.stop(c); err != nil {
				return err
			}
			return o.start(c)
		},
	}
}

// startFlags returns the flags of restart that need a new process.
func startFlags() []string {
	return []string{cmdutil.DefineFlag, "log-file", "log-format", "log-level", "rescue", "new-disk"}
}

func flagName(name string) string { return strings.Repeat("-", min(len(name), 2)) + name }

// restartInPlace returns when the next program has opened its ports.
func (o *serverOptions) restartInPlace(ctx context.Context, cfg *config.Config) error {
	const op = "restart in place"
	ctx, cancel := context.WithTimeout(ctx, o.wait)
	defer cancel()
	program, err := os.Executable()
	if err != nil {
		return err
	}
	pid, _ := daemon.Running(o.pidFile) // ask reports what is wrong
	former, err := o.ask(ctx, op, restartWord+" "+program, "an ordinary restart, which closes the connections")
	if err != nil {
		return err
	}
	for {
		if run, err := daemon.Ask(ctx, o.socket(), runWord); err == nil && run != former {
			break
		}
		if now, _ := daemon.Running(o.pidFile); now != pid {
			break
		}
		select {
		case <-ctx.Done():
			return &problem.Problem{Op: op, Err: fmt.Errorf("process %d has not finished its start: %w", pid, ctx.Err()), Do: "see the server's log"}
		case <-time.After(10 * time.Millisecond):
		}
	}
	if now, _ := daemon.Running(o.pidFile); now != pid {
		return &problem.Problem{Op: op, Err: fmt.Errorf("process %d has ended%s", pid, lastFailure(cfg)), Do: "see the server's log, and start the server"}
	}
	_, err = fmt.Fprintf(o.env.Stdout, "Restarted process %d in place\n", pid)
	return err
}

// lastFailure returns ": " and why the server could not start, or "" if it has not recorded that.
func lastFailure(cfg *config.Config) string {
	if all, _ := events.Read(cfg.DataDir); len(all) > 0 && all[len(all)-1].Kind == events.Stop && all[len(all)-1].Code != "" {
		return ": " + all[len(all)-1].Cause
	}
	return ""
}

// serverForecast returns the command with which a plan asks a server what a restart in place would do. It runs like a start.
func serverForecast(env cmdutil.Environment) *cli.Command {
	o := &serverOptions{env: env}
	var form ui.Output
	stdin := false
	return &cli.Command{
		Name: forecastWord, Hidden: true, Usage: "tell a plan what a restart in place would do", ArgsUsage: zooCfgArgs,
		Flags: append(o.configFlags(), form.Flag(), &cli.BoolFlag{Name: "stdin", Usage: "read the next text of zoo.cfg from standard input", Destination: &stdin}),
		Action: func(c *cli.Context) error {
			next, err := o.loadRunning(c)
			if err != nil {
				return err
			}
			if stdin {
				next, _, err = config.Parse(o.config, env.Stdin)
			}
			terms := []byte("null")
			if err == nil { // otherwise only the next program may understand it
				terms, _ = json.Marshal(termsOf(next)) // numbers and texts
			}
			ctx, cancel := context.WithTimeout(c.Context, 5*time.Second)
			defer cancel()
			var st inplace.Forecast
			answer, err := o.ask(ctx, "ask the server", forecastWord+" "+string(terms), "")
			if err == nil {
				err = json.Unmarshal([]byte(answer), &st)
			}
			switch {
			case errors.Is(err, errOlderServer):
				st.Obstacle = errOlderServer.Error()
			case err != nil:
				st.Obstacle = "it does not answer on " + o.socket()
			case st.Obstacle == "" && st.OpenFiles != 0 && st.OpenFiles != openFilesLimit():
				st.Obstacle = "the server gets another limit of open files"
			case st.Obstacle == "" && st.Groups != "" && st.Groups != ownGroups():
				st.Obstacle = "the groups of its account have changed"
			}
			return form.Print(env.Stdout, st, func(w io.Writer) error {
				_, err := fmt.Fprintln(w, cmp.Or(st.Obstacle, fmt.Sprintf("%d of %d clients would stay connected", st.Kept(), st.Clients)))
				return err
			})
		},
	}
}

func serverReload(env cmdutil.Environment) *cli.Command {
	o := &serverOptions{env: env}
	return &cli.Command{
		Name: reloadWord, Usage: "read the users of clients again, without a restart", ArgsUsage: zooCfgArgs,
		Flags: append(o.configFlags(), hostrun.UnaskedFlag()),
		Action: func(c *cli.Context) error {
			if _, err := o.loadRunning(c); err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(c.Context, 30*time.Second)
			defer cancel()
			answer, err := o.ask(ctx, "read the users again", reloadWord, "correct that; the server keeps the users that it has")
			if err != nil {
				return err
			}
			closed, _ := strconv.Atoi(answer)
			_, err = fmt.Fprintf(env.Stdout, "the server has read its users, and has closed %s\n", humanize.Count(closed, "connection"))
			return err
		},
	}
}
