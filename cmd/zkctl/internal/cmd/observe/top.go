package observe

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/health"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/pkg/doctor/gather"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/top"
)

type topOptions struct {
	env      cmdutil.Environment
	targets  target.Flags
	auth     target.AuthFlags
	admin    int
	interval time.Duration
	view     string
	sort     string
	batch    bool
	count    int

	chosen target.Selection
}

// TopCommand returns zkctl top.
func TopCommand(env cmdutil.Environment) *cli.Command {
	o := &topOptions{env: env}
	sorts := lists.Map(top.Views(), func(view string) string { return "  " + view + ": " + strings.Join(top.Orders(view), ", ") })
	return &cli.Command{
		Name: "top", Usage: "watch servers, clients and paths live",
		Description: "--sort takes, by view:\n" + strings.Join(sorts, "\n"),
		Flags: append(o.targets.Flags(), o.auth.AuthFlag(),
			&cli.IntFlag{Name: "admin-port", Usage: "`PORT` port of the AdminServers", Destination: &o.admin, Action: cmdutil.InRange("admin-port", 1, 65535)},
			&cli.DurationFlag{Name: "interval", Usage: "`TIME` time between updates, at least 1s", Value: 2 * time.Second, Destination: &o.interval},
			&cli.StringFlag{Name: "view", Usage: "`VIEW` first view: " + strings.Join(top.Views(), ", "), Destination: &o.view},
			&cli.StringFlag{Name: "sort", Usage: "`COLUMN` sort the first view by this column", Destination: &o.sort},
			&cli.BoolFlag{Name: "batch", Aliases: []string{"b"}, Usage: "print text, for files and pipes", Destination: &o.batch},
			&cli.IntFlag{Name: "count", Aliases: []string{"n"}, Usage: "`N` with --batch: end after N times", Destination: &o.count, Action: cmdutil.InRange("count", 1, 0)}),
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return cmdutil.Usagef("top takes no arguments; name servers with --servers %s", shellquote.Word(strings.Join(c.Args().Slice(), ",")))
			}
			if err := o.check(); err != nil {
				return err
			}
			return o.run(c.Context)
		},
	}
}

// check finds values that do not exist, and flags that do not fit together.
func (o *topOptions) check() error {
	o.view = cmp.Or(o.view, top.Views()[0])
	switch {
	case o.interval < time.Second:
		return cmdutil.Usagef("--interval %v: at least 1s", o.interval)
	case !slices.Contains(top.Views(), o.view):
		return cmdutil.Usagef("--view %s: one of %s", o.view, strings.Join(top.Views(), ", "))
	case o.sort != "" && !slices.Contains(top.Orders(o.view), o.sort):
		return cmdutil.Usagef("--sort %s: with --view %s, one of %s", o.sort, o.view, strings.Join(top.Orders(o.view), ", "))
	case o.count > 0 && !o.batch:
		return cmdutil.Usagef("--count is for --batch")
	case !o.batch && !ui.ScreenOf(o.env).Live:
		return cmdutil.Usagef("standard output is no terminal, or $TERM is dumb: add --batch for text, or use zkctl status --watch")
	}
	return nil
}

func (o *topOptions) run(ctx context.Context) error {
	var err error
	if o.chosen, err = o.targets.ReachHosts(ctx, o.env); err != nil {
		return err
	}
	o.chosen.Settle(ctx)
	o.chosen.StopAsking()
	credentials := credentialsFor(ctx, o.env, &o.auth, o.chosen)
	if credentials != nil && !o.batch {
		_, _ = credentials.Load() // now, while a command for the secret can use the terminal; the view shows an error
	}
	servers := o.chosen.Asked(o.targets.Timeout, o.admin, credentials)
	to := ui.ScreenOf(o.env)
	options := top.Options{
		Ensemble: o.chosen.Ensemble, Servers: servers, Judge: o.judge, Doctor: strings.TrimSpace("zkctl doctor " + o.chosen.Flag),
		Interval: o.interval, View: o.view, Sort: o.sort, NoColor: !to.Color, ASCII: !utf8Locale(o.env.Getenv),
	}
	if o.batch {
		return top.Print(ctx, o.env.Stdout, options, o.count, to.Width)
	}
	if err := top.Run(ctx, options); err != nil {
		return &problem.Problem{Op: "use the terminal", Err: err, Do: "print text with zkctl top --batch"}
	}
	return nil
}

// judge evaluates the answers as zkctl status does.
func (o *topOptions) judge(answers []top.Answers) (fourletter.Ensemble, []doctor.Finding) {
	s := health.NewSurvey(o.chosen)
	for i, a := range answers {
		server := &s.Facts.Servers[i]
		server.Status, server.Before, server.Metrics = a.Status, a.Before, health.Numbers(a.Status.Mntr)
		if a.Conf != nil {
			gather.AddConf(server, *a.Conf)
		}
	}
	s.Assess()
	return s.Ensemble, s.Findings
}

// utf8Locale reports whether programs may write UTF-8.
func utf8Locale(getenv func(string) string) bool {
	for _, name := range []string{"LC_ALL", "LC_CTYPE", "LANG"} {
		if v := strings.ToLower(getenv(name)); v != "" {
			return strings.Contains(v, "utf-8") || strings.Contains(v, "utf8")
		}
	}
	return false
}
