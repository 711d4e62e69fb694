package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/pkg/clients"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// watchesReport is what watches prints with -o json and -o yaml.
type watchesReport struct {
	Watches []watchReport   `json:"watches"`
	Missing []missingReport `json:"missing"` // servers that did not tell their watches
}

// watchReport is one watch.
type watchReport struct {
	Path    string `json:"path"`
	Session string `json:"session"`
	Server  string `json:"server"`
	Address string `json:"address,omitempty"` // ip:port of the client, if known
}

type watchesOptions struct{ usageOptions }

func watchesCommand(env environment) *cli.Command {
	o := &watchesOptions{usageOptions{env: env}}
	sorts := []string{"path", "session"}
	return &cli.Command{
		Name: "watches", Category: groupOnCall, Usage: "show who watches which znodes", ArgsUsage: "[PATH]",
		Description: "Without PATH, counts the watches by path, or with --sort session by session. With PATH, names the clients " +
			"that watch the znodes at or below it.\n\n" +
			"Servers tell the watches of exists and getData. They do not tell those of getChildren, nor persistent ones.\n\n" +
			"With an inventory, it asks the AdminServers over SSH if the whitelist hides the words wchc and wchp, as it does by default.\n\n" + usageDescription(sorts),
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
			return o.run(c.Context, o.targets.whole(c.Args().First()))
		},
	}
}

func (o *watchesOptions) run(ctx context.Context, znode string) error {
	match, err := o.fromFilter()
	if err != nil {
		return err
	}
	servers, err := o.servers()
	if err != nil {
		return err
	}
	var wg sync.WaitGroup
	addresses := make(map[fourletter.SessionID]string)
	wg.Go(func() {
		connected, _ := clients.Clients(ctx, servers) // without cons, the addresses are missing
		for _, c := range connected {
			addresses[c.Session.ID] = c.Address
		}
	})
	list, missing := clients.Watches(ctx, servers)
	missing = o.askOnHosts(ctx, fourletter.Wchc, missing, func(hidden []clients.Server) []clients.Missing {
		more, missing := clients.Watches(ctx, hidden)
		list = append(list, more...)
		return missing
	})
	slices.SortStableFunc(list, func(a, b clients.Watch) int {
		return cmp.Or(cmp.Compare(a.Path, b.Path), cmp.Compare(a.Session, b.Session))
	})
	wg.Wait()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	list = slices.DeleteFunc(list, func(x clients.Watch) bool {
		return o.from != "" && !match(addresses[x.Session]) || znode != "" && !below(x.Path, znode)
	})
	if o.sort == "session" {
		slices.SortStableFunc(list, func(a, b clients.Watch) int { return cmp.Compare(a.Session, b.Session) })
	}
	report := watchesReport{Watches: []watchReport{}, Missing: missingReports(missing)}
	for _, x := range shown(&o.usageOptions, list) {
		report.Watches = append(report.Watches, watchReport{Path: x.Path, Session: x.Session.String(), Server: x.Server, Address: addresses[x.Session]})
	}
	return o.finish(missing, func(to screen) error {
		return o.output.print(o.env.stdout, report, func(w io.Writer) error {
			switch {
			case len(list) == 0:
				_, err := fmt.Fprintln(w, "no watches")
				return err
			case znode != "":
				return o.writeWatchers(w, to, list, addresses)
			case o.sort == "session":
				return o.writeCounts(w, to, list, addresses, func(x clients.Watch) string { return x.Session.String() })
			}
			return o.writeCounts(w, to, list, addresses, func(x clients.Watch) string { return x.Path })
		})
	})
}

// writeWatchers prints each watch with its client.
func (o *watchesOptions) writeWatchers(w io.Writer, to screen, list []clients.Watch, addresses map[fourletter.SessionID]string) error {
	t := &table{columns: []column{{title: "PATH"}, {title: "SESSION"}, {title: "CLIENT"}, {title: "SERVER", drop: 1}}}
	for _, x := range shown(&o.usageOptions, list) {
		t.add(toneNone, shortPath(to, 44, x.Path), x.Session.String(), plainText(addresses[x.Session]), x.Server)
	}
	return o.writeTable(w, to, t, len(list))
}

// writeCounts prints the number of watches for each path or session, the greatest first.
func (o *watchesOptions) writeCounts(w io.Writer, to screen, list []clients.Watch, addresses map[fourletter.SessionID]string, key func(clients.Watch) string) error {
	type group struct {
		first clients.Watch
		n     int
	}
	byKey := make(map[string]*group)
	var groups []*group
	for _, x := range list {
		g := byKey[key(x)]
		if g == nil {
			g = &group{first: x}
			byKey[key(x)], groups = g, append(groups, g)
		}
		g.n++
	}
	slices.SortStableFunc(groups, func(a, b *group) int { return most(a.n, b.n) })
	t := &table{columns: []column{{title: "WATCHES", right: true}, {title: "PATH"}}}
	if o.sort == "session" {
		t.columns = []column{{title: "WATCHES", right: true}, {title: "SESSION"}, {title: "CLIENT"}, {title: "SERVER"}}
	}
	for _, g := range shown(&o.usageOptions, groups) {
		if o.sort == "session" {
			t.add(toneNone, strconv.Itoa(g.n), g.first.Session.String(), plainText(addresses[g.first.Session]), g.first.Server)
		} else {
			t.add(toneNone, strconv.Itoa(g.n), shortPath(to, 9, g.first.Path))
		}
	}
	return o.writeTable(w, to, t, len(groups))
}
