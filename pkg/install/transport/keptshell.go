package transport

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"
)

// A command in its own SSH session takes three or four round trips, and starts a login shell and sudo. So commands that
// leave no process behind go to a plain /bin/sh that stays open. It runs them one after the other, with one round trip each.
//
//   - A command that may change the host is sent only to an idle shell, and never a second time.
//   - Reads are sent ahead, so that a batch of them takes one round trip. A read that does not get its turn within a moment,
//     or whose shell ends, runs again in a session of its own. So it may run twice: see [Command.Once].
//   - A command is stopped together with its shell. The next read opens a new one.

// keptStart starts the shell. Its printf must be built in, because the arguments can have secrets. For the same reason
// the shell's own messages are dropped: bash quotes a command that was killed. Its standard error must reach us, which
// a start-up file of the login may prevent.
const keptStart = `(PATH=/dev/null; printf '') && [ ! -c /dev/stderr ] && [ ! -f /dev/stderr ] || exit 47; exec /bin/sh -s 3>&2 2>/dev/null`

// exitUnusable is the exit status of keptStart if the shell cannot be kept.
const exitUnusable = 47

// keptCommand takes the input, the command and the shell's mark. The exit status and the mark follow the standard output,
// and the mark follows the standard error. Because of the braces, the shell runs no part of a line that was cut off.
const keptCommand = `{ printf %%b '%s' | (%s) 2>&3 3>&-; printf ' %%d%[3]s' $?; printf %[3]s >&3; }` + "\n"

const (
	keptInput = 64 << 10    // commands with more input get their own session
	keptQueue = 64          // so do commands that would have more than this before them
	moment    = time.Second // how long a read waits for its turn
)

// errOwnSession means that a command has changed nothing, and needs its own session.
var errOwnSession = errors.New("the kept shell is not available")

// A keeper has the kept shell of an engine.
type keeper struct {
	crowded <-chan struct{} // closed if the host has no session to spare
	opening chan struct{}   // a lock, which a read holds while it may have to open the shell

	mu    sync.Mutex
	shell *keptShell // nil before the first read
}

func newKeeper(crowded <-chan struct{}) *keeper {
	return &keeper{crowded: crowded, opening: make(chan struct{}, 1)}
}

// run runs a command in the kept shell, or returns errOwnSession.
func (k *keeper) run(ctx context.Context, e *engine, cmd Command) (Result, error) {
	if k == nil || !cmd.Reads && !cmd.Brief || cmd.Stdout != nil || isClosed(k.crowded) {
		return Result{}, errOwnSession
	}
	input, ok := shortText(cmd.Stdin)
	if !ok {
		return Result{}, errOwnSession
	}
	if cmd.Reads {
		if err := k.open(ctx, e, cmd); err != nil {
			return Result{}, err
		}
	}
	s := k.current()
	if s == nil {
		return Result{}, errOwnSession
	}
	return s.run(ctx, cmd, input)
}

func (k *keeper) current() *keptShell {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.shell
}

// shortText returns the rest of a reader without consuming it, if the kept shell can send it.
func shortText(r io.Reader) (string, bool) {
	memory, ok := r.(interface {
		io.ReaderAt
		Len() int
		Size() int64
	})
	if !ok || memory.Len() > keptInput {
		return "", r == nil
	}
	text := make([]byte, memory.Len())
	n, _ := memory.ReadAt(text, memory.Size()-int64(len(text)))
	return string(text), n == len(text) && bytes.IndexByte(text, 0) < 0 // not every printf prints a NUL
}

// open starts a shell unless there is one. Its errors name the command that needs it.
func (k *keeper) open(ctx context.Context, e *engine, first Command) (err error) {
	select {
	case k.opening <- struct{}{}:
		defer func() { <-k.opening }()
	case <-ctx.Done():
		return e.problem(first, context.Cause(ctx), "")
	}
	if s := k.current(); s != nil && !s.needsSuccessor() {
		return nil
	}
	s := &keptShell{engine: e, mark: newMark(), lines: make(chan string, keptQueue)}
	start := shell(first.name(), keptStart)
	start.clock = first.clock
	if s.openShell, err = e.openShell(ctx, start, s.hear(stdout), s.hear(stderr)); err != nil {
		return err
	}
	go s.write()
	go func() {
		select {
		case <-k.crowded:
		case <-s.gone:
		}
		s.retire()
	}()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.shell = s
	return nil
}

// A keptShell runs commands in the order in which it gets them.
type keptShell struct {
	*openShell
	engine  *engine
	mark    string
	waiting sync.WaitGroup // calls of run

	mu      sync.Mutex
	lines   chan string // for the shell's input; closed if it is retired
	queue   []*job      // sent and not answered; the first one runs
	proven  bool        // it has answered a command
	retired bool        // it takes no more commands
}

// The outputs of a job.
const (
	stdout = iota
	stderr
)

// A job is a command that was sent to a kept shell.
type job struct {
	clock    *stopwatch
	outputs  [2][]byte
	complete [2]bool       // the mark has ended that output
	done     chan struct{} // closed when both are complete
}

func (s *keptShell) write() {
	for line := range s.lines {
		_, _ = io.WriteString(s.requests, line) // it fails only if the shell is gone
	}
	_ = s.requests.Close()
}

// send queues a command. It returns nil if the shell cannot take it now.
func (s *keptShell) send(cmd Command, input string) *job {
	line := fmt.Sprintf(keptCommand, escape(input), cmd.fence+cmd.line(), s.mark)
	s.mu.Lock()
	defer s.mu.Unlock()
	idle := s.proven && len(s.queue) == 0
	if s.retired || isClosed(s.gone) || len(s.queue) == keptQueue || !cmd.Reads && !idle {
		return nil
	}
	j := &job{clock: cmd.clock, done: make(chan struct{})}
	s.queue = append(s.queue, j)
	s.waiting.Add(1)
	s.lines <- line // it has room for the whole queue
	return j
}

// hear returns the receiver of one output of the shell, which cuts it into the outputs of the jobs.
func (s *keptShell) hear(output int) func([]byte) {
	return func(b []byte) {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, j := range s.queue {
			if !j.complete[output] && len(b) > 0 {
				b = j.add(output, b, s.mark)
			}
		}
		for len(s.queue) > 0 && s.queue[0].complete == [2]bool{true, true} {
			close(s.queue[0].done)
			s.queue, s.proven = slices.Delete(s.queue, 0, 1), true
		}
	}
}

// add adds b to an output, up to the mark. It returns what follows the mark.
func (j *job) add(output int, b []byte, mark string) []byte {
	j.clock.restart()
	searched := max(0, len(j.outputs[output])-len(mark))
	text := append(j.outputs[output], b...)
	last, rest, found := bytes.Cut(text[searched:], []byte(mark))
	j.outputs[output], j.complete[output] = text[:searched+len(last)], found
	return rest
}

// ahead returns the number of jobs before j, or -1 if j is answered.
func (s *keptShell) ahead(j *job) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Index(s.queue, j)
}

// run runs a command, and stops it if ctx ends first.
func (s *keptShell) run(ctx context.Context, cmd Command, input string) (Result, error) {
	j, e := s.send(cmd, input), s.engine
	if j == nil {
		return Result{}, errOwnSession
	}
	defer s.waiting.Done()
	for late := time.After(moment); !isClosed(j.done); {
		select {
		case <-j.done:
		case <-late:
			if s.ahead(j) > 0 && !cmd.Once {
				s.retire()
				return Result{}, errOwnSession
			}
		case <-ctx.Done():
			s.retire() // first, so that no change can follow j and be stopped in its place
			if s.ahead(j) == 0 {
				return Result{}, e.stopped(cmd, context.Cause(ctx), s.stop(ctx))
			}
			if !isClosed(j.done) {
				return Result{}, e.stopped(cmd, context.Cause(ctx), nil)
			}
		case <-s.gone:
			if !isClosed(j.done) {
				return s.lost(cmd)
			}
		}
	}
	out, code := cutNumber(j.outputs[stdout])
	if cmd.fence != "" && fenced(code, out) {
		return Result{}, errFenced
	}
	res := Result{Stdout: append([]byte(nil), out...), Stderr: append([]byte(nil), j.outputs[stderr]...), ExitCode: code}
	return res, e.exitError(cmd, res, "")
}

// lost returns the result of a command whose shell has ended.
func (s *keptShell) lost(cmd Command) (Result, error) {
	if cmd.Reads {
		return Result{}, errOwnSession
	}
	return Result{ExitCode: -1}, s.engine.problem(cmd, cmp.Or(s.status.err, errors.New("its shell on the host was ended")), runAgain)
}

// retire lets the shell end after its last job. If reads still run after all callers have left, it stops them.
func (s *keptShell) retire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.retired {
		return
	}
	s.retired = true
	close(s.lines)
	go func() {
		s.waiting.Wait()
		time.Sleep(moment)
		_ = s.stop(context.Background()) // nobody is left to hear of a failure
	}()
}

// stop ends a retired shell that still has a job, with all its processes.
func (s *keptShell) stop(ctx context.Context) error {
	s.mu.Lock()
	busy := len(s.queue) > 0
	s.mu.Unlock()
	if !busy {
		return nil
	}
	if isClosed(s.gone) { // its group may be another one by now
		return s.status.err
	}
	defer s.process.hangup()
	return s.engine.stop(ctx, s.group)
}

// needsSuccessor reports whether the shell takes no more commands, although another one would.
func (s *keptShell) needsSuccessor() bool {
	if isClosed(s.gone) {
		return s.status.code != exitUnusable
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.retired
}

// cutNumber cuts a space and a number off the end of b. It returns -1 if there is none.
func cutNumber(b []byte) ([]byte, int) {
	i := bytes.LastIndexByte(b, ' ')
	if i < 0 {
		return b, -1
	}
	return b[:i], number(string(b[i+1:]))
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
