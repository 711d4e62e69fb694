package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/test/need"
)

// A result is how a job ended.
type result struct {
	job
	err       error
	took, cpu time.Duration
	tests     []*outcome      // with subtests, in the order of their start
	output    strings.Builder // what belongs to no test
}

// An outcome is how a test ended.
type outcome struct {
	name   string
	action string // pass, skip or fail; empty if the process ended first
	output strings.Builder
}

// run runs go test, and writes its events to a log.
func (j job) run(ctx context.Context, flags []string, log io.Writer) *result {
	args := append([]string{"test", "./" + j.dir, "-json"}, flags...)
	if len(j.skip) > 0 {
		skip := "^(" + strings.Join(j.skip, "|") + ")$"
		if i := slices.Index(args, "-skip"); i >= 0 && i+1 < len(args) {
			args[i+1] += "|" + skip
		} else {
			args = append(args, "-skip", skip)
		}
	}
	cmd := exec.CommandContext(ctx, "go", args...)
	// Linux shares the CPU between sessions first, so a busy package cannot starve the servers and relays of another.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	began := time.Now()
	out, err := cmd.CombinedOutput()
	_, logErr := log.Write(out)
	r := &result{job: j, err: errors.Join(err, logErr), took: time.Since(began)}
	if s := cmd.ProcessState; s != nil {
		r.cpu = s.UserTime() + s.SystemTime()
	}
	r.read(out)
	return r
}

func (r *result) read(events []byte) {
	byName := map[string]*outcome{}
	for line := range bytes.Lines(events) {
		var e struct{ Action, Test, Output string }
		if json.Unmarshal(line, &e) != nil {
			e.Output = string(line)
		}
		if e.Test == "" {
			r.output.WriteString(e.Output)
			continue
		}
		o := byName[e.Test]
		if o == nil || e.Action == "run" {
			o = &outcome{name: e.Test}
			byName[e.Test], r.tests = o, append(r.tests, o)
		}
		switch {
		case e.Action == "pass" || e.Action == "skip" || e.Action == "fail":
			o.action = e.Action
		case !strings.HasPrefix(e.Output, "=== ") && !strings.HasPrefix(e.Output, "--- FAIL: "):
			o.output.WriteString(e.Output)
		}
	}
}

// complete returns the tests that passed, and left no subtest to the integration tier.
func (r *result) complete() (names []string) {
	for _, o := range r.tests {
		top, _, sub := strings.Cut(o.name, "/")
		if !sub && o.action == "pass" {
			names = append(names, top)
		}
		if o.action == "skip" && strings.Contains(o.output.String(), need.LeftOut) {
			names = slices.DeleteFunc(names, func(name string) bool { return name == top })
		}
	}
	return names
}

// count returns how many tests, without subtests, ended with an action.
func (r *result) count(action string) (n int) {
	for _, o := range r.tests {
		if o.action == action && !strings.Contains(o.name, "/") {
			n++
		}
	}
	return n
}
