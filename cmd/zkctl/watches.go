package main

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/internal/watchquery"
	"github.com/zkctl/zkctl/pkg/clients"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// watchesReport is what watches prints with -o json and -o yaml.
type watchesReport struct {
	Watches []watchReport   `json:"watches"`
	Missing []missingReport `json:"missing"` // servers that did not tell their watches
	Partial []string        `json:"partial"` // servers that do not tell the watches of getChildren
	Total   int             `json:"total"`   // the selected watches, also those beyond --top
}

// watchReport is one watch.
type watchReport struct {
	Path    string `json:"path"`
	Session string `json:"session"`
	Server  string `json:"server"`
	Address string `json:"address,omitempty"` // ip:port of the client, if known
	Kind    string `json:"kind,omitempty"`    // data, children, persistent or recursive, if known
}

// watchesPatience is how long a server that runs may take to count or list its watches, unless --timeout is given.
const watchesPatience = time.Minute

type watchesOptions struct {
	usageOptions
	patience time.Duration
}

func watchesCommand(env environment) *cli.Command {
	o := &watchesOptions{usageOptions: usageOptions{env: env}}
	sorts := []string{"path", "session"}
	return &cli.Command{
		Name: "watches", Category: groupOnCall, Usage: "show who watches which znodes", ArgsUsage: "[PATH]",
		Description: "Without PATH, counts the watches by path, or with --sort session by session. With PATH, names the clients " +
			"that watch the znodes at or below it.\n\n" +
			"The servers of zkctl count and filter their watches themselves. Those of Apache ZooKeeper send all, but none of getChildren.\n\n" +
			"With an inventory, it asks the AdminServers over SSH if the whitelist hides the words wchc and wchp, as it does by default. Counts by session need only cons and wchs.\n\n" + usageDescription(sorts),
		Flags: append(o.flags(sorts),
			&cli.BoolFlag{Name: "accept-new-host-keys", Usage: "record unknown SSH host keys; refuse changed ones", Destination: &o.acceptNew},
			&cli.BoolFlag{Name: "same-password", Usage: "use a password typed once for all hosts", Destination: &o.onePassword}),
		Action: func(c *cli.Context) error {
			if c.NArg() > 1 {
				return usagef("watches takes one path; %q is too many", c.Args().Get(1))
			}
			if err := checkPath("watches", c.Args().First()); err != nil {
				return err
			}
			if o.patience = watchesPatience; c.IsSet("timeout") {
				o.patience = o.targets.timeout
			}
			return o.run(c.Context, o.targets.whole(c.Args().First()))
		},
	}
}

func (o *watchesOptions) run(ctx context.Context, znode string) error {
	if _, err := o.fromFilter(); err != nil {
		return err
	}
	servers, err := o.servers()
	if err != nil {
		return err
	}
	q := watchquery.Query{
		Path: znode, From: strings.TrimSpace(o.from), Top: o.top, BySession: o.sort == "session",
		Count: znode == "" && o.output != outputJSON && o.output != outputYAML,
	}
	answers, missing := clients.QueryWatches(ctx, servers, q.ForEach(len(servers)), o.patience)
	missing = o.askOnHosts(ctx, fourletter.Wchc, missing, func(hidden []clients.Server) []clients.Missing {
		more, missing := clients.QueryWatches(ctx, hidden, q.ForEach(len(servers)), o.patience)
		answers = append(answers, more...)
		return missing
	})
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	report := watchesReport{Watches: []watchReport{}, Missing: missingReports(missing), Partial: []string{}}
	var results []watchquery.Result
	var untold int64
	for _, a := range answers {
		results, untold = append(results, a.Result), untold+a.Untold
		if a.Partial {
			report.Partial = append(report.Partial, a.Server)
		}
	}
	all := q.Merge(results)
	report.Total = all.Totals.Watches
	if o.output == outputJSON || o.output == outputYAML {
		for _, x := range all.Rows {
			report.Watches = append(report.Watches, watchReport{Path: x.Path, Session: sessionOf(x), Server: x.Server, Address: x.Address, Kind: x.Kind})
		}
	}
	return o.finish(missing, func(to screen) error {
		err := o.output.print(o.env.stdout, report, func(w io.Writer) error {
			switch {
			case len(all.Rows) == 0 && untold > 0:
				return none(w, "watches of exists and getData", missing)
			case len(all.Rows) == 0:
				return none(w, "watches", missing)
			}
			return o.writeTable(w, to, watchTable(to, q, all.Rows), all.Totals.Rows)
		})
		if servers := strings.Join(report.Partial, ", "); untold > 0 {
			fmt.Fprintf(o.env.stderr, "zkctl: about %d watches are not shown: the version of %s does not tell those of getChildren\n", untold, servers)
		} else if servers != "" && len(all.Rows) == 0 {
			fmt.Fprintf(o.env.stderr, "zkctl: the version of %s does not tell the watches of getChildren\n", servers)
		}
		return err
	})
}

func sessionOf(x watchquery.Row) string { return fourletter.SessionID(x.Session).String() }

// watchTable has each watch with its client, or the number of watches of each path or session.
func watchTable(to screen, q watchquery.Query, rows []watchquery.Row) *table {
	count := column{title: "WATCHES", right: true}
	t := &table{columns: []column{count, {title: "PATH"}}}
	switch {
	case !q.Count:
		t.columns = []column{{title: "PATH"}, {title: "SESSION"}, {title: "CLIENT"}, {title: "SERVER", drop: 1}, {title: "KIND", drop: 2}}
	case q.BySession:
		t.columns = []column{count, {title: "SESSION"}, {title: "CLIENT"}, {title: "SERVER"}}
	}
	for _, x := range rows {
		switch {
		case !q.Count:
			t.add(toneNone, shortPath(to, 44, x.Path), sessionOf(x), plainText(x.Address), x.Server, plainText(x.Kind))
		case q.BySession:
			t.add(toneNone, strconv.Itoa(x.Count), sessionOf(x), plainText(x.Address), x.Server)
		default:
			t.add(toneNone, strconv.Itoa(x.Count), shortPath(to, 9, x.Path))
		}
	}
	return t
}
