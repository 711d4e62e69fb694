package observe

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/wire/apps"
	"github.com/zkctl/zkctl/pkg/clients"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// ClientsReport is what clients prints with -o json and -o yaml.
type ClientsReport struct {
	Clients []clientReport  `json:"clients"`
	Writes  *writesReport   `json:"writes"`  // null if no server counts them
	Missing []missingReport `json:"missing"` // servers that did not tell their clients

	Applications []apps.Application `json:"applications,omitempty"` // with --applications or --from
	Subtrees     []apps.Subtree     `json:"subtrees,omitempty"`     // with --subtrees
}

// clientReport is one client connection.
type clientReport struct {
	Address     string    `json:"address"` // ip:port of the client
	Server      string    `json:"server"`
	Session     string    `json:"session"`
	Since       time.Time `json:"since"`
	TimeoutMS   int64     `json:"timeout_ms"`
	Requests    int64     `json:"requests"` // since the connection began, with pings
	Answers     int64     `json:"answers"`  // with watch events
	Outstanding int64     `json:"outstanding"`
	LatencyMin  int64     `json:"latency_min_ms"`
	LatencyAvg  int64     `json:"latency_avg_ms"`
	LatencyMax  int64     `json:"latency_max_ms"`
	LastOp      string    `json:"last_operation"` // as the server calls it: PING, GETD, ...

	Login *fourletter.Login `json:"login"` // null if the server does not tell it; empty if the client has not logged in

	WritesPerSecond  *float64 `json:"writes_per_second"` // over the last minutes; null if not known, as the next one
	WrittenPerSecond *float64 `json:"written_bytes_per_second"`
}

type clientsOptions struct {
	usageOptions
	writers bool
	paths   bool

	applications, subtrees bool

	balance balanceOptions
}

// ClientsCommand returns zkctl clients.
func ClientsCommand(env cmdutil.Environment) *cli.Command {
	o := &clientsOptions{usageOptions: usageOptions{env: env}}
	sorts := []string{"requests", "writes", "bytes", "outstanding", "latency", "since", "address", "server"}
	return &cli.Command{
		Name: "clients", Usage: "show the connected clients, their load and their errors",
		ArgsUsage:   "[balance]",
		Description: sortsHelp(sorts),
		Flags: append(append(o.flags(sorts), o.balance.flags()...),
			&cli.BoolFlag{Name: "applications", Usage: "show the load and the errors of each application", Destination: &o.applications},
			&cli.BoolFlag{Name: "subtrees", Usage: "show the large subtrees, and their growth", Destination: &o.subtrees},
			&cli.BoolFlag{Name: "writers", Usage: "show the sessions that write most", Destination: &o.writers},
			&cli.BoolFlag{Name: "paths", Usage: "show the paths with most writes", Destination: &o.paths}),
		Action: func(c *cli.Context) error {
			balances := c.Args().First() == "balance" && c.NArg() == 1
			if c.Args().Present() && !balances {
				return cmdutil.Usagef("clients takes no argument but balance; --from 10.0.0.5 shows the clients of an address")
			}
			if err := o.checkBalance(c, balances); err != nil {
				return err
			}
			if balances {
				return o.runBalance(c.Context)
			}
			if err := o.check(c.IsSet("sort")); err != nil {
				return err
			}
			return o.run(c.Context)
		},
	}
}

// check finds flags that exclude each other.
func (o *clientsOptions) check(sorted bool) error {
	switch {
	case o.writers && o.paths:
		return cmdutil.Usagef("--writers and --paths exclude each other")
	case o.applications && o.subtrees, (o.applications || o.subtrees) && (o.writers || o.paths):
		return cmdutil.Usagef("--applications, --subtrees, --writers and --paths exclude each other")
	case (o.applications || o.subtrees) && sorted:
		return cmdutil.Usagef("--applications and --subtrees show the largest first: leave out --sort")
	case o.subtrees && o.from != "":
		return cmdutil.Usagef("--subtrees shows the znodes of all clients: leave out --from")
	case o.paths && o.from != "":
		return cmdutil.Usagef("--paths shows the writes of all clients: leave out --from")
	case !o.writers && !o.paths:
		return nil
	case !sorted:
		o.sort = "writes"
	case o.sort != "writes" && o.sort != "bytes":
		return cmdutil.Usagef("--sort %s: with --writers and --paths, writes or bytes", o.sort)
	}
	return nil
}

func (o *clientsOptions) run(ctx context.Context) error {
	match, err := o.fromFilter()
	if err != nil {
		return err
	}
	servers, err := o.servers(ctx)
	if err != nil {
		return err
	}
	if o.applications || o.subtrees {
		return o.runAccounts(ctx, servers)
	}
	got := o.ask(ctx, servers)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if got.busy == nil && (o.writers || o.paths || o.sort == "writes" || o.sort == "bytes") {
		return o.explain(got.uncounted)
	}
	return o.print(ctx, got, match)
}

// clientAnswers are what the servers have told about their clients.
type clientAnswers struct {
	all                []clients.Client
	busy               *busyClients
	account            apps.Report // only for --from and --writers
	missing, uncounted []clients.Missing
	complete           bool // a session without a client is disconnected; only for --writers
}

func (o *clientsOptions) ask(ctx context.Context, servers []clients.Server) (got clientAnswers) {
	var wg sync.WaitGroup
	wg.Go(func() {
		var a *fourletter.BusyAnswer
		if a, got.uncounted = clients.Busy(ctx, servers); a != nil {
			got.busy = newBusyClients(a, o.sort == "bytes")
		}
	})
	if o.from != "" || o.writers {
		wg.Go(func() { got.account, _ = askAccounts(ctx, servers, apps.Query{From: o.from}) }) // other servers have no stories
	}
	got.all, got.missing = clients.ClientsWithLogins(ctx, servers)
	got.complete = o.writers && len(got.missing) == 0 && wholeEnsemble(ctx, servers)
	wg.Wait()
	return got
}

func (o *clientsOptions) print(ctx context.Context, got clientAnswers, match func(string) bool) error {
	busy, missing := got.busy, got.missing
	list := slices.DeleteFunc(slices.Clone(got.all), func(c clients.Client) bool { return !match(c.Address) })
	slices.SortStableFunc(list, clientOrder(o.sort, busy))
	rows := shown(&o.usageOptions, list)
	report := ClientsReport{Clients: []clientReport{}, Writes: busy.report(), Missing: missingReports(missing)}
	for _, c := range rows {
		report.Clients = append(report.Clients, reportClient(c, busy))
	}
	if o.from != "" && !o.writers {
		report.Applications = got.account.Applications
		defer o.noteHidden(got.account.Hidden, "path or login", "paths or logins")
	}
	show := func(w io.Writer, to ui.Screen) error {
		switch {
		case o.paths:
			return o.writePaths(w, to, busy)
		case o.writers:
			return o.writeWriters(w, to, got, match)
		}
		defer writeStories(w, got.account)
		switch {
		case len(list) == 0 && len(report.Applications) > 0:
			return none(w, "connections now", missing)
		case len(list) == 0:
			return none(w, "clients", missing)
		}
		return o.writeTable(w, to, clientTable(rows, busy), len(list))
	}
	if o.paths {
		missing = nil // one server is enough
		defer o.noteHidden(busy.Hidden, "write", "writes")
	}
	return o.finish(ctx, missing, func(to ui.Screen) error {
		return o.output.Print(o.env.Stdout, report, func(w io.Writer) error { return show(w, to) })
	})
}

func clientOrder(by string, busy *busyClients) func(a, b clients.Client) int {
	return func(a, b clients.Client) int {
		switch by {
		case "writes":
			return most(busy.of(a.Session.ID).Count, busy.of(b.Session.ID).Count)
		case "bytes":
			return most(busy.of(a.Session.ID).Bytes, busy.of(b.Session.ID).Bytes)
		case "outstanding":
			return most(a.Queued, b.Queued)
		case "latency":
			return most(a.Session.AvgLatency, b.Session.AvgLatency)
		case "since":
			return a.Session.Established.Compare(b.Session.Established)
		case "address":
			return 0 // the list is in this order
		case "server":
			return cmp.Compare(a.Server, b.Server)
		}
		return most(a.Received, b.Received)
	}
}

func reportClient(c clients.Client, busy *busyClients) clientReport {
	s := c.Session
	r := clientReport{
		Address: c.Address, Server: c.Server, Session: s.ID.String(), Since: s.Established.UTC(), TimeoutMS: s.Timeout.Milliseconds(),
		Requests: c.Received, Answers: c.Sent, Outstanding: c.Queued,
		LatencyMin: s.MinLatency, LatencyAvg: s.AvgLatency, LatencyMax: s.MaxLatency, LastOp: s.LastOp, Login: c.Login,
	}
	if busy.knows(s.ID) {
		n := busy.of(s.ID)
		r.WritesPerSecond, r.WrittenPerSecond = new(busy.rate(n.Count)), new(busy.rate(n.Bytes))
	}
	return r
}

func clientTable(list []clients.Client, busy *busyClients) *ui.Table {
	t := &ui.Table{Columns: []ui.Column{
		{Title: "CLIENT"}, {Title: "SESSION"}, {Title: "SERVER"}, {Title: "SINCE", Right: true, Drop: 2}, {Title: "REQUESTS", Right: true},
		{Title: "WRITES/S", Right: true},
		{Title: "OUTST", Right: true, Drop: 1}, {Title: "LATENCY", Right: true, Drop: 3}, {Title: "TIMEOUT", Right: true, Drop: 4}, {Title: "LAST", Drop: 5},
	}}
	// The column is left out where it would only say "none", or only "unknown".
	logins := slices.ContainsFunc(list, func(c clients.Client) bool { return c.Login != nil && *c.Login != fourletter.Login{} })
	if logins {
		t.Columns = append(t.Columns, ui.Column{Title: "LOGIN"})
	}
	for _, c := range list {
		s := c.Session
		writes := ""
		if busy.knows(s.ID) {
			writes = apps.Decimal(busy.rate(busy.of(s.ID).Count))
		}
		cells := []string{
			ui.PlainText(c.Address), s.ID.String(), c.Server, ui.Age(s.Established), strconv.FormatInt(c.Received, 10), writes, strconv.FormatInt(c.Queued, 10),
			fmt.Sprintf("%d/%d/%dms", s.MinLatency, s.AvgLatency, s.MaxLatency), humanize.Age(s.Timeout), ui.PlainText(s.LastOp),
		}
		if logins {
			cells = append(cells, ui.PlainText(c.LoginText()))
		}
		t.Add(ui.ToneNone, cells...)
	}
	return t
}
