package transport

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
)

// countingStarter counts the sessions that an engine uses.
type countingStarter struct {
	starter
	before string // runs before each script
	n      atomic.Int32
}

func (c *countingStarter) start(ctx context.Context, script string, urgent bool) (*process, error) {
	c.n.Add(1)
	return c.starter.start(ctx, c.before+script, urgent)
}

// withKeptShell returns this machine with the engine and the store of an SSH connection.
func withKeptShell(t *testing.T) (Host, *countingStarter) {
	t.Helper()
	sessions := &countingStarter{starter: localStarter{}}
	e := &engine{host: "zk1", starter: sessions, keeper: newKeeper(t.Context().Done())}
	return &machine{name: e.host, engine: e, store: &shellStore{engine: e}}, sessions
}

func reading(script string, args ...string) Command {
	return Command{Argv: append([]string{"/bin/sh", "-c", script, "sh"}, args...), Reads: true}
}

func TestReadsAndFilesShareOneSession(t *testing.T) {
	h, sessions := withKeptShell(t)
	file := filepath.Join(t.TempDir(), "it's 100%s")
	for _, want := range [][]byte{[]byte("-n \\c %s '\"$x`\r\n\n"), bytes.ReplaceAll(noise(keptInput), []byte{0}, nil), {}} {
		must(t, h.WriteFile(t.Context(), file, want, FileMeta{Mode: 0o600}))
		if got, err := h.ReadFile(t.Context(), file); err != nil || !bytes.Equal(got, want) {
			t.Errorf("read %d of %d bytes: %v", len(got), len(want), err)
		}
	}
	_, err := h.Facts(t.Context())
	must(t, err)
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

func TestKeptShellIsKilled(t *testing.T) {
	h, _ := withKeptShell(t)
	current := func() *keptShell {
		_, err := h.Stat(t.Context(), "/")
		must(t, err)
		k := h.(*machine).engine.keeper
		s := <-k.shell
		k.shell <- s
		return s
	}
	if _, err := h.Run(t.Context(), reading(`kill -s KILL -- "-$1"`, current().group)); err == nil || !strings.Contains(err.Error(), "zk1: its shell on the host was ended") {
		t.Errorf("killed during a command: %v", err)
	}
	s := current()
	pid, err := strconv.Atoi(s.group)
	must(t, err)
	must(t, syscall.Kill(-pid, syscall.SIGKILL))
	<-s.gone
	_, err = h.Stat(t.Context(), "/")
	must(t, err)
}

func TestHostWithoutWorkingDD(t *testing.T) {
	h, sessions := withKeptShell(t)
	dir := t.TempDir()
	must(t, os.Symlink("/bin/false", filepath.Join(dir, "dd")))
	sessions.before = "PATH=" + Quote(dir) + ":$PATH; "
	for range 3 {
		_, err := h.Stat(t.Context(), dir)
		must(t, err)
	}
	if n := sessions.n.Load(); n != 4 {
		t.Errorf("%d sessions, want one trial and three commands", n)
	}
}

// No command ends before all have started. Their answers are larger than a pipe, and must not mix.
func TestConcurrentCommandsShareOneSession(t *testing.T) {
	h, sessions := withKeptShell(t)
	dir := t.TempDir()
	var all sync.WaitGroup
	for i := range 20 {
		all.Go(func() {
			text := strings.Repeat(strconv.Itoa(i)+"'", 1000)
			cmd := reading(`t=$(cat); : >"$1"; until set -- *; [ $# = 20 ]; do sleep 0.2; done; t=$t$t$t$t$t$t; printf %s "$t$t$t$t$t$t"`, strconv.Itoa(i))
			cmd.Dir, cmd.Stdin, cmd.Reads, cmd.Brief = dir, strings.NewReader(text), i%2 == 0, i%2 == 1
			if res, err := h.Run(testContext(t), cmd); err != nil || string(res.Stdout) != strings.Repeat(text, 36) {
				t.Errorf("command %d: %d bytes, %v", i, len(res.Stdout), err)
			}
		})
	}
	all.Wait()
	if n := sessions.n.Load(); n != 1 {
		t.Errorf("%d sessions, want 1", n)
	}
}

func TestStoppingOneCommandSparesOthers(t *testing.T) {
	h, sessions := withKeptShell(t)
	start := func(ctx context.Context, script string) (int, <-chan error) {
		file, done := filepath.Join(t.TempDir(), "pid"), make(chan error, 1)
		go func() {
			_, err := h.Run(ctx, reading(script+`; echo $$ >"$1.tmp"; mv "$1.tmp" "$1"; while [ -e "$1" ]; do sleep 0.2; done`, file))
			done <- err
		}()
		return waitForPid(t, file), done
	}
	ctx, cancel := context.WithCancel(testContext(t))
	defer cancel()
	stubborn, stopped := start(ctx, `trap "" TERM; head -c 200000 /dev/zero`)
	other, ended := start(testContext(t), `trap "exit 0" USR1`)
	_, err := h.Stat(ctx, "/")
	must(t, err)
	cancel()
	if err := <-stopped; !errors.Is(err, context.Canceled) {
		t.Errorf("Run = %v", err)
	}
	waitUntil(t, "the command is gone", func() bool { return !running1(stubborn) })
	must(t, syscall.Kill(other, syscall.SIGUSR1))
	must(t, <-ended)
	if n := sessions.n.Load(); n != 1 {
		t.Errorf("%d sessions, want 1", n)
	}
}
