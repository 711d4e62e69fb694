package observe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// linesPerRun is the number of entries that a run has on one host at most, except when it changes very much.
const linesPerRun = 100

type historyOptions struct {
	hostrun.Options
	last int
}

// HistoryCommand returns zkctl history.
func HistoryCommand(env cmdutil.Environment) *cli.Command {
	o := &historyOptions{Options: hostrun.Options{Env: env, Command: "history"}}
	return &cli.Command{
		Name: "history", Usage: "show the change log: who changed the hosts, when and how",
		Flags: append(readingFlags(&o.Options), &cli.IntFlag{Name: "last", Aliases: []string{"n"}, Usage: "`N` show the last N runs", Value: 20, Destination: &o.last, Action: cmdutil.InRange("last", 1, 0)}),
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return cmdutil.Usagef("history takes no argument; name the inventory with -i")
			}
			return o.run(c.Context)
		},
	}
}

func (o *historyOptions) run(ctx context.Context) error {
	if err := cmdutil.UseDefaultInventory(o.Env, &o.Inventories); err != nil {
		return err
	}
	_, servers, err := target.LoadServersFor(o.Env, o.Inventories.Value(), target.HostSections()...)
	if err != nil {
		return err
	}
	if servers, err = chosenServers(servers, o.OnlyHosts()); err != nil {
		return err
	}
	r, err := (&readerOptions{Options: o.Options}).connect(ctx, servers)
	if err != nil {
		return err
	}
	defer r.Close()
	logs := make([][]install.HistoryEntry, len(servers))
	errs := r.each(func(i int, host transport.Host, v inventory.Server) (err error) {
		logs[i], err = install.ReadHistory(ctx, host, v, o.last*linesPerRun)
		return err
	})
	failed := errors.Join(errs...)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if failed != nil && !slices.Contains(errs, nil) {
		return failed
	}
	entries := lastRuns(slices.Concat(logs...), o.last)
	if err := o.Output.Print(o.Env.Stdout, entries, func(w io.Writer) error { return writeHistory(w, ui.ScreenOf(o.Env), entries) }); err != nil {
		return err
	}
	return partly(ctx, o.Env.Stderr, failed)
}

// chosenServers returns the servers that --only names, or all.
func chosenServers(servers []inventory.Server, only []string) ([]inventory.Server, error) {
	names := lists.Map(servers, func(v inventory.Server) string { return v.Name })
	for _, name := range only {
		if !slices.Contains(names, name) {
			return nil, cmdutil.Usagef("--only %s: the inventory has %s", name, strings.Join(names, ", "))
		}
	}
	if len(only) == 0 {
		return servers, nil
	}
	return slices.DeleteFunc(servers, func(v inventory.Server) bool { return !slices.Contains(only, v.Name) }), nil
}

// lastRuns returns the entries of the last n runs. The entries of a run are together, and the runs are in the order in
// which they began.
func lastRuns(entries []install.HistoryEntry, n int) []install.HistoryEntry {
	slices.SortStableFunc(entries, func(a, b install.HistoryEntry) int { return a.Time.Compare(b.Time) })
	var order []string
	runs := make(map[string][]install.HistoryEntry)
	for _, e := range entries {
		if runs[e.Run] == nil {
			order = append(order, e.Run)
		}
		runs[e.Run] = append(runs[e.Run], e)
	}
	out := []install.HistoryEntry{} // not null as JSON
	for _, run := range order[max(0, len(order)-n):] {
		out = append(out, runs[run]...)
	}
	return out
}

// writeHistory prints a heading for each run, and its changes below.
func writeHistory(w io.Writer, to ui.Screen, entries []install.HistoryEntry) error {
	if len(entries) == 0 {
		_, err := fmt.Fprintln(w, "no changes are recorded")
		return err
	}
	for len(entries) > 0 {
		n := slices.IndexFunc(entries, func(e install.HistoryEntry) bool { return e.Run != entries[0].Run })
		if n < 0 {
			n = len(entries)
		}
		writeRun(w, to, entries[:n])
		entries = entries[n:]
	}
	return nil
}

func writeRun(w io.Writer, to ui.Screen, run []install.HistoryEntry) {
	first := run[0]
	fmt.Fprintln(w, to.Paint(ui.ToneLead, fmt.Sprintf("%s  %s@%s  %s", humanize.Time(first.Time), first.User, first.From, first.Command)))
	var open []string // servers without an end of the run
	for _, e := range run {
		line, tone := e.Change, ui.ToneNone
		switch e.Result {
		case install.HistoryBegin:
			open = append(open, e.Host)
			continue
		case install.HistoryEnd:
			open = slices.DeleteFunc(open, func(host string) bool { return host == e.Host })
			if e.Error == "" || slices.ContainsFunc(run, func(o install.HistoryEntry) bool {
				return o.Result != install.HistoryEnd && o.Error != "" && strings.Contains(e.Error, o.Error)
			}) {
				continue
			}
			line, tone = "stopped: "+ui.OneLine(e.Error), ui.ToneBad
		case install.HistoryFailed, install.HistoryInterrupted:
			line, tone = fmt.Sprintf("%s: %s: %s", line, strings.ToUpper(e.Result), ui.OneLine(e.Error)), ui.ToneBad
		}
		fmt.Fprintln(w, to.Paint(tone, fmt.Sprintf("  %s  %s: %s", humanize.Zoned(e.Time, time.TimeOnly), e.Host, line)))
	}
	if len(open) > 0 {
		fmt.Fprintln(w, to.Paint(ui.ToneWarn, "  no end is recorded on "+strings.Join(open, ", ")+": zkctl still runs, was killed or lost the connection"))
	}
}
