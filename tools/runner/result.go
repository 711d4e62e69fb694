package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"
)

// These repeat test/need and test/sample, which import package testing.
const (
	leftOut     = "in the integration tier: run make test-integration"
	caseAttr    = "case"
	kindSampled = "sampled"
	flakyAttr   = "flaky"
)

// A result is how a job ended.
type result struct {
	job
	err         error
	interrupted bool // err says nothing about the tests
	took, cpu   time.Duration
	tests       []*outcome // with subtests, in the order of their start
	byName      map[string]*outcome
	output      strings.Builder // what belongs to no test
}

// An outcome is how a test ended.
type outcome struct {
	name    string
	action  string // pass, skip or fail; empty if the process ended first
	kind    string // of a marked case
	flaky   string // why it needed a second try
	leftOut bool   // it was left to the integration tier
	output  strings.Builder
}

func (o *outcome) topLevel() bool { return !strings.Contains(o.name, "/") }

// runJob runs what is left of a job.
func (r *runner) runJob(ctx context.Context, j job) *result {
	res := &result{job: j, byName: map[string]*outcome{}}
	if j.progress.recall(res) {
		return res
	}
	began := time.Now()
	j.progress.start()
	if res.err = j.setUp(); res.err == nil {
		res.err = errors.Join(r.execute(ctx, res), r.shell(ctx, j.task, j.after))
	}
	res.took += time.Since(began)
	if res.interrupted = ctx.Err() != nil; res.interrupted {
		return res
	}
	if res.err == nil {
		res.err = res.checkSomethingRan()
	}
	res.err = errors.Join(res.err, j.progress.noteEnd(res))
	return res
}

// execute runs the command of a job, and repeats it if the fuzzer itself has failed.
func (r *runner) execute(ctx context.Context, res *result) error {
	const tries = 3
	for try := 1; ; try++ {
		if err := r.stream(ctx, res); try == tries || !res.fuzzerFailed() {
			return err
		}
		res.tests = nil
		res.output.Reset()
	}
}

// fuzzerFailed reports whether Go's fuzzer took the end of -fuzztime for a failure (https://go.dev/issue/75804).
// A failure of the target ends with its input instead.
func (r *result) fuzzerFailed() bool {
	return r.fuzz && len(r.tests) == 1 && r.tests[0].action == "fail" &&
		strings.HasSuffix(r.tests[0].output.String(), ")\n    context deadline exceeded\n")
}

// checkSomethingRan is needed because go test passes if its pattern matches nothing.
func (r *result) checkSomethingRan() error {
	switch {
	case r.sampled != "" && r.byName[r.sampled] == nil:
		return errors.New("there is no such case any more: run make test-integration, which lists the cases")
	case r.run != "" && !r.fuzz && len(r.omit) == 0 && strings.Contains(r.output.String(), "no tests to run"):
		return fmt.Errorf("no test matches %s", r.run)
	}
	return nil
}

// commandLine returns the program and the arguments of a job.
func (j job) commandLine() []string {
	if j.command != "" {
		return []string{"bash", "-c", j.command}
	}
	if j.sampled != "" {
		return []string{"env", "-C", j.dir, "go", "tool", "test2json", "-t", "-p", j.dir, testBinary(j.dir),
			"-test.v=test2json", "-test.paniconexit0", "-test.timeout=10m", "-test.run=" + exactly(j.sampled)}
	}
	timeout := map[tier]time.Duration{basic: 20 * time.Minute, integration: time.Hour, all: 3 * time.Hour}[j.at]
	if j.at == all && len(j.settings) > 0 { // that can take any time
		timeout = 0
	}
	// Compilers and linkers are faster with less garbage collection. Tests run without it.
	args := []string{"env", "GOGC=400", "go", "test", "./" + j.dir, "-json", "-exec", "env -u GOGC", "-vet=off", "-count=1", "-timeout", timeout.String()}
	if j.run != "" {
		args = append(args, "-run", j.run)
	}
	var skip []string
	if j.skip != "" {
		skip = append(skip, j.skip)
	}
	for _, name := range slices.Sorted(slices.Values(j.omit)) { // go test obeys the first match, so a test precedes its cases
		skip = append(skip, exactly(name))
	}
	if len(skip) > 0 {
		args = append(args, "-skip", strings.Join(skip, "|"))
	}
	return slices.Concat(args, j.goFlags, j.flags)
}

func (r *runner) process(ctx context.Context, t *task, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env = r.environment(t)
	// Linux shares the CPU between sessions first, so a busy package cannot starve the servers and relays of another.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	return cmd
}

// shell runs a command, if there is one. Its output is part of the error.
func (r *runner) shell(ctx context.Context, t *task, command string) error {
	if command == "" {
		return nil
	}
	if out, err := r.process(ctx, t, "bash", "-c", command).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", command, err, out)
	}
	return nil
}

// stream runs the command of a job, and logs and reads its events as they come.
func (r *runner) stream(ctx context.Context, res *result) (err error) {
	cmd := r.process(ctx, res.task, res.commandLine()...)
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return err
	}
	keep := func(first error) {
		if err == nil && !errors.Is(first, io.EOF) {
			err = first
		}
	}
	for lines, more := bufio.NewReader(pipe), true; more; {
		line, readErr := lines.ReadBytes('\n')
		more = readErr == nil
		_, logErr := r.events.Write(line)
		keep(readErr)
		keep(logErr)
		var e event
		if json.Unmarshal(line, &e) != nil {
			e = event{Output: string(line)}
		}
		if r.verbose {
			fmt.Fprint(r.out, e.Output)
		}
		if ctx.Err() != nil { // from here on, tests fail because of the interruption
			continue
		}
		if ended := res.read(e); ended != nil && !res.fuzz { // a fuzz target is a whole job, whose end is noted
			keep(res.progress.noteTest(res, ended))
		}
	}
	err = errors.Join(cmd.Wait(), err)
	res.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return err
}

// An event is a line of go test -json.
type event struct{ Action, Test, Output, Key, Value string }

// ending returns the action with which an event ends its test, or "". The line of output counts too, because the event
// that belongs to it is held back until another test prints something.
func (e event) ending() string {
	for _, action := range []string{"pass", "skip", "fail"} {
		if e.Action == action || strings.HasPrefix(e.Output, "--- "+strings.ToUpper(action)+": "+e.Test+" (") {
			return action
		}
	}
	return ""
}

// read takes in an event, and returns the test that it has ended, if any.
func (r *result) read(e event) *outcome {
	if e.Test == "" {
		r.output.WriteString(e.Output)
		return nil
	}
	o := r.byName[e.Test]
	if o == nil || e.Action == "run" {
		o = &outcome{name: e.Test}
		r.byName[e.Test], r.tests = o, append(r.tests, o)
	}
	switch action := e.ending(); {
	case action != "" && action != o.action:
		o.action, o.leftOut = action, action == "skip" && strings.Contains(o.output.String(), leftOut)
		if action != "fail" {
			o.output.Reset()
		}
		return o
	case e.Action == "attr" && e.Key == caseAttr:
		o.kind = e.Value
	case e.Action == "attr" && e.Key == flakyAttr:
		o.flaky = "(" + e.Value + ")"
	case action == "" && !strings.HasPrefix(e.Output, "=== "):
		o.output.WriteString(e.Output)
	}
	return nil
}

// failed reports whether the job has failed, in this run or before an interruption.
func (r *result) failed() bool {
	return r.err != nil && !r.interrupted || r.has(func(o *outcome) bool { return o.action == "fail" })
}

func (r *result) has(match func(*outcome) bool) bool { return slices.ContainsFunc(r.tests, match) }

func (r *result) isFlaky() bool { return r.has((*outcome).isFlaky) }

func (o *outcome) isFlaky() bool { return o.flaky != "" && o.action == "pass" }

// complete returns the tests that passed at once, and left no subtest to the integration tier.
func (r *result) complete() (names []string) {
	for _, o := range r.tests {
		top, _, sub := strings.Cut(o.name, "/")
		if !sub && o.action == "pass" {
			names = append(names, top)
		}
		if o.leftOut || o.isFlaky() {
			names = slices.DeleteFunc(names, func(name string) bool { return name == top })
		}
	}
	return names
}

// count returns how many tests, without subtests, ended with an action. A job of the sample counts its case.
func (r *result) count(action string) (n int) {
	for _, o := range r.tests {
		if o.action == action && (o.name == r.sampled || r.sampled == "" && o.topLevel()) {
			n++
		}
	}
	return n
}
