// Command runner runs the tests of a tier for the Makefile:
//
//	runner [-name NAME] [-p N] PACKAGE... [-- FLAG OF GO TEST...]
//
// It starts long packages first, limits the heavy ones that run at once, and reports each package as it ends. Its
// last lines, which it also writes to bin/test/NAME.txt, have the slowest packages and the failed tests. All events
// of go test are in bin/test/NAME.json.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

const reports = "bin/test"

type options struct {
	name              string
	slots             int
	record, rest      bool
	packages, goFlags []string
}

func main() {
	var o options
	flag.StringVar(&o.name, "name", "test", "the name of the reports")
	flag.IntVar(&o.slots, "p", 4, "how many packages run at once")
	flag.BoolVar(&o.record, "record", false, "record the tests that pass and leave nothing to the integration tier")
	flag.BoolVar(&o.rest, "rest", false, "leave out the tests that were recorded for the same source")
	flag.Parse()
	o.packages = flag.Args()
	if i := slices.Index(o.packages, "--"); i >= 0 {
		o.packages, o.goFlags = o.packages[:i], o.packages[i+1:]
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := run(ctx, o, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", o.name, err)
		os.Exit(1)
	}
}

var errFailed = errors.New("tests failed")

func run(ctx context.Context, o options, out io.Writer) error {
	began := time.Now()
	done, err := newRecord()
	if err != nil {
		return err
	}
	if o.rest && !done.load() {
		fmt.Fprintln(out, "make test has not run on this source, so its tests run too.")
	}
	jobs, err := plan(o.packages, done.Passed)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(reports, 0o755); err != nil {
		return err
	}
	events, err := os.Create(filepath.Join(reports, o.name+".json"))
	if err != nil {
		return err
	}
	var results []*result
	var failed error
	ended := make(chan *result)
	go func() {
		defer close(ended)
		schedule(ctx, jobs, o.slots, func(j job) { ended <- j.run(ctx, o.goFlags, events) })
	}()
	for r := range ended {
		r.print(out)
		results = append(results, r)
		done.Passed[r.dir] = append(done.Passed[r.dir], r.complete()...)
		if r.err != nil {
			failed = errFailed
		}
	}
	text := summary(o.name, results, time.Since(began))
	fmt.Fprint(out, text)
	if o.record {
		err = done.save()
	}
	return errors.Join(failed, err, ctx.Err(), events.Close(), os.WriteFile(filepath.Join(reports, o.name+".txt"), []byte(text), 0o644))
}
