// Package cli builds and runs the zkctl program for tests.
package cli

import (
	"bytes"
	"context"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// Zkctl says how to run the program. The zero value runs [Binary] with the directory and the environment of the test, without
// input and without a time limit.
type Zkctl struct {
	Path    string // of another build
	Dir     string
	Env     []string // the whole environment
	Stdin   io.Reader
	Context context.Context // kills the program when it ends
	Timeout time.Duration
	Grace   time.Duration // if set, the program is interrupted, and killed only after this time
	Split   bool          // keeps standard error out of Result.Out
	Until   string        // ends the program when Result.Out has this text, and then the status is 0
}

// A Result is what a run has printed, and how it ended.
type Result struct {
	Out, Stderr string
	Status      int
	Err         error // as from exec.Cmd.Run
	started     bool
}

// Try runs the program. That it cannot start does not end the test.
func (z Zkctl) Try(t testing.TB, args ...string) Result {
	t.Helper()
	if z.Path == "" {
		z.Path = Binary(t)
	}
	if z.Context == nil {
		z.Context = context.Background()
	}
	ctx, cancel := context.WithCancel(z.Context)
	defer cancel()
	if z.Timeout > 0 {
		defer time.AfterFunc(z.Timeout, cancel).Stop()
	}
	out, stderr := &watcher{until: z.Until, found: cancel}, new(bytes.Buffer)
	cmd := exec.CommandContext(ctx, z.Path, args...)
	cmd.Dir, cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = z.Dir, z.Env, z.Stdin, out, out, z.Grace
	if z.Split {
		cmd.Stderr = stderr
	}
	if z.Grace > 0 {
		cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	}
	err := cmd.Run()
	r := Result{out.text.String(), stderr.String(), cmd.ProcessState.ExitCode(), err, cmd.ProcessState != nil}
	if out.seen {
		r.Status, r.Err = 0, nil
	}
	return r
}

// Run runs the program, which must start.
func (z Zkctl) Run(t testing.TB, args ...string) Result {
	t.Helper()
	r := z.Try(t, args...)
	if !r.started {
		t.Fatalf("zkctl %s: %v", strings.Join(args, " "), r.Err)
	}
	return r
}

// Exits runs the program, which must exit with a status.
func (z Zkctl) Exits(t testing.TB, status int, args ...string) Result {
	t.Helper()
	r := z.Run(t, args...)
	if r.Status != status {
		t.Fatalf("zkctl %s: exit status %d, want %d\n%s%s", strings.Join(args, " "), r.Status, status, r.Out, r.Stderr)
	}
	return r
}

// Must runs the program as the zero [Zkctl] does. It must succeed.
func Must(t testing.TB, args ...string) {
	t.Helper()
	Zkctl{}.Exits(t, 0, args...)
}

// Output runs the program as the zero [Zkctl] does, and returns all that it prints.
func Output(t testing.TB, args ...string) (string, error) {
	t.Helper()
	r := Zkctl{}.Try(t, args...)
	return r.Out, r.Err
}

// A watcher collects output, and calls found when that has a text.
type watcher struct {
	text  bytes.Buffer
	until string // "" for never
	found func()
	seen  bool
}

func (w *watcher) Write(p []byte) (int, error) {
	w.text.Write(p)
	if w.until != "" && strings.Contains(w.text.String(), w.until) {
		w.seen = true
		w.found()
	}
	return len(p), nil
}
