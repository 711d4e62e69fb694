package observe

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/watchquery"
	"github.com/zkctl/zkctl/pkg/clients"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// WatchesReport is what watches prints with -o json and -o yaml.
type WatchesReport struct {
	Watches []watchReport   `json:"watches"`
	Missing []missingReport `json:"missing"` // servers that did not tell their watches
	Partial []string        `json:"partial"` // servers that do not tell the watches of getChildren
	Total   int             `json:"total"`   // the selected watches, also those beyond --top
	Hidden  int             `json:"hidden"`  // watches on znodes that the login may not read, at any path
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

// WatchesCommand returns zkctl watches.
func WatchesCommand(env cmdutil.Environment) *cli.Command {
	o := &watchesOptions{usageOptions: usageOptions{env: env}}
	sorts := []string{"path", "session"}
	return &cli.Command{
		Name: "watches", Usage: "show who watches which znodes", ArgsUsage: "[PATH]",
		Description: sortsHelp(sorts),
		Flags: append(o.flags(sorts),
			&cli.BoolFlag{Name: "accept-new-host-keys", Usage: "record unknown SSH host keys; refuse changed ones"},
			&cli.BoolFlag{Name: "same-password", Usage: "use a password typed once for all hosts"}),
		Action: func(c *cli.Context) error {
			if c.NArg() > 1 {
				return cmdutil.Usagef("watches takes one path; %q is too many", c.Args().Get(1))
			}
			if err := checkPath("watches", c.Args().First()); err != nil {
				return err
			}
			if o.patience = watchesPatience; c.IsSet("timeout") {
				o.patience = o.targets.Timeout
			}
			return o.run(c.Context, o.targets.Whole(c.Args().First()))
		},
	}
}

func (o *watchesOptions) run(ctx context.Context, znode string) error {
	if _, err := o.fromFilter(); err != nil {
		return err
	}
	servers, err := o.servers(ctx)
	if err != nil {
		return err
	}
	q := watchquery.Query{
		Path: znode, From: strings.TrimSpace(o.from), Top: o.top, BySession: o.sort == "session",
		Count: znode == "" && !o.output.Structured(),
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
	report := WatchesReport{Watches: []watchReport{}, Missing: missingReports(missing), Partial: []string{}}
	var results []watchquery.Result
	var untold int64
	for _, a := range answers {
		results, untold = append(results, a.Result), untold+a.Untold
		if a.Partial {
			report.Partial = append(report.Partial, a.Server)
		}
	}
	all := q.Merge(results)
	report.Total, report.Hidden = all.Totals.Watches, all.Totals.Hidden
	defer o.noteHidden(int64(report.Hidden), "watch", "watches")
	if o.output.Structured() {
		for _, x := range all.Rows {
			report.Watches = append(report.Watches, watchReport{Path: x.Path, Session: sessionOf(x), Server: x.Server, Address: x.Address, Kind: x.Kind})
		}
	}
	return o.finish(ctx, missing, func(to ui.Screen) error {
		err := o.output.Print(o.env.Stdout, report, func(w io.Writer) error {
			switch {
			case len(all.Rows) == 0 && report.Hidden > 0:
				return none(w, "visible watches", missing)
			case len(all.Rows) == 0 && untold > 0:
				return none(w, "watches of exists and getData", missing)
			case len(all.Rows) == 0:
				return none(w, "watches", missing)
			}
			return o.writeTable(w, to, watchTable(to, q, all.Rows), all.Totals.Rows)
		})
		if servers := strings.Join(report.Partial, ", "); untold > 0 {
			fmt.Fprintf(o.env.Stderr, "zkctl: about %d watches are not shown: the version of %s does not tell those of getChildren\n", untold, servers)
		} else if servers != "" && len(all.Rows) == 0 {
			fmt.Fprintf(o.env.Stderr, "zkctl: the version of %s does not tell the watches of getChildren\n", servers)
		}
		return err
	})
}

func sessionOf(x watchquery.Row) string { return fourletter.SessionID(x.Session).String() }

// watchTable has each watch with its client, or the number of watches of each path or session.
func watchTable(to ui.Screen, q watchquery.Query, rows []watchquery.Row) *ui.Table {
	count := ui.Column{Title: "WATCHES", Right: true}
	t := &ui.Table{Columns: []ui.Column{count, {Title: "PATH"}}}
	switch {
	case !q.Count:
		t.Columns = []ui.Column{{Title: "PATH"}, {Title: "SESSION"}, {Title: "CLIENT"}, {Title: "SERVER", Drop: 1}, {Title: "KIND", Drop: 2}}
	case q.BySession:
		t.Columns = []ui.Column{count, {Title: "SESSION"}, {Title: "CLIENT"}, {Title: "SERVER"}}
	}
	for _, x := range rows {
		switch {
		case !q.Count:
			t.Add(ui.ToneNone, shortPath(to, 44, x.Path), sessionOf(x), ui.PlainText(x.Address), x.Server, ui.PlainText(x.Kind))
		case q.BySession:
			t.Add(ui.ToneNone, strconv.Itoa(x.Count), sessionOf(x), ui.PlainText(x.Address), x.Server)
		default:
			t.Add(ui.ToneNone, strconv.Itoa(x.Count), shortPath(to, 9, x.Path))
		}
	}
	return t
}
