package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/health"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

type statusOptions struct {
	env              cmdutil.Environment
	targets          target.Flags
	output           ui.Output
	wide, quiet      bool
	watch            watchInterval
	mayStop, release cli.StringSlice
	reserve          time.Duration
	auth             target.AuthFlags
}

// StatusCommand returns zkctl status.
func StatusCommand(env cmdutil.Environment) *cli.Command {
	o := &statusOptions{env: env, targets: target.Flags{OnHosts: true}}
	return &cli.Command{
		Name: "status", Usage: "show every server, and whether the ensemble is healthy", ArgsUsage: "[FILE... | DIR]",
		Flags: append(o.targets.Flags(), o.output.Flag(),
			&cli.BoolFlag{Name: "wide", Usage: "show all columns, on a narrow terminal too", Destination: &o.wide},
			&cli.BoolFlag{Name: "quiet", Aliases: []string{"q"}, Usage: "print nothing while all is well, for cron", Destination: &o.quiet},
			&cli.StringSliceFlag{Name: "may-stop", Usage: "`HOST` exit 0 only if HOST may go down now; repeatable", Destination: &o.mayStop},
			&cli.DurationFlag{Name: "reserve", Usage: "`TIME` with --may-stop: make other tools wait this long", Destination: &o.reserve, Action: target.Positive("reserve"), DefaultText: "none"},
			&cli.StringSliceFlag{Name: "release", Usage: "`HOST` end the reservation for HOST; repeatable", Destination: &o.release},
			o.auth.AuthFlag(),
			&cli.GenericFlag{Name: "watch", Aliases: []string{"w"}, Value: &o.watch, Usage: "`INTERVAL` repeat every INTERVAL, or every 2s without one"}),
		Action: func(c *cli.Context) error {
			switch asks, releases := c.IsSet("may-stop"), c.IsSet("release"); {
			case o.quiet && o.watch > 0:
				return cmdutil.Usagef("--quiet takes no --watch")
			case c.Args().Present():
				return o.several(c)
			case asks && o.watch > 0:
				return cmdutil.Usagef("--may-stop takes no --watch")
			case releases && (asks || o.watch > 0):
				return cmdutil.Usagef("--release takes neither --may-stop nor --watch")
			case c.IsSet("reserve") && !asks:
				return cmdutil.Usagef("--reserve needs --may-stop HOST")
			case c.IsSet("auth-file") && !asks && !releases:
				return cmdutil.Usagef("--auth-file needs --may-stop or --release; the status itself needs no login")
			}
			return o.run(c.Context)
		},
	}
}

func (o *statusOptions) run(ctx context.Context) error {
	chosen, err := o.targets.Reach(ctx, o.env)
	if err != nil {
		return o.hintAtDirectory(err)
	}
	survey := func(ctx context.Context) *health.Survey { return health.Ask(ctx, chosen, o.targets.Timeout) }
	if o.watch > 0 {
		return o.repeat(ctx, func(ctx context.Context) statusView {
			s := survey(ctx)
			return statusView{s.Report(), s.Write, s.Exit()}
		})
	}
	stopping, err := health.OnMachinesOf(chosen.Targets, withCommas(o.mayStop))
	if err != nil {
		return err
	}
	s := survey(ctx)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	last, err := o.releaseTurn(ctx, s, chosen)
	if err != nil {
		return err
	}
	report, exit := s.Report(), s.Exit()
	if stopping != nil {
		report.MayStop, exit = o.decide(ctx, s, survey, stopping)
		last = report.MayStop.Text
	} else if last != "" { // the server may still be starting
		exit = nil
	}
	if o.quiet && exit == nil && (last != "" || len(report.Problems()) == 0) {
		return nil
	}
	return cmp.Or(o.output.Print(o.env.Stdout, report, func(w io.Writer) error {
		err := s.Write(w, o.screen())
		if err == nil && last != "" {
			_, err = fmt.Fprintf(w, "\n%s\n", last)
		}
		return err
	}), exit)
}

// hintAtDirectory adds the right command line to the error for an inventory that is a directory.
func (o *statusOptions) hintAtDirectory(err error) error {
	unread, ok := errors.AsType[*fs.PathError](err)
	if !ok || !errors.Is(unread, syscall.EISDIR) || !slices.Contains(o.targets.Inventories.Value(), unread.Path) {
		return err
	}
	return &problem.Problem{Err: err, Do: "to show every ensemble in a directory, leave out -i: zkctl status " + shellquote.Word(unread.Path)}
}

func (o *statusOptions) screen() ui.Screen {
	s := ui.ScreenOf(o.env)
	if o.wide {
		s.Width = 0
	}
	return s
}

// withCommas returns the values of a flag that may be repeated, or have several with commas.
func withCommas(flag cli.StringSlice) []string {
	return lists.Flat(flag.Value(), func(value string) []string { return strings.Split(value, ",") })
}
