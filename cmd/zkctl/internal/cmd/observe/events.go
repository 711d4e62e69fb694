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
	"github.com/zkctl/zkctl/cmd/zkctl/internal/health"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/jsontext"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/events"
)

const (
	followPause = 2 * time.Second // between two looks at the servers with -f
	// settleTime is how old an entry must be before -f prints it: all servers have their part of an election by then.
	settleTime = 3 * time.Second
	// allEvents is more than a server's record can hold.
	allEvents = 100_000
)

type eventsOptions struct {
	readerOptions
	since  sinceFlag
	kinds  cli.StringSlice
	last   int
	follow bool
}

// sinceFlag is the value of --since: a duration before now, or a time.
type sinceFlag struct {
	text string
	at   time.Time // zero if not given
}

const (
	sinceUsage = "begin at TIME, such as 90m, 2d or 15:04"
	sinceHelp  = "--since takes a duration before now, or a time: 2026-01-31T15:04:05Z, 2026-01-31 15:04 or 15:04, in UTC without a zone."
)

func (f *sinceFlag) flag(name, usage string) *cli.StringFlag {
	return &cli.StringFlag{Name: name, Usage: "`TIME` " + usage, Destination: &f.text, Action: func(_ *cli.Context, text string) (err error) {
		if f.at, err = events.ParseSince(text, time.Now().UTC()); err != nil {
			return cmdutil.Usagef("--%s %w", name, err)
		}
		return nil
	}}
}

func eventKinds() []string {
	out := []string{health.KindElection, health.KindFollower, health.KindCommand}
	for _, k := range events.Kinds() {
		if k != events.Leader {
			out = append(out, string(k))
		}
	}
	slices.Sort(out)
	return out
}

// EventsCommand returns zkctl events.
func EventsCommand(env cmdutil.Environment) *cli.Command {
	o := &eventsOptions{readerOptions: readerOptions{Options: hostrun.Options{Env: env, Command: "events"}}}
	return &cli.Command{
		Name: "events", Usage: "show what happened: elections, restarts, changes, slow disks",
		Description: "--kind takes " + strings.Join(eventKinds(), ", ") + ".",
		Flags: append(o.flags(), o.since.flag("since", sinceUsage),
			&cli.StringSliceFlag{Name: "kind", Usage: "`KIND` show only these events; repeatable", Destination: &o.kinds, Action: checkKinds},
			&cli.IntFlag{Name: "last", Aliases: []string{"n"}, Usage: "`N` show the last N events", Value: 50, Destination: &o.last, Action: cmdutil.InRange("last", 1, 0)},
			&cli.BoolFlag{Name: "follow", Aliases: []string{"f"}, Usage: "go on, and show new events", Destination: &o.follow}),
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return cmdutil.Usagef("events takes no argument; name the inventory with -i")
			}
			if !o.since.at.IsZero() && !c.IsSet("last") {
				o.last = allEvents
			}
			return o.run(c)
		},
	}
}

// chosenKinds returns the values of --kind, which may be separated by commas.
func chosenKinds(values []string) []string {
	return strings.FieldsFunc(strings.ToLower(strings.Join(values, ",")), func(r rune) bool { return r == ',' || r == ' ' })
}

func checkKinds(_ *cli.Context, values []string) error {
	for _, kind := range chosenKinds(values) {
		if !slices.Contains(eventKinds(), kind) {
			return cmdutil.Usagef("--kind %s: one of %s", kind, strings.Join(eventKinds(), ", "))
		}
	}
	return nil
}

func (o *eventsOptions) run(c *cli.Context) error {
	servers, own, err := o.servers(c)
	if err != nil {
		return err
	}
	r, err := o.connect(c.Context, servers)
	if err != nil {
		return err
	}
	defer r.Close()
	list, errs := o.read(c.Context, r)
	if c.Context.Err() != nil {
		return context.Cause(c.Context)
	}
	shownErrs := r.each(func(i int, host transport.Host, v inventory.Server) error {
		switch {
		case own || errs[i] != nil:
		case install.AsInstalled(c.Context, host, v).IsApache():
			return &problem.Problem{Op: "read the events of", On: v.Name, Err: errors.New("a server of Apache ZooKeeper records none"), Do: "zkctl logs shows its log, and zkctl history what zkctl has changed"}
		case len(list) == 0:
			return install.CheckAdopted(c.Context, host, v)
		}
		return errs[i]
	})
	failed := errors.Join(shownErrs...)
	if failed != nil && !slices.Contains(shownErrs, nil) {
		return failed
	}
	shown := o.chosen(list)
	if o.follow {
		r.keep(c.Context, o.Env.Stderr, errs)
		return o.goOn(c.Context, r, own, shown)
	}
	err = o.Output.Print(o.Env.Stdout, shown, func(w io.Writer) error { return writeTimeline(w, ui.ScreenOf(o.Env), shown, own) })
	if err != nil {
		return err
	}
	for _, note := range r.clockNotes() {
		fmt.Fprintf(o.Env.Stderr, "zkctl: note: %s\n", note)
	}
	return partly(c.Context, o.Env.Stderr, failed)
}

// read returns the timeline of all servers, and an error or nil for each.
func (o *eventsOptions) read(ctx context.Context, r *readers) ([]health.TimelineEntry, []error) {
	records := make([]health.ServerRecord, len(r.servers))
	histories := make([][]install.HistoryEntry, len(r.servers))
	errs := r.each(func(i int, host transport.Host, v inventory.Server) (err error) {
		records[i] = health.ServerRecord{Name: v.Name, ID: v.ID}
		if records[i].Events, err = install.ReadEvents(ctx, host, v, allEvents); err != nil {
			return err
		}
		for j, e := range records[i].Events {
			records[i].Events[j].Time = r.clocks[i].here(e.Time)
		}
		if v.Paths.LogDir != "" {
			histories[i], err = install.ReadHistory(ctx, host, v, allEvents)
		}
		return err
	})
	return health.NewTimeline(records, slices.Concat(histories...)), errs
}

// chosen returns the entries that the flags select.
func (o *eventsOptions) chosen(list []health.TimelineEntry) []health.TimelineEntry {
	kinds := chosenKinds(o.kinds.Value())
	out := slices.DeleteFunc(list, func(e health.TimelineEntry) bool {
		return e.Time.Before(o.since.at) || len(kinds) > 0 && !slices.Contains(kinds, e.Kind)
	})
	return out[max(0, len(out)-o.last):]
}

// goOn prints the first entries, and then new ones until ctx ends.
func (o *eventsOptions) goOn(ctx context.Context, r *readers, own bool, list []health.TimelineEntry) error {
	printed := map[string]bool{}
	o.last = allEvents
	from := time.Time{}
	if len(list) > 0 {
		from = list[0].Time
	}
	tick := time.NewTicker(followPause)
	defer tick.Stop()
	for {
		for _, e := range list {
			key := fmt.Sprint(e.Kind, e.Epoch, e.Leader, e.Command, e.Result)
			if e.Kind != health.KindElection {
				key += fmt.Sprint(e.Time.UnixMilli(), e.Servers[:1])
			}
			if printed[key] || e.Time.Before(from) || time.Since(e.Time) < settleTime {
				continue
			}
			printed[key] = true
			if err := o.printNext(e, own); err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		next, errs := o.read(ctx, r)
		if ctx.Err() != nil {
			return nil
		}
		r.keep(ctx, o.Env.Stderr, errs)
		list = o.chosen(next)
	}
}

// printNext prints one entry: JSON has one line for each, and YAML one document.
func (o *eventsOptions) printNext(e health.TimelineEntry, own bool) error {
	switch o.Output {
	case ui.OutputJSON:
		return jsontext.Encoder(o.Env.Stdout).Encode(e)
	case ui.OutputYAML:
		fmt.Fprintln(o.Env.Stdout, "---")
		return ui.PrintYAML(o.Env.Stdout, e)
	}
	return writeEntry(o.Env.Stdout, ui.ScreenOf(o.Env), e, own)
}

func writeTimeline(w io.Writer, to ui.Screen, list []health.TimelineEntry, own bool) error {
	if len(list) == 0 {
		_, err := fmt.Fprintln(w, "no events are recorded")
		return err
	}
	for _, e := range list {
		if err := writeEntry(w, to, e, own); err != nil {
			return err
		}
	}
	return nil
}

// writeEntry prints an entry in one line. own means that there is only one server, which needs no name.
func writeEntry(w io.Writer, to ui.Screen, e health.TimelineEntry, own bool) error {
	text := e.Text
	if !own && e.Kind != health.KindElection && e.Kind != health.KindCommand {
		text = strings.Join(e.Servers, ", ") + ": " + text
	}
	if e.Kind == health.KindCommand && e.Result != install.HistoryDone {
		text += ": " + strings.ToUpper(e.Result)
	}
	if e.Cause != "" && e.Kind == string(events.Start) {
		text += "; " + e.Cause
	} else if e.Cause != "" {
		text += ": " + e.Cause
	}
	tones := map[string]ui.Tone{health.KindElection: ui.ToneLead, string(events.NoLeader): ui.ToneBad, string(events.Condition): ui.ToneWarn, string(events.SlowSync): ui.ToneWarn,
		string(events.Sessions): ui.ToneWarn, string(events.Refused): ui.ToneWarn, string(events.Lost): ui.ToneWarn}
	_, err := fmt.Fprintln(w, to.Paint(tones[e.Kind], fmt.Sprintf("%s  %-16s  %s", humanize.Time(e.Time.UTC()), e.Kind, ui.Printable(ui.OneLine(text)))))
	return err
}
