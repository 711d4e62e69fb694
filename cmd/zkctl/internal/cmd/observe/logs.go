package observe

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

const (
	// maxLogLines limits what is read from each server with --since, so that a large log does not fill the memory.
	maxLogLines = 200_000
	// searchLines is how many of a server's last lines --grep searches without --since.
	searchLines = 20_000
)

type logsOptions struct {
	readerOptions
	since, until sinceFlag
	grep         string
	pattern      *regexp.Regexp // nil for all
	last         int
	follow       bool
}

// LogsCommand returns zkctl logs.
func LogsCommand(env cmdutil.Environment) *cli.Command {
	o := &logsOptions{readerOptions: readerOptions{Options: hostrun.Options{Env: env, Command: "logs"}}}
	return &cli.Command{
		Name: "logs", Usage: "show the logs of all servers, merged by time",
		Flags: append(without(o.flags(), "output"), o.since.flag("since", sinceUsage), o.until.flag("until", "end at TIME"),
			&cli.StringFlag{Name: "grep", Aliases: []string{"g"}, Usage: "`PATTERN` show only messages that match PATTERN", Destination: &o.grep, Action: func(_ *cli.Context, text string) (err error) {
				if o.pattern, err = regexp.Compile(text); err != nil {
					return cmdutil.Usagef("--grep: %w; put a backslash before characters like ( and [ to search for them", err)
				}
				return nil
			}},
			&cli.IntFlag{Name: "last", Aliases: []string{"n"}, Usage: "`N` show the last N messages", Value: 100, Destination: &o.last, Action: cmdutil.InRange("last", 0, 0)},
			&cli.BoolFlag{Name: "follow", Aliases: []string{"f"}, Usage: "go on, and show new messages", Destination: &o.follow}),
		Action: func(c *cli.Context) error {
			switch {
			case c.Args().Present():
				return cmdutil.Usagef("logs takes no argument; name the inventory with -i, and a pattern with --grep")
			case o.follow && !o.until.at.IsZero():
				return cmdutil.Usagef("--follow and --until exclude each other")
			case !o.until.at.IsZero() && o.until.at.Before(o.since.at):
				return cmdutil.Usagef("--until %s is before --since %s", o.until.text, o.since.text)
			}
			if !o.since.at.IsZero() && !c.IsSet("last") {
				o.last = maxLogLines * 1000
			}
			return o.run(c)
		},
	}
}

func (o *logsOptions) run(c *cli.Context) error {
	servers, own, err := o.servers(c)
	if err != nil {
		return err
	}
	r, err := o.connect(c.Context, servers)
	if err != nil {
		return err
	}
	defer r.Close()
	sources := make([]install.LogSource, len(servers))
	for i, v := range servers {
		if sources[i] = install.LogOf(v); own {
			sources[i] = ownLog(v)
		}
	}
	installed := slices.Clone(servers)
	r.each(func(i int, host transport.Host, v inventory.Server) error { // errors are reported when the logs are read
		if !own {
			installed[i] = install.AsInstalled(c.Context, host, v)
			sources[i] = install.LogOf(installed[i])
		}
		return nil
	})
	for i, v := range installed {
		if v.Engine != servers[i].Engine {
			fmt.Fprintf(o.Env.Stderr, "zkctl: warning: the inventory is outdated: %s has engine: %s\n", v.Name, v.Engine)
		}
	}
	var tails []*install.LogTail
	if o.follow { // from here on, so that nothing is missed
		for _, src := range sources {
			tails = append(tails, install.NewLogTail(src))
		}
		_, _ = o.next(c.Context, r, tails) // errors come again below
	}
	entries, errs := o.read(c.Context, r, sources)
	if c.Context.Err() != nil {
		return context.Cause(c.Context)
	}
	if !own {
		errs = r.each(func(i int, host transport.Host, v inventory.Server) error {
			if errs[i] != nil || slices.ContainsFunc(entries, func(e logEntry) bool { return e.server == v.Name }) {
				return errs[i]
			}
			return install.CheckLog(c.Context, host, installed[i])
		})
	}
	failed := errors.Join(errs...)
	if failed != nil && !slices.Contains(errs, nil) {
		return failed
	}
	for _, note := range r.clockNotes() {
		fmt.Fprintf(o.Env.Stderr, "zkctl: note: %s\n", strings.Replace(note, "its times are corrected", "the order of messages is corrected", 1))
	}
	entries = o.chosen(entries)
	if err := o.write(r, entries[max(0, len(entries)-o.last):]); err != nil {
		return err
	}
	if o.follow {
		r.keep(c.Context, o.Env.Stderr, errs)
		return o.goOn(c.Context, r, tails)
	}
	return partly(c.Context, o.Env.Stderr, failed)
}

// read returns the messages of all servers, and an error or nil for each.
func (o *logsOptions) read(ctx context.Context, r *readers, sources []install.LogSource) ([]logEntry, []error) {
	lines := o.last
	if o.pattern != nil || !o.until.at.IsZero() {
		lines = max(lines, searchLines)
	}
	if !o.since.at.IsZero() {
		lines = maxLogLines
	}
	lists, cut := make([][]logEntry, 2*len(sources)), make([]bool, len(sources))
	errs := r.each(func(i int, host transport.Host, v inventory.Server) error {
		from := o.since.at
		if !from.IsZero() {
			from = from.Add(r.clocks[i].ahead)
		}
		if sources[i].File != "" {
			part, err := install.ReadLog(ctx, host, v.Name, sources[i], from, lines)
			if err != nil {
				return err
			}
			r.zones[i] = part.Zone
			cut[i] = lines == maxLogLines && bytes.Count(part.Text, []byte("\n")) >= lines
			lists[2*i] = r.corrected(i, parseLog(v.Name, part, lineTime))
		}
		if sources[i].Unit != "" {
			text, err := install.ReadJournal(ctx, host, v.Name, sources[i], from, lines)
			if err != nil {
				return err
			}
			lists[2*i+1] = r.corrected(i, parseJournal(v.Name, text))
		}
		return nil
	})
	for i := range sources {
		if cut[i] && !slices.ContainsFunc(lists[2*i], func(e logEntry) bool { return !e.time.IsZero() && e.time.Before(o.since.at) }) {
			fmt.Fprintf(o.Env.Stderr, "zkctl: warning: only the last %d lines of %s were read; the earlier ones are in %s there\n", lines, r.servers[i].Name, sources[i].File)
		}
	}
	return mergeLogs(lists...), errs
}

// corrected converts the times of a server's messages to this machine's clock.
func (r *readers) corrected(i int, list []logEntry) []logEntry {
	for j := range list {
		if !list[j].time.IsZero() {
			list[j].time = r.clocks[i].here(list[j].time)
		}
	}
	return list
}

// chosen returns the messages that the flags select.
func (o *logsOptions) chosen(list []logEntry) []logEntry {
	return slices.DeleteFunc(list, func(e logEntry) bool {
		return e.time.Before(o.since.at) || !o.until.at.IsZero() && e.time.After(o.until.at) ||
			o.pattern != nil && !o.pattern.MatchString(strings.Join(e.lines, "\n"))
	})
}

// next returns what the servers logged since the last call.
func (o *logsOptions) next(ctx context.Context, r *readers, tails []*install.LogTail) ([]logEntry, []error) {
	lists := make([][]logEntry, len(tails))
	errs := r.each(func(i int, host transport.Host, v inventory.Server) error {
		text, err := tails[i].Next(ctx, host, v.Name)
		if err == nil && tails[i].Journal() {
			lists[i] = r.corrected(i, parseJournal(v.Name, text))
		} else if err == nil {
			lists[i] = r.corrected(i, parseLog(v.Name, install.LogPart{Text: text, Zone: cmp.Or(r.zones[i], time.UTC)}, lineTime))
		}
		return err
	})
	return mergeLogs(lists...), errs
}

// goOn prints new messages until ctx ends.
func (o *logsOptions) goOn(ctx context.Context, r *readers, tails []*install.LogTail) error {
	const pause = time.Second
	tick := time.NewTicker(pause)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		entries, errs := o.next(ctx, r, tails)
		if ctx.Err() != nil {
			return nil
		}
		if err := o.write(r, o.chosen(entries)); err != nil {
			return err
		}
		r.keep(ctx, o.Env.Stderr, errs)
	}
}

// write prints messages with the name of their server before each line.
func (o *logsOptions) write(r *readers, entries []logEntry) error {
	width := 0
	for _, v := range r.servers {
		width = max(width, len(v.Name))
	}
	to := ui.ScreenOf(o.Env)
	var b strings.Builder
	for _, e := range entries {
		t := logTone(e.lines[0])
		for _, line := range e.lines {
			fmt.Fprintf(&b, "%-*s  %s\n", width, e.server, to.Paint(t, ui.Printable(line)))
		}
	}
	_, err := io.WriteString(o.Env.Stdout, b.String())
	return err
}

var (
	errorLine   = regexp.MustCompile(`\blevel=ERROR\b|"level":"ERROR"| - (ERROR|FATAL) | (ERROR|FATAL) `)
	warningLine = regexp.MustCompile(`\blevel=WARN\b|"level":"WARN"| - WARN | WARN `)
)

// logTone returns the color for a message.
func logTone(first string) ui.Tone {
	switch {
	case errorLine.MatchString(first):
		return ui.ToneBad
	case warningLine.MatchString(first):
		return ui.ToneWarn
	}
	return ui.ToneNone
}
