package transport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// countingStarter counts the sessions that an engine uses.
type countingStarter struct {
	starter
	before string // runs before each script
	n      atomic.Int32
}

func (c *countingStarter) start(ctx context.Context, script string, r rank) (*process, error) {
	c.n.Add(1)
	return c.starter.start(ctx, c.before+script, r)
}

// withKeptShell returns this machine with the engine and the store of an SSH connection.
func withKeptShell(t *testing.T) (Host, *countingStarter) {
	t.Helper()
	sessions := &countingStarter{starter: localStarter{}}
	e := &engine{host: "zk1", starter: sessions, keeper: newKeeper(t.Context().Done()), fence: &fence{}}
	return &machine{name: e.host, engine: e, store: &shellStore{engine: e}}, sessions
}

func reading(script string, args ...string) Command {
	return Command{Argv: append([]string{"/bin/sh", "-c", script, "sh"}, args...), Reads: true}
}

func TestReadsAndFilesShareOneSession(t *testing.T) {
	h, sessions := withKeptShell(t)
	file := filepath.Join(t.TempDir(), "it's 100%s")
	_, err := h.Facts(t.Context())
	must(t, err)
	for _, want := range [][]byte{[]byte("-n \\c %s '\"$x`\r\n\n"), bytes.ReplaceAll(noise(keptInput), []byte{0}, nil), {}} {
		must(t, h.WriteFile(t.Context(), file, want, FileMeta{Mode: 0o600}))
		if got, err := h.ReadFile(t.Context(), file); err != nil || !bytes.Equal(got, want) {
			t.Errorf("read %d of %d bytes: %v", len(got), len(want), err)
		}
	}
	if n := sessions.n.Load(); n != 1 {
		t.Errorf("%d sessions, want 1", n)
	}
}

func TestKeptShellGivesTheSameResults(t *testing.T) {
	hosts(t, func(t *testing.T, h Host) {
		if res, err := h.Run(t.Context(), Command{Argv: []string{"no-such-program"}, Brief: true}); res.ExitCode != 127 || !bytes.Contains(res.Stderr, []byte("not found")) {
			t.Errorf("a program that is missing: %v", err)
		}
		elsewhere := reading(`pwd; echo "$A"`)
		elsewhere.Dir, elsewhere.Env = "/etc", map[string]string{"A": "b 'c'"}
		for _, cmd := range []Command{
			elsewhere, reading(`pwd; echo "$A|$LC_ALL"; umask`), reading(`cat`), reading(`printf 'a\0b'; printf '. 1\n\n' >&2; exit 7`),
			reading(`printf %s "$1"`, "}) it's\n\xff\x81 $(x) %d"), reading(`head -c 300000 /dev/zero`), reading(`exit 47`),
			reading(`head -c 3000000 /dev/zero`), reading(`ls /proc/self/fd`),
		} {
			got, gotErr := h.Run(t.Context(), cmd)
			cmd.Reads = false
			want, wantErr := h.Run(t.Context(), cmd)
			if !bytes.Equal(got.Stdout, want.Stdout) || !bytes.Equal(got.Stderr, want.Stderr) || got.ExitCode != want.ExitCode || (gotErr == nil) != (wantErr == nil) {
				t.Errorf("%q: %.80q, %q, %v; want %.80q, %q, %v", cmd.Argv, got.Stdout, got.Stderr, gotErr, want.Stdout, want.Stderr, wantErr)
			}
		}
	})
}

// A read that hangs, as on a dead disk, does not delay others, and can be stopped.
func TestHungRead(t *testing.T) {
	hosts(t, func(t *testing.T, h Host) {
		file := filepath.Join(t.TempDir(), "pid")
		ctx, cancel := context.WithCancel(testContext(t))
		defer cancel()
		done := make(chan error, 1)
		go func() {
			_, err := h.Run(ctx, reading(`sleep 1000 & echo $! >"$1.tmp"; mv "$1.tmp" "$1"; wait`, file))
			done <- err
		}()
		pid := waitForPid(t, file)
		_, err := h.Stat(ctx, file)
		must(t, err)
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) || strings.Contains(err.Error(), "may still run") {
			t.Errorf("Run = %v", err)
		}
		waitUntil(t, "the command is gone", func() bool { return !running1(pid) })
		_, err = h.Stat(testContext(t), file)
		must(t, err)
	})
}

// idleShell returns the kept shell of a host, which has answered a command.
func idleShell(t *testing.T, h Host) *keptShell {
	t.Helper()
	_, err := h.Stat(t.Context(), "/")
	must(t, err)
	return h.(*machine).engine.keeper.current()
}

func brief(script string, args ...string) Command { return shell("change", script, args...) }

// inBackground starts a script, and waits until it runs. It goes on until its process is ended.
func inBackground(ctx context.Context, t *testing.T, h Host, kind func(string, ...string) Command, script string) (int, <-chan error) {
	t.Helper()
	file, done := filepath.Join(t.TempDir(), "pid"), make(chan error, 1)
	go func() {
		_, err := h.Run(ctx, kind(script+`; echo $$ >"$1.tmp"; mv "$1.tmp" "$1"; while [ -e "$1" ]; do sleep 0.2; done`, file))
		done <- err
	}()
	return waitForPid(t, file), done
}

func TestReadThatMustRunOnce(t *testing.T) {
	h, sessions := withKeptShell(t)
	s, runs := idleShell(t, h), filepath.Join(t.TempDir(), "runs")
	pid, slow := inBackground(t.Context(), t, h, reading, ":")
	done := make(chan error, 1)
	go func() {
		once := reading(`echo >>"$1"`, runs)
		once.Once = true
		_, err := h.Run(t.Context(), once)
		done <- err
	}()
	waitUntil(t, "it is queued", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return len(s.queue) == 2
	})
	_, err := h.Stat(t.Context(), "/") // it was sent later, and gives up its place
	must(t, err)
	must(t, syscall.Kill(pid, syscall.SIGKILL))
	if err := <-slow; err == nil {
		t.Error("the read before it was not killed")
	}
	must(t, <-done)
	<-s.gone
	if got, n := len(testutil.ReadFile(t, runs)), sessions.n.Load(); got != 1 {
		t.Errorf("it ran %d times, in %d sessions", got, n)
	}
}

func TestKeptShellIsKilled(t *testing.T) {
	h, _ := withKeptShell(t)
	runs := filepath.Join(t.TempDir(), "runs")
	_, err := h.Run(t.Context(), brief(`echo >>"$2"; kill -KILL "-$1"`, idleShell(t, h).group, runs))
	if err == nil || !strings.Contains(err.Error(), "its shell on the host was ended") || len(testutil.ReadFile(t, runs)) != 1 {
		t.Errorf("a change must fail, and run once: %v", err)
	}
	if res, err := h.Run(t.Context(), reading(`kill -KILL "-$1"; echo again`, idleShell(t, h).group)); err != nil || string(res.Stdout) != "again\n" {
		t.Errorf("a read must run again: %q, %v", res.Stdout, err)
	}
	s := idleShell(t, h)
	must(t, syscall.Kill(-number(s.group), syscall.SIGKILL))
	<-s.gone
	must(t, h.RemoveAll(t.Context(), runs))
}

// The dd of uutils corrupts short reads. The kept shell needs no tool at all.
func TestKeptShellNeedsNoTools(t *testing.T) {
	h, sessions := withKeptShell(t)
	dir := t.TempDir()
	for _, tool := range []string{"dd", "setsid", "cat", "head", "printf"} {
		must(t, os.Symlink("/bin/false", filepath.Join(dir, tool)))
	}
	sessions.before = "PATH=" + Quote(dir) + ":$PATH; "
	for range 3 {
		idleShell(t, h)
	}
	if n := sessions.n.Load(); n != 1 {
		t.Errorf("%d sessions, want 1", n)
	}
}

// The answers are larger than a pipe, and must not mix.
func TestConcurrentCommands(t *testing.T) {
	h, _ := withKeptShell(t)
	runs := filepath.Join(t.TempDir(), "runs")
	var all sync.WaitGroup
	for i := range 20 {
		all.Go(func() {
			text := strings.Repeat(strconv.Itoa(i)+"'", 1000)
			cmd := reading(`t=$(cat); $2 || echo >>"$1"; printf %s "$t" >&2; t=$t$t$t$t$t$t; printf %s "$t$t$t$t$t$t"`, runs, fmt.Sprint(i%2 == 0))
			cmd.Stdin, cmd.Reads, cmd.Brief = strings.NewReader(text), i%2 == 0, true
			if res, err := h.Run(testContext(t), cmd); err != nil || string(res.Stdout) != strings.Repeat(text, 36) || string(res.Stderr) != text {
				t.Errorf("command %d: %d and %d bytes, %v", i, len(res.Stdout), len(res.Stderr), err)
			}
		})
	}
	all.Wait()
	if n := len(testutil.ReadFile(t, runs)); n != 10 {
		t.Errorf("10 changes ran %d times", n)
	}
}

// Answers are told apart wherever the network cuts them.
func TestAnswersInPieces(t *testing.T) {
	const text = "a 0MARK 7MARKMAR 0MARK"
	for size := 1; size <= len(text); size++ {
		s := &keptShell{mark: "MARK"}
		_, clock := newStopwatch(t.Context(), time.Minute)
		for range 3 {
			s.queue = append(s.queue, &job{clock: clock, done: make(chan struct{})})
		}
		jobs := slices.Clone(s.queue)
		for _, output := range []int{stderr, stdout} {
			for piece := range slices.Chunk([]byte(text), size) {
				s.hear(output)(piece)
			}
		}
		for i, want := range []string{"a 0", " 7", "MAR 0"} {
			if j := jobs[i]; !isClosed(j.done) || string(j.outputs[stdout]) != want || string(j.outputs[stderr]) != want {
				t.Errorf("in pieces of %d, job %d got %q", size, i, j.outputs)
			}
		}
	}
}

func TestLineThatIsCutOffDoesNotRun(t *testing.T) {
	file := filepath.Join(t.TempDir(), "ran")
	line := fmt.Sprintf(keptCommand, "input", "echo\n>"+Quote(file), "MARK")
	for n := range len(line) {
		cmd := exec.Command("/bin/sh", "-c", keptStart)
		cmd.Stdin, cmd.Stderr = strings.NewReader(line[:n]), new(strings.Builder)
		_ = cmd.Run() // most are syntax errors
		if _, err := os.Stat(file); (err == nil) != (n == len(line)-1) {
			t.Fatalf("after %q: %v", line[:n], err)
		}
	}
}

func TestStoppingOneCommandSparesOthers(t *testing.T) {
	t.Parallel()
	h, _ := withKeptShell(t)
	ctx, cancel := context.WithCancel(testContext(t))
	defer cancel()
	stubborn, stopped := inBackground(ctx, t, h, reading, `trap "" TERM; head -c 200000 /dev/zero`)
	other, ended := inBackground(testContext(t), t, h, brief, `trap "exit 0" USR1`)
	cancel()
	_, err := h.Stat(testContext(t), "/")
	must(t, err)
	if err := <-stopped; !errors.Is(err, context.Canceled) {
		t.Errorf("Run = %v", err)
	}
	waitUntil(t, "the command is gone", func() bool { return !running1(stubborn) })
	must(t, syscall.Kill(other, syscall.SIGUSR1))
	must(t, <-ended)
}

// A read that is cancelled in the queue does not stop the change before it. If it hangs later, it is stopped.
func TestCancelInQueue(t *testing.T) {
	t.Parallel()
	h, _ := withKeptShell(t)
	s, file := idleShell(t, h), filepath.Join(t.TempDir(), "pid")
	change, ended := inBackground(testContext(t), t, h, brief, `trap "exit 0" USR1`)
	ctx, cancel := context.WithTimeout(t.Context(), moment/4)
	defer cancel()
	if _, err := h.Run(ctx, reading(`echo $$ >"$1"; exec sleep 1000`, file)); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Run = %v", err)
	}
	must(t, syscall.Kill(change, syscall.SIGUSR1))
	must(t, <-ended)
	waitUntil(t, "the shell is gone", func() bool { return isClosed(s.gone) })
}

// However many reads hang, a lock can be renewed.
func TestHungReadsLeaveRoomForChanges(t *testing.T) {
	t.Parallel()
	h, _ := connected(t)
	ctx, cancel := context.WithCancel(testContext(t))
	var all sync.WaitGroup
	defer all.Wait()
	defer cancel()
	dir := t.TempDir()
	for range sshdSessions {
		all.Go(func() { _, _ = h.Run(ctx, reading(`: >"$1/$$"; exec sleep 1000`, dir)) })
	}
	waitUntil(t, "all sessions for reads hang", func() bool { files, _ := os.ReadDir(dir); return len(files) == maxCommands })
	_, err := h.Run(ctx, brief(":"))
	must(t, err)
}

func TestPatience(t *testing.T) {
	t.Parallel()
	hosts(t, func(t *testing.T, h Host) {
		t.Parallel()
		silent := func(script string, args ...string) Command {
			cmd := reading(script, args...)
			cmd.Patience = 2 * time.Second
			return cmd
		}
		if _, err := h.Run(testContext(t), silent(`for i in 1 2 3 4 5 6 7 8 9 10 11 12; do echo; sleep 0.2; done`)); err != nil {
			t.Errorf("a command that prints: %v", err)
		}
		pid, done := inBackground(testContext(t), t, h, silent, ":")
		if err := <-done; err == nil || !strings.Contains(err.Error(), "stopped: no answer within 2s") || problem.Remedy(err) == "" {
			t.Errorf("a silent command: %v", err)
		}
		waitUntil(t, "the command is gone", func() bool { return !running1(pid) })
	})
}

func TestLoginThatHangs(t *testing.T) {
	h, sessions := withKeptShell(t)
	sessions.before = "sleep 1000; "
	cmd := reading(":")
	cmd.Patience = 50 * time.Millisecond
	if _, err := h.Run(testContext(t), cmd); err == nil || !strings.Contains(err.Error(), "no answer within 50ms") {
		t.Errorf("Run = %v", err)
	}
}

func TestLocalReadThatHangs(t *testing.T) {
	fifo := filepath.Join(t.TempDir(), "fifo")
	must(t, syscall.Mkfifo(fifo, 0o600))
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := Local("here", nil).SHA256(ctx, fifo); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("SHA256 = %v", err)
	}
	must(t, os.WriteFile(fifo, nil, 0o600)) // ends the read
}
