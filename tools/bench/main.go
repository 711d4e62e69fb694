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
	mostWarmup       time.Duration
	servers          []int // of the parts table and values
	tree             int   // znodes of the part table
	rounds           int
	znodes           int // of the parts restart and snapshot
	most             int // of the part znodes
	mostApache       int // the same for Apache's server, whose heap is limited
	docs, json, from string
	withJava         bool
	apache           string   // "3.9" or "installed"
	binary, floor    string   // executables; "" to build them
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
		{"table", "requests per second, latencies, CPU and system calls, beside the floor", (*suite).measureTables},
		{"disk", "disk writes for each write of a lone client", (*suite).measureDisk},
		{"idle", "wake-ups of an idle server", (*suite).measureIdle},
		{"failover", "time without writes, and lost connections, when the leader is killed or moved", (*suite).measureLeader},
		{"faults", "time without writes, and lost sessions, when a server loses power, its link or its disk; needs root", (*suite).measureFaults},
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
	var chosen, servers string
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	f.SetOutput(errOut)
	f.StringVar(&chosen, "parts", strings.Join(names, ","), usage)
	f.DurationVar(&o.duration, "duration", 20*time.Second, "how long each load is measured")
	f.DurationVar(&o.warmup, "warmup", 10*time.Second, "how long each load runs before that")
	f.DurationVar(&o.mostWarmup, "most-warmup", 90*time.Second, "how long new servers are warmed up at most, in 18 passes; at least 7 of them run")
	f.StringVar(&servers, "servers", "3,1", "numbers of servers for the parts table and values: 3, 1 or both")
	f.IntVar(&o.tree, "tree", 300000, "number of znodes for the part table")
	f.IntVar(&o.rounds, "rounds", 5, "how often a measurement alternates between the kinds of servers")
	f.IntVar(&o.znodes, "znodes", 1000000, "number of znodes for the parts restart and snapshot")
	f.IntVar(&o.most, "most-znodes", 10000000, "largest number of znodes for the part znodes")
	f.IntVar(&o.mostApache, "most-znodes-apache", 1000000, "the same for Apache's server, which has a heap of 1 GB")
	f.StringVar(&o.docs, "docs", "", "write benchmarks.md and its charts to this directory; with -parts, only their sections")
	f.StringVar(&o.json, "json", "", "write the figures to this file")
	f.StringVar(&o.from, "from", "", "read the figures from this file instead of measuring")
	f.BoolVar(&o.withJava, "java", true, "measure Apache's server too")
	f.StringVar(&o.apache, "apache", apache39, "the version of Apache's server: 3.9, which is fetched with Maven, or installed")
	f.StringVar(&o.binary, "zkctl", "", "measure this executable instead of building the checkout")
	f.StringVar(&o.floor, "floor", "", "use this executable instead of building tools/bench/floor")
	if err := f.Parse(args); err != nil {
		return o, err
	}
	f.Visit(func(given *flag.Flag) {
		if !slices.Contains([]string{"docs", "json", "from", "zkctl", "floor"}, given.Name) {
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
	if o.servers = map[string][]int{"1": {1}, "3": {3}, "1,3": {1, 3}, "3,1": {3, 1}}[servers]; o.servers == nil {
		return o, fmt.Errorf("-servers %s: use 3, 1 or 3,1", servers)
	}
	if f.NArg() > 0 || min(o.duration, o.mostWarmup) <= 0 || o.warmup < 0 || min(o.rounds, o.tree, o.znodes, o.most, o.mostApache) < 1 {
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
	} else if f, err = measure(ctx, o, errOut); f.Machine.Date == "" { // no part has run
		return err
	}
	if ctx.Err() != nil {
		err = context.Cause(ctx)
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
		if err := replaceFile(o.json, append(text, '\n')); err != nil {
			return err
		}
	}
	page, err := f.page()
	if err != nil {
		return err
	}
	if o.docs == "" {
		_, err := io.WriteString(out, mergePage("", string(page), f.origin()))
		return err
	}
	file := filepath.Join(o.docs, "benchmarks.md")
	var old []byte
	if f.Options.SomeParts {
		if old, err = os.ReadFile(file); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return errors.Join(f.writeCharts(filepath.Join(o.docs, chartDir)), replaceFile(file, []byte(mergePage(string(old), string(page), f.origin()))))
}

// replaceFile writes a file so that the old one stays if the run is killed meanwhile.
func replaceFile(file string, data []byte) error {
	if err := os.WriteFile(file+".new", data, 0o644); err != nil {
		return err
	}
	return os.Rename(file+".new", file)
}

// save writes the files with what has been measured so far. A run that is cut off keeps that.
func (s *suite) save() {
	f := s.figures
	f.Options.SomeParts = true
	if err := write(s.o, f, io.Discard); err != nil {
		s.progress("cannot write the figures: %v", err)
	}
}

// suite is a run of the measurements.
type suite struct {
	o         options
	dir       string
	launchers []namedLauncher // zkctl, and Apache if it is measured
	floors    []namedLauncher
	figures   figures
	log       io.Writer
	heapGB    int // of the Apache servers that start next
}

type namedLauncher struct {
	name, variant string
	launch        launcher
}

// measure measures all chosen parts. It goes on after a part that has failed.
func measure(ctx context.Context, o options, log io.Writer) (figures, error) {
	dir, err := os.MkdirTemp("", "zkctl-bench-")
	if err != nil {
		return figures{}, err
	}
	defer os.RemoveAll(dir)
	if o.binary, err = executable(ctx, dir, o.binary, "./cmd/zkctl"); err != nil {
		return figures{}, err
	}
	s := &suite{o: o, dir: dir, launchers: []namedLauncher{{name: nameZkctl, launch: zkctl(o.binary)}}, log: log, heapGB: 1}
	if slices.Contains(o.parts, "table") || slices.Contains(o.parts, "disk") {
		path, err := executable(ctx, dir, o.floor, "./tools/bench/floor")
		if err != nil {
			return figures{}, err
		}
		s.floors = floors(path)
	}
	if o.withJava {
		if apache, err := java(o.apache, &s.heapGB); err != nil {
			fmt.Fprintln(log, err)
		} else {
			s.launchers = append(s.launchers, namedLauncher{name: nameApache, launch: apache})
		}
	}
	s.figures.Machine = describeMachine()
	s.figures.Options = optionsUsed{Arguments: o.arguments, SomeParts: len(o.servers) == 1}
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
		s.save()
		s.progress("%s took %v", p.name, time.Since(began).Round(time.Second))
	}
	return s.figures, errors.Join(errs...)
}

// progress says what is being measured.
func (s *suite) progress(format string, args ...any) {
	fmt.Fprintf(s.log, "%s: %s\n", time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}
