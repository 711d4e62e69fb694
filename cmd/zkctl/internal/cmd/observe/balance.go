package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/balance"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/watchquery"
	"github.com/zkctl/zkctl/pkg/clients"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// shortestTimeout is that of a session that balance closes. Apache's client may pause for 2 s before it connects again.
const shortestTimeout = 4 * time.Second

// BalanceReport is what clients balance prints with -o json and -o yaml.
type BalanceReport struct {
	Before map[string]int `json:"before"` // clients by server
	After  map[string]int `json:"after"`  // the same as before after a dry run
	Needed int            `json:"needed"` // clients that must move at least
	Closed []moveReport   `json:"closed"`
	Even   bool           `json:"even"` // at the end
	Error  string         `json:"error,omitempty"`
}

// moveReport is a connection that was closed.
type moveReport struct {
	Session string `json:"session"`
	Address string `json:"address"` // ip:port of the client before
	From    string `json:"from"`
	To      string `json:"to"` // "" if it was not seen again
}

// balanceOptions are the flags of clients balance.
type balanceOptions struct {
	except      cli.StringSlice
	pause       time.Duration
	yes, dryRun bool
}

func (b *balanceOptions) flags() []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{Name: "except", Usage: "`ADDRESS` do not move clients from this IP or IP/MASK", Destination: &b.except},
		&cli.DurationFlag{Name: "pause", Usage: "`TIME` wait this long after each client", Value: 100 * time.Millisecond, Destination: &b.pause, Action: target.Positive("pause")},
		&cli.BoolFlag{Name: "dry-run", Aliases: []string{"n"}, Usage: "show the plan and change nothing", Destination: &b.dryRun},
		cmdutil.YesFlag("do not ask for confirmation", &b.yes),
	}
}

// checkBalance refuses the flags that do not fit the presence or absence of the word balance.
func (o *clientsOptions) checkBalance(c *cli.Context, balances bool) error {
	for _, f := range o.balance.flags() {
		if name := f.Names()[0]; c.IsSet(name) && !balances {
			return cmdutil.Usagef("--%s is for zkctl clients balance", name)
		}
	}
	for _, name := range []string{"sort", "top", "writers", "paths", "applications", "subtrees", "wide"} {
		if c.IsSet(name) && balances {
			return cmdutil.Usagef("clients balance takes no flag --%s", name)
		}
	}
	return nil
}

// A balancer implements [balance.Ensemble].
type balancer struct {
	*clientsOptions
	servers []clients.Server
	admins  map[string]adminWay // those whose connections can be closed
	may     func(address string) bool
}

// Clients implements [balance.Ensemble].
func (b *balancer) Clients(ctx context.Context, details bool) ([]balance.Client, error) {
	var sessions []clients.Session
	var missing, dumps []clients.Missing
	if details {
		sessions, missing, dumps = clients.Sessions(ctx, b.servers)
	} else {
		var found []clients.Client
		found, missing = clients.Clients(ctx, b.servers)
		sessions = lists.Map(found, func(c clients.Client) clients.Session { return clients.Session{ID: c.Session.ID, Client: &c} })
	}
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case len(missing) > 0:
		return nil, &problem.Problem{Op: "balance the clients", Err: fmt.Errorf("not all servers tell theirs:\n%w", b.explain(missing)), Do: "zkctl status; balance when all servers serve"}
	case len(dumps) > 0:
		return nil, b.explain(dumps)
	}
	return lists.Map(lists.Filter(sessions, func(s clients.Session) bool { return s.Client != nil }), func(s clients.Session) balance.Client {
		c := s.Client
		_, closes := b.admins[c.Server]
		return balance.Client{Session: int64(s.ID), Server: c.Server, Address: c.Address, Timeout: c.Session.Timeout, Ephemerals: len(s.Ephemerals), Locks: len(s.Requests),
			Stays: !closes || s.Local || !b.may(c.Address) || c.Session.Timeout < shortestTimeout}
	}), nil
}

// Close implements [balance.Ensemble].
func (b *balancer) Close(ctx context.Context, c balance.Client) (bool, error) {
	server := b.admins[c.Server]
	authorization, err := server.authorization()
	if err == nil {
		err = server.CloseConnection(ctx, fourletter.SessionID(c.Session), authorization)
	}
	if err != nil && !errors.Is(err, clients.ErrNotClosed) {
		return false, &problem.Problem{Op: "close a connection on", On: c.Server, Err: err}
	}
	return err == nil, nil
}

// mayClose returns the function that tests addresses for --from and --except.
func (o *clientsOptions) mayClose() (func(string) bool, error) {
	from, err := o.fromFilter()
	if err != nil {
		return nil, err
	}
	var except []func(string) bool
	for _, address := range lists.Map(withCommas(o.balance.except), strings.TrimSpace) {
		match, err := watchquery.From(address)
		if err != nil || address == "" {
			return nil, cmdutil.Usagef("--except %q: an IP, IP:PORT or IP/MASK", address)
		}
		except = append(except, match)
	}
	return func(address string) bool {
		return from(address) && !slices.ContainsFunc(except, func(match func(string) bool) bool { return match(address) })
	}, nil
}

// findAdmins finds the way to each server's AdminServer. It returns the reasons for those that it cannot ask.
func (b *balancer) findAdmins(ctx context.Context) (faults []error, err error) {
	if b.admin == 0 && b.asked[0].Server == nil && b.chosen.Here == nil {
		return nil, cmdutil.Usagef("clients balance needs an inventory (-i), or --admin-port for AdminServers that answer here")
	}
	found, errs := b.adminsOf(ctx, b.asked)
	b.admins = make(map[string]adminWay)
	for i, t := range b.asked {
		if errs[i] == nil {
			errs[i] = found[i].CheckCloseConnection(ctx)
		}
		if errs[i] == nil {
			b.admins[t.Name] = found[i]
		} else {
			faults = append(faults, &problem.Problem{Op: "close connections on", On: t.Name, Err: errs[i]})
		}
	}
	return faults, nil
}

// runBalance runs zkctl clients balance.
func (o *clientsOptions) runBalance(ctx context.Context) (err error) {
	b := &balancer{clientsOptions: o}
	if b.may, err = o.mayClose(); err != nil {
		return err
	}
	if b.servers, err = o.servers(ctx); err != nil {
		return err
	}
	faults, err := b.findAdmins(ctx)
	if err != nil {
		return err
	}
	list, err := b.Clients(ctx, true)
	if err != nil {
		return err
	}
	names := lists.Map(b.servers, func(s clients.Server) string { return s.Name })
	before := balance.Count(names, list)
	report := &BalanceReport{Before: before, After: before, Needed: before.Needed(), Closed: []moveReport{}}
	show, first := io.Discard, balance.Choose(names, list, nil, report.Needed)
	if o.output == ui.OutputTable {
		show = o.env.Stdout
	}
	if err := o.writeBalancePlan(show, names, before, first); err != nil {
		return err
	}
	if len(faults) > 0 && report.Needed > 0 {
		cmdutil.PrintError(ctx, o.env.Stderr, errors.Join(faults...))
	}
	if len(first) > 0 && !o.balance.dryRun {
		err = b.carryOut(ctx, show, names, report)
	}
	if report.Even = balance.Counts(report.After).Needed() == 0; err != nil {
		report.Error = problem.Message(err)
	}
	if o.output != ui.OutputTable {
		err = errors.Join(err, o.output.Print(o.env.Stdout, report, nil))
	}
	if err == nil && !report.Even && !o.balance.dryRun {
		return cmdutil.ExitError(cmdutil.ExitDegraded)
	}
	return err
}

func (o *clientsOptions) writeCounts(w io.Writer, names []string, counts balance.Counts) error {
	least, most := counts.Range()
	t := &ui.Table{Columns: []ui.Column{{Title: "SERVER"}, {Title: "CLIENTS", Right: true}, {Title: "EVEN", Right: true}}}
	for _, name := range names {
		t.Add(ui.ToneNone, name, strconv.Itoa(counts[name]), strings.Join(slices.Compact([]string{strconv.Itoa(least), strconv.Itoa(most)}), "-"))
	}
	_, err := t.Write(w, ui.ScreenOf(o.env))
	return err
}

// writeBalancePlan shows the load, and the connections that would be closed if each client then chose the right server.
func (o *clientsOptions) writeBalancePlan(w io.Writer, names []string, counts balance.Counts, first []balance.Client) error {
	if err := o.writeCounts(w, names, counts); err != nil {
		return err
	}
	if counts.Needed() == 0 {
		_, err := fmt.Fprintln(w, "\nnothing to do: the load is even")
		return err
	}
	fmt.Fprintf(w, "\nat least %s must move", humanize.Count(counts.Needed(), "client"))
	if len(first) < counts.Needed() {
		fmt.Fprintf(w, ", and %d can: the others are left out, have local sessions, or have a timeout below %s", len(first), shortestTimeout)
	}
	if fmt.Fprintln(w); len(first) == 0 {
		return nil
	}
	all, owners := balance.Count(names, first), balance.Count(names, lists.Filter(first, func(c balance.Client) bool { return c.Ephemerals > 0 }))
	for _, name := range lists.Filter(names, func(name string) bool { return all[name] > 0 }) {
		fmt.Fprintf(w, "  %s: close %s, %d with ephemerals\n", name, humanize.Count(all[name], "connection"), owners[name])
	}
	_, err := fmt.Fprintf(w, "clients choose their next server themselves, so up to %d connections are closed, %s apart; sessions stay\n", counts.Limit(), o.balance.pause)
	return err
}

// carryOut asks, and closes the connections.
func (b *balancer) carryOut(ctx context.Context, show io.Writer, names []string, report *BalanceReport) error {
	for _, server := range b.admins {
		if _, err := server.authorization(); err != nil {
			return fmt.Errorf("nothing was changed: %w", err)
		}
	}
	console := ui.NewConsole(b.env, b.output)
	defer console.Close()
	ask := hostrun.Options{Yes: b.balance.yes, Command: "close connections"}
	if err := ask.Approve(ctx, &hostrun.Session{Console: console}, "Close these connections?"); err != nil {
		return err
	}
	fmt.Fprintln(show)
	run := &balance.Run{Ensemble: b, Servers: names, Pause: b.balance.pause, Moved: func(m balance.Move) {
		r := moveReport{Session: fourletter.SessionID(m.Session).String(), Address: m.Address, From: m.Server, To: m.To}
		report.Closed = append(report.Closed, r)
		fmt.Fprintf(show, "%s %s: %s -> %s\n", ui.PlainText(r.Address), r.Session, r.From, cmp.Or(r.To, "?"))
	}}
	list, err := run.Do(ctx)
	if list != nil {
		report.After = balance.Count(names, list)
	}
	fmt.Fprintf(show, "closed %s\n\n", humanize.Count(len(report.Closed), "connection"))
	if errors.Is(err, balance.ErrLost) {
		return &problem.Problem{Op: "balance the clients", Err: err, Do: "check that application; --except leaves out its address"}
	} else if err != nil {
		return err
	}
	err = b.writeCounts(show, names, report.After)
	if len(run.Unknown) > 0 {
		fmt.Fprintf(show, "\nno client moves to %s: is it in their connect strings, and can they reach it?\n", humanize.List(run.Unknown))
	} else if balance.Counts(report.After).Needed() > 0 {
		fmt.Fprintln(show, "\nthe load is still uneven: the other clients are left out, or returned to the same server")
	}
	return err
}
