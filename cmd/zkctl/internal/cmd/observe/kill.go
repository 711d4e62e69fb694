package observe

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/pkg/clients"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// killOptions are the flags that close sessions.
type killOptions struct {
	whom string // a session or an address
	yes  bool
}

func (k *killOptions) flags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "kill", Usage: "`SESSION|ADDRESS` close these sessions", Destination: &k.whom},
		cmdutil.YesFlag("with --kill, do not ask for confirmation", &k.yes),
	}
}

// checkKill checks the flags of --kill.
func (o *sessionsOptions) checkKill() error {
	switch {
	case o.kill.whom == "":
		return nil
	case o.from != "" || o.id != "" || o.path != "" || o.top != 0:
		return cmdutil.Usagef("--kill names the sessions: leave out --from, --session, --path and --top")
	case o.output != ui.OutputTable:
		return cmdutil.Usagef("--kill has no -o %s", o.output)
	}
	if _, err := o.kill.match(); err != nil || o.targets.MeansThisHost(o.env) {
		return err
	}
	_, targets, err := o.targets.Targets(o.env) // ./hosts.yaml is no default for --kill
	if err == nil && targets[0].Server == nil && (o.admin == 0 || !o.auth.MayLogIn(o.env, target.Selection{Targets: targets})) {
		return cmdutil.Usagef("with --servers, --kill needs --admin-port and --auth-file; it needs neither with an inventory (-i hosts.yaml), or with sudo on the leader's host")
	}
	return err
}

// match returns the function that tests sessions for --kill.
func (k *killOptions) match() (func(clients.Session) bool, error) {
	if id, err := parseSession(k.whom); err == nil {
		return func(s clients.Session) bool { return s.ID == id }, nil
	}
	from, err := (&usageOptions{from: k.whom}).fromFilter()
	if err != nil {
		return nil, cmdutil.Usagef("--kill %s: a session (0x100000fe64a0001) or a client address (10.0.0.5, 10.0.0.5:41234)", k.whom)
	}
	return func(s clients.Session) bool { return s.Client != nil && from(s.Client.Address) }, nil
}

// doomed returns the sessions that --kill names.
func (o *sessionsOptions) doomed(list []clients.Session) ([]clients.Session, error) {
	match, err := o.kill.match()
	if err != nil {
		return nil, err
	}
	list = slices.DeleteFunc(list, func(s clients.Session) bool { return !match(s) })
	if len(list) == 0 {
		return nil, &problem.Problem{Op: "close sessions", Err: fmt.Errorf("none is %s", ui.PlainText(o.kill.whom)), Do: "zkctl sessions lists them"}
	}
	return list, nil
}

// close shows the sessions, asks, and closes them through the leader.
func (o *sessionsOptions) close(ctx context.Context, servers []clients.Server, list []clients.Session, complete bool) error {
	list, err := o.doomed(list)
	if err != nil {
		return err
	}
	leader, err := o.leaderAdmin(ctx, servers)
	if err != nil {
		return err
	}
	authorization, err := leader.authorization()
	if err != nil {
		return err
	}
	if err := o.writeTable(o.env.Stdout, ui.ScreenOf(o.env), sessionTable(ui.ScreenOf(o.env), list, complete), len(list)); err != nil {
		return err
	}
	console := ui.NewConsole(o.env, o.output)
	defer console.Close()
	ask := hostrun.Options{Yes: o.kill.yes, Command: "close sessions"}
	if err := ask.Approve(ctx, &hostrun.Session{Console: console}, "Close these sessions, and delete their ephemerals and locks?"); err != nil {
		return err
	}
	var errs []error
	for _, s := range list {
		if err := leader.CloseSession(ctx, s.ID, authorization); err != nil {
			errs = append(errs, &problem.Problem{Op: "close session " + s.ID.String(), Err: err})
			continue
		}
		fmt.Fprintf(o.env.Stdout, "closed %s\n", s.ID)
	}
	return errors.Join(errs...)
}

// leaderAdmin returns the way to the AdminServer of the leader, which closes the sessions of all servers.
func (o *sessionsOptions) leaderAdmin(ctx context.Context, servers []clients.Server) (adminWay, error) {
	leader, err := findLeader(ctx, servers)
	if err != nil {
		return adminWay{}, err
	}
	const op = "close sessions on the leader"
	if slices.ContainsFunc(o.asked, func(t target.Target) bool { return t.Name == leader.Name && t.Server != nil && t.Server.IsApache() }) {
		return adminWay{}, &problem.Problem{Op: op, On: leader.Name, Err: errors.New("it is Apache ZooKeeper, which cannot do that"), Do: "stop the client, and let its session expire"}
	}
	a, err := o.adminOf(ctx, leader.Name)
	if err != nil {
		return a, &problem.Problem{Op: op, On: leader.Name, Err: err}
	}
	return a, nil
}

// findLeader returns the server that leads, or that stands alone.
func findLeader(ctx context.Context, servers []clients.Server) (clients.Server, error) {
	for _, s := range servers {
		text, err := s.Client.Ask(ctx, s.Address, fourletter.Srvr)
		if err != nil {
			continue // another one may lead
		}
		if srvr, err := fourletter.ParseSrvr(text); err == nil && (srvr.Mode == fourletter.ModeLeader || srvr.Mode == fourletter.ModeStandalone) {
			return s, nil
		}
	}
	return clients.Server{}, &problem.Problem{Op: "close sessions", Err: errors.New("none of these servers leads"), Do: "name the leader with --servers; zkctl leader shows it"}
}
