package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout, os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		stop()
		os.Exit(1)
	}
}

// options holds the flags.
type options struct {
	parts            []string
	duration, warmup time.Duration
	rounds           int
	znodes           int // of the parts restart and snapshot
	most             int // of the part znodes
	mostApache       int // the same for Apache's server, whose heap is limited
	docs, json, from string
	withJava         bool
	apache           string   // "3.9" or "installed"
	binary           string   // of zkctl; "" to build it
	arguments        []string // the flags that decide what is measured
}

// part is a group of measurements.
type part struct {
	name    string
	usage   string
	measure func(*suite, context.Context) error
}

func parts() []part {
	return []part{
		{"table", "requests per second, latencies and CPU of one and of three servers", (*suite).measureTable},
		{"disk", "disk writes for each write of a lone client", (*suite).measureDisk},
		{"idle", "wake-ups of an idle server", (*suite).measureIdle},
		{"failover", "time without writes after the leader was killed", (*suite).measureFailover},
		{"restart", "CPU time of a restart, and memory after it", (*suite).measureRestart},
		{"snapshot", "latencies while a snapshot is written", (*suite).measureSnapshot},
		{"watches", "CPU of requests, by the number of watches", (*suite).measureWatches},
		{"connections", "CPU of requests, by the number of connections", (*suite).measureConnections},
		{"znodes", "CPU of requests, by the number of znodes", (*suite).measureZnodes},
		{"herd", "memory while 2,000 clients list the same children over a link of 1 Gbit/s; the link needs root", (*suite).measureHerd},
		{"values", "CPU of requests with values of 100 KB and 1 MB", (*suite).measureValues},
		{"memory", "resident memory after values grew or were deleted, and latencies during compaction", (*suite).measureMemory},
	}
}

func parse(args []string, errOut io.Writer) (options, error) {
	var o options
	var names []string
	usage := "comma-separated parts to measure:"
	for _, p := range parts() {
		names = append(names, p.name)
		usage += "\n" + p.name + ": " + p.usage
	}
	var chosen string
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	f.SetOutput(errOut)
	f.StringVar(&chosen, "parts", strings.Join(names, ","), usage)
	f.DurationVar(&o.duration, "duration", 20*time.Second, "how long each load is measured")
	f.DurationVar(&o.warmup, "warmup", 10*time.Second, "how long each load runs before that; a JVM compiles meanwhile")
	f.IntVar(&o.rounds, "rounds", 5, "how often a measurement alternates between the kinds of servers")
	f.IntVar(&o.znodes, "znodes", 1000000, "number of znodes for the parts restart and snapshot")
	f.IntVar(&o.most, "most-znodes", 10000000, "largest number of znodes for the part znodes")
	f.IntVar(&o.mostApache, "most-znodes-apache", 1000000, "the same for Apache's server, which has a heap of 1 GB")
	f.StringVar(&o.docs, "docs", "", "write benchmarks.md and its charts to this directory; with -parts, only their sections")
	f.StringVar(&o.json, "json", "", "write the figures to this file")
	f.StringVar(&o.from, "from", "", "read the figures from this file instead of measuring")
	f.BoolVar(&o.withJava, "java", true, "measure Apache's server too")
	f.StringVar(&o.apache, "apache", apache39, "the version of Apache's server: 3.9, which is fetched from Debian's archive, or installed")
	f.StringVar(&o.binary, "zkctl", "", "measure this executable instead of building the checkout")
	if err := f.Parse(args); err != nil {
		return o, err
	}
	f.Visit(func(given *flag.Flag) {
		if !slices.Contains([]string{"docs", "json", "from", "zkctl"}, given.Name) {
			o.arguments = append(o.arguments, "-"+given.Name+"="+given.Value.String())
		}
	})
	if o.apache != apache39 && o.apache != apacheInstalled {
		return o, fmt.Errorf("-apache %s: use %s or %s", o.apache, apache39, apacheInstalled)
	}
	o.parts = strings.Split(chosen, ",")
	for _, name := range o.parts {
		if !slices.Contains(names, name) {
			return o, fmt.Errorf("-parts %s: no part %q; there are %s", chosen, name, strings.Join(names, ", "))
		}
	}
	if f.NArg() > 0 || o.duration <= 0 || o.warmup < 0 || o.rounds < 1 || o.znodes < 1 || o.most < 1 || o.mostApache < 1 {
		return o, errors.New("unknown arguments, or values that are not above 0; see -help")
	}
	if o.docs != "" {
		return o, checkWholeSections(o.parts)
	}
	return o, nil
}

func run(ctx context.Context, args []string, out, errOut io.Writer) error {
	o, err := parse(args, errOut)
	if errors.Is(err, flag.ErrHelp) {
		return nil
	} else if err != nil {
		return err
	}
	var f figures
	if o.from != "" {
		text, err := os.ReadFile(o.from)
		if err != nil {
			return err
		}
		if err := json.Unmarshal(text, &f); err != nil {
			return fmt.Errorf("%s: %w", o.from, err)
		}
	} else if f, err = measure(ctx, o, errOut); ctx.Err() != nil {
		return context.Cause(ctx)
	} else if f.Machine.Date == "" { // no part has run
		return err
	}
	return errors.Join(err, write(o, f, out)) // a part that failed does not lose the others
}

// write prints the figures, or writes them to files.
func write(o options, f figures, out io.Writer) error {
	if o.json != "" {
		text, err := json.MarshalIndent(f, "", "  ")
		if err != nil {
			return err
		}
		if err := os.WriteFile(o.json, append(text, '\n'), 0o644); err != nil {
			return err
		}
	}
	page, err := f.page()
	if err != nil {
		return err
	}
	if o.docs == "" {
		_, err := out.Write(page)
		return err
	}
	file := filepath.Join(o.docs, "benchmarks.md")
	if f.Options.SomeParts {
		old, err := os.ReadFile(file)
		if err == nil {
			page = []byte(mergePage(string(old), string(page), f.origin()))
		} else if !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return errors.Join(os.WriteFile(file, page, 0o644), f.writeCharts(filepath.Join(o.docs, chartDir)))
}

// suite is a run of the measurements.
type suite struct {
	o         options
	dir       string
	launchers []namedLauncher
	figures   figures
	log       io.Writer
	heapGB    int // of the Apache servers that start next
}

type namedLauncher struct {
	name   string
	launch launcher
}

// measure measures all chosen parts. It goes on after a part that has failed.
func measure(ctx context.Context, o options, log io.Writer) (figures, error) {
	dir, err := os.MkdirTemp("", "zkctl-bench-")
	if err != nil {
		return figures{}, err
	}
	defer os.RemoveAll(dir)
	ours, err := zkctl(ctx, dir, o.binary)
	if err != nil {
		return figures{}, err
	}
	s := &suite{o: o, dir: dir, launchers: []namedLauncher{{nameZkctl, ours}}, log: log, heapGB: 1}
	if o.withJava {
		if apache, err := java(o.apache, &s.heapGB); err != nil {
			fmt.Fprintln(log, err)
		} else {
			s.launchers = append(s.launchers, namedLauncher{nameApache, apache})
		}
	}
	s.figures.Machine = describeMachine(dir)
	s.figures.Options = optionsUsed{Duration: o.duration, Warmup: o.warmup, Rounds: o.rounds, Arguments: o.arguments}
	var errs []error
	for _, p := range parts() {
		if !slices.Contains(o.parts, p.name) || ctx.Err() != nil {
			s.figures.Options.SomeParts = true
			continue
		}
		began := time.Now()
		if err := p.measure(s, ctx); err != nil {
			s.figures.Options.SomeParts = true
			s.progress("%s has failed: %v", p.name, err)
			errs = append(errs, fmt.Errorf("%s: %w", p.name, err))
			continue
		}
		s.progress("%s took %v", p.name, time.Since(began).Round(time.Second))
	}
	return s.figures, errors.Join(errs...)
}

// progress says what is being measured.
func (s *suite) progress(format string, args ...any) {
	fmt.Fprintf(s.log, "%s: %s\n", time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}
