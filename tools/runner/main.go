// Command runner runs the suites of the table in suites.go for the Makefile, from the root of the repository:
//
//	runner test        [FLAG...] [-- FLAG OF GO TEST...]  the quick tests
//	runner integration [FLAG...] [-- FLAG OF GO TEST...]  the fixed part of each suite, less what test has passed
//	runner sample      [FLAG...] [SUITE...]               some of the cases that the fixed parts leave out
//	runner verify      [FLAG...]                          what a change concerns
//	runner run         [FLAG...] [SUITE...]               whole suites
//	runner qualify     [FLAG...] [SUITE...]               the same on one commit, with a report; it continues after an interruption
//	runner status                                         that report
//
// It limits the jobs that run at once, and reports each package as it ends. Its
// last lines, which it also writes to bin/test/NAME.txt, have the slowest packages and the failed and flaky tests. All
// events of go test are in bin/test/NAME.json. It never runs a failed test again.
//
// It imports little, and does not ask the go command about packages, because status has to be quick with empty caches.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

const reports = "bin/test"

var errFailed = errors.New("tests failed")

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := run(ctx, suites(), os.Args[1:], os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "runner:", err)
		os.Exit(1)
	}
}

// options are the command line.
type options struct {
	command  string
	name     string // of the reports
	prepare  string
	seed     string
	base     string
	packages string
	minutes  float64
	cases    int
	resume   string
	verbose  bool
	args     []string // suites, or flags of go test
}

// parse accepts only the flags that the command uses.
func parse(args []string) (o options, err error) {
	commands := []string{"test", "integration", "sample", "verify", "run", "qualify", "status"}
	if len(args) == 0 || !slices.Contains(commands, args[0]) {
		return o, fmt.Errorf("name a command: %s", strings.Join(commands, ", "))
	}
	o.command = args[0]
	is := func(names ...string) bool { return slices.Contains(names, o.command) }
	flags := flag.NewFlagSet(o.command, flag.ContinueOnError)
	if !is("status") {
		flags.StringVar(&o.name, "name", o.command, "the name of the reports")
		flags.StringVar(&o.prepare, "prepare", "", "a shell command that builds the program, once the command line is accepted")
		flags.StringVar(&o.seed, "seed", "", "the seed, instead of that of the commit")
	}
	if is("test", "integration", "run") {
		flags.StringVar(&o.packages, "packages", "", "these packages, such as './pkg/... ./cmd/zkctl'")
	}
	switch o.command {
	case "run":
		flags.BoolVar(&o.verbose, "v", false, "print the output of the tests as it comes")
	case "qualify":
		flags.StringVar(&o.resume, "resume", "", "yes continues the qualification of an earlier commit, and no begins a new one")
	case "verify":
		flags.StringVar(&o.base, "base", "", "the commit before the change, instead of the merge base with the upstream branch")
	case "sample":
		flags.Float64Var(&o.minutes, "minutes", 0, "start no case after this time; 4 unless -cases is given")
		flags.IntVar(&o.cases, "cases", 0, "start no more cases than this")
	}
	if err := flags.Parse(args[1:]); err != nil {
		return o, err
	}
	if o.args = flags.Args(); len(o.args) > 0 && is("verify", "status") {
		return o, fmt.Errorf("%s takes no arguments", o.command)
	}
	if o.minutes < 0 || o.cases < 0 {
		return o, errors.New("-minutes and -cases cannot be negative")
	}
	if !slices.Contains([]string{"", "yes", "no"}, o.resume) {
		return o, fmt.Errorf("RESUME=%s is unknown: use yes or no", o.resume)
	}
	return o, nil
}

// A runner is one run of a command.
type runner struct {
	options
	table     []suite
	src       source
	out       io.Writer
	events    io.Writer
	eventFile *os.File
	seedGiven bool
	began     time.Time
	deadline  time.Time // no job starts later; may be zero
	results   []*result
	remarks   []string // for the summary

	// Only qualify has these.
	commit string
	report *report
}

func run(ctx context.Context, table []suite, args []string, out io.Writer) error {
	o, err := parse(args)
	if err != nil {
		return err
	}
	r := &runner{options: o, table: table, out: &lockedWriter{to: out}, began: time.Now(), seedGiven: o.seed != ""}
	if o.command == "status" {
		return r.status()
	}
	if r.src, err = readSource(); err != nil {
		return err
	}
	if r.seed, err = chooseSeed(o.seed); err != nil {
		return err
	}
	if err := r.openEvents(); err != nil {
		return err
	}
	switch o.command {
	case "test":
		quick := quickTests()
		if o.packages != "" {
			quick.packages = strings.Fields(o.packages)
		}
		err = r.runTier(ctx, basic, quick)
	case "integration":
		err = r.runTier(ctx, integration, table...)
	case "sample":
		err = r.runSample(ctx)
	case "verify":
		err = r.verify(ctx)
	case "qualify":
		err = r.qualify(ctx)
	default:
		err = r.runWhole(ctx)
	}
	return errors.Join(err, ctx.Err(), r.eventFile.Close(), r.summarize(err == nil || errors.Is(err, errFailed)))
}

// openEvents opens the log of events. That of a qualification is kept until the next one begins.
func (r *runner) openEvents() (err error) {
	mode := os.O_WRONLY | os.O_CREATE | os.O_APPEND
	if r.command != "qualify" {
		mode |= os.O_TRUNC
	}
	if err := os.MkdirAll(reports, 0o755); err != nil {
		return err
	}
	r.eventFile, err = os.OpenFile(filepath.Join(reports, r.name+".json"), mode, 0o644)
	r.events = &lockedWriter{to: r.eventFile}
	return err
}

// summarize prints the last lines, and returns errFailed if a job has failed.
func (r *runner) summarize(started bool) error {
	if !started && len(r.results) == 0 {
		return nil
	}
	text := summary(r.name, r.results, r.remarks, time.Since(r.began))
	fmt.Fprint(r.out, text)
	err := os.WriteFile(filepath.Join(reports, r.name+".txt"), []byte(text), 0o644)
	if slices.ContainsFunc(r.results, (*result).failed) {
		return errors.Join(errFailed, err)
	}
	return err
}

func (r *runner) remark(line string) { r.remarks = append(r.remarks, line) }

// runTier runs the fixed parts of some suites in a tier. The integration tier leaves out only what make test has passed in
// full on the same commit, so no test can fall between the tiers.
func (r *runner) runTier(ctx context.Context, tier tier, table ...suite) (err error) {
	commit, _ := frozenCommit() // without one, nothing is left out
	file, done := filepath.Join(reports, "passed-"+commit), testList{}
	if tier == integration && commit != "" {
		if done, err = readList(file); err != nil {
			return err
		}
	}
	var tasks []*task
	for _, s := range table {
		if !s.wholeOnly {
			tasks = append(tasks, r.newTask(s, tier, done, r.args))
		}
	}
	if err := r.checkPackages(tasks); err != nil {
		return err
	}
	if err := r.runTasks(ctx, tasks); err != nil || tier == integration {
		return err
	}
	for _, result := range r.results {
		done[result.dir] = append(done[result.dir], result.complete()...)
	}
	return done.save(file)
}

// runWhole runs the named suites with all their cases.
func (r *runner) runWhole(ctx context.Context) error {
	chosen, err := r.named()
	if err != nil {
		return err
	}
	var tasks []*task
	for _, s := range chosen {
		tasks = append(tasks, r.newTask(s, all, nil, nil))
	}
	if err := r.checkPackages(tasks); err != nil {
		return err
	}
	return r.runTasks(ctx, tasks)
}

// named returns the suites on the command line, or all if it has none.
func (r *runner) named() ([]suite, error) {
	var names []string
	for _, s := range r.table {
		names = append(names, s.name)
	}
	for _, name := range r.args {
		if !slices.Contains(names, name) {
			return nil, fmt.Errorf("there is no suite %s; choose from: %s", name, strings.Join(names, " "))
		}
	}
	return slices.DeleteFunc(slices.Clone(r.table), func(s suite) bool { return len(r.args) > 0 && !slices.Contains(r.args, s.name) }), nil
}

// checkPackages refuses a pattern of -packages that selects nothing.
func (r *runner) checkPackages(tasks []*task) error {
	for pattern := range strings.FieldsSeq(r.packages) {
		has := func(dir string) bool { return matches([]string{pattern}, dir) }
		if !slices.ContainsFunc(tasks, func(t *task) bool { return slices.ContainsFunc(t.dirs, has) }) {
			return fmt.Errorf("%s has no tests here: name folders as in ./pkg/... or ./inventory", pattern)
		}
	}
	return nil
}

// build runs the command of -prepare.
func (r *runner) build(ctx context.Context) error {
	if r.prepare == "" {
		return nil
	}
	cmd := exec.CommandContext(ctx, "bash", "-c", r.prepare)
	cmd.Stdout, cmd.Stderr = r.out, r.out
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: %w", r.prepare, err)
	}
	r.prepare = ""
	return nil
}

// A lockedWriter keeps apart the writes of jobs that run at once.
type lockedWriter struct {
	mu sync.Mutex
	to io.Writer
}

func (w *lockedWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.to.Write(p)
}
