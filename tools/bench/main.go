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

	"github.com/zkctl/zkctl/test/ensemble"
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
	rateDuration     time.Duration
	mostWarmup       time.Duration
	tree             int // znodes of the parts table and rate
	rounds           int
	znodes           int // of the part restart
	docs, json, from string
	apache           string   // a release; "" for none
	etcd             string   // its binary; "" for none
	binary           string   // "" to build it
	arguments        []string // the flags that decide what is measured
}

// part is a group of measurements.
type part struct {
	name    string
	usage   string
	measure func(*suite, context.Context) error
	warm    bool // it uses warmEnsembles
}

func parts() []part {
	return []part{
		{"table", "requests per second, latencies and CPU of three servers", (*suite).measureTable, true},
		{"rate", "latencies at a fixed rate of writes, through snapshots", (*suite).measureRate, true},
		{"restart", "time of a restart, and memory after it", (*suite).measureRestart, false},
		{"herd", "memory while 2,000 clients list the same children over a link of 1 Gbit/s; the link needs root", (*suite).measureHerd, false},
		{"failover", "time without writes, and lost connections, when the leader is killed or moved", (*suite).measureLeader, false},
		{"faults", "time without writes, and lost sessions, when a server loses power, its link or its disk; needs root", (*suite).measureFaults, false},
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
	releases := ensemble.ApacheReleases()
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	f.SetOutput(errOut)
	f.StringVar(&chosen, "parts", strings.Join(names, ","), usage)
	f.DurationVar(&o.duration, "duration", 8*time.Second, "how long each load of the part table is measured")
	f.IntVar(&o.rounds, "rounds", 4, "how often it alternates between the kinds of servers")
	f.DurationVar(&o.rateDuration, "rate-duration", 90*time.Second, "how long the part rate measures each kind of servers")
	f.DurationVar(&o.warmup, "warmup", time.Second, "how long each load runs before it is measured")
	f.DurationVar(&o.mostWarmup, "most-warmup", 108*time.Second, "how long new servers are warmed up at most, in 18 passes; at least 7 of them run")
	f.IntVar(&o.tree, "tree", 300000, "number of znodes for the parts table and rate")
	f.IntVar(&o.znodes, "znodes", 1000000, "number of znodes for the part restart")
	f.StringVar(&o.docs, "docs", "", "write benchmarks.md to this directory instead of printing it")
	f.StringVar(&o.json, "json", "", "write the figures to this file")
	f.StringVar(&o.from, "from", "", "read the figures from this file instead of measuring")
	f.StringVar(&o.apache, "apache", releases[len(releases)-1], "the release of Apache's server; empty to leave it out")
	f.StringVar(&o.etcd, "etcd", "etcd", "the binary of etcd's server, for the parts failover and faults; empty to leave it out")
	f.StringVar(&o.binary, "zkctl", "", "measure this executable instead of that of make build")
	if err := f.Parse(args); err != nil {
		return o, err
	}
	f.Visit(func(given *flag.Flag) {
		isPath := slices.Contains([]string{"docs", "json", "from", "zkctl"}, given.Name) || given.Name == "etcd" && o.etcd != ""
		if !isPath {
			o.arguments = append(o.arguments, "-"+given.Name+"="+given.Value.String())
		}
	})
	o.parts = strings.Split(chosen, ",")
	for _, name := range o.parts {
		if !slices.Contains(names, name) {
			return o, fmt.Errorf("-parts %s: no part %q; there are %s", chosen, name, strings.Join(names, ", "))
		}
	}
	if f.NArg() > 0 || min(o.duration, o.rateDuration, o.warmup, o.mostWarmup) <= 0 || min(o.rounds, o.tree, o.znodes) < 1 {
		return o, errors.New("unknown arguments, or values that are not above 0; see -help")
	}
	if o.docs != "" && !slices.Equal(o.parts, names) {
		return o, errors.New("-docs: the whole page comes from one run; leave out -parts")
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
	} else if f, err = measure(ctx, o, errOut); f.Origin.Date == "" { // no part has run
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
	return os.WriteFile(filepath.Join(o.docs, "benchmarks.md"), page, 0o644)
}

// suite is a run of the measurements.
type suite struct {
	o         options
	dir       string
	launchers []namedLauncher // zkctl, and Apache if it is measured
	warm      []*group        // see warmEnsembles
	figures   figures
	log       io.Writer
}

type namedLauncher struct {
	name   string
	launch launcher
}

// measure measures all chosen parts. It goes on after a part that has failed.
func measure(ctx context.Context, o options, log io.Writer) (figures, error) {
	origin := describeMachine() // before the build adds to its load
	dir, err := os.MkdirTemp("", "zkctl-bench-")
	if err != nil {
		return figures{}, err
	}
	defer os.RemoveAll(dir)
	if o.etcd != "" && (slices.Contains(o.parts, "failover") || slices.Contains(o.parts, "faults")) {
		if origin.Etcd, err = etcdVersion(ctx, o.etcd); err != nil {
			return figures{}, err
		}
	}
	if o.binary, origin.Zkctl, err = executable(ctx, o.binary); err != nil {
		return figures{}, err
	}
	s := &suite{o: o, dir: dir, launchers: []namedLauncher{{nameZkctl, zkctl(o.binary)}}, log: log}
	defer func() { endAll(s.warm) }()
	if o.apache != "" {
		apache, err := java(o.apache)
		if err != nil {
			return figures{}, err
		}
		s.launchers = append(s.launchers, namedLauncher{nameApache, apache})
		if origin.Java, err = javaVersion(ctx); err != nil {
			return figures{}, err
		}
	}
	origin.Apache, origin.Command = o.apache, strings.Join(append([]string{"go run ./tools/bench"}, o.arguments...), " ")
	s.figures.Origin = origin
	var errs []error
	for _, p := range parts() {
		if !slices.Contains(o.parts, p.name) || ctx.Err() != nil {
			continue
		}
		if !p.warm {
			endAll(s.warm)
		}
		began := time.Now()
		if err := p.measure(s, ctx); err != nil {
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
