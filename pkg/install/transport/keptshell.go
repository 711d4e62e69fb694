package transport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync"
)

// A command in its own SSH session takes three or four round trips, and starts a login shell and sudo. So commands that
// only read, and the scripts for files, run in one shell that stays open. There they take one round trip. Other commands
// keep their own session, because they may start a daemon.

// keptTrial succeeds if the shell is usable. printf must be built in, because its arguments can have secrets.
const keptTrial = `dd ibs=1 obs=2 </dev/null && (PATH=/dev/null; printf '')`

// keptCommand takes a command line and a mark. It prints the output, the mark, the standard error, the exit status and
// the mark again. dd sends all that at once: sshd holds a second packet back until the first is acknowledged. The shell
// runs no part of a line that was cut off, because of the braces.
const keptCommand = `{ { e=$({ %s; } 2>&1 >&3 3>&-; echo " $?"); printf '%[2]s:%%s%[2]s.' "$e"; } 3>&1 | dd ibs=32768 obs=65536 || exit; } </dev/null 2>/dev/null` + "\n"

// keptInput limits the input of a command in the kept shell.
const keptInput = 64 << 10

// errOwnSession means that a command has not run, and needs its own session.
var errOwnSession = errors.New("the kept shell is not available")

// A keeper opens the kept shell of an engine when it is needed, and lends it to one command at a time.
type keeper struct {
	crowded <-chan struct{} // closed if the host has no session to spare
	idle    chan *keptShell // empty while a command runs, and after a failed trial; nil stands for a shell that is not open
}

func newKeeper(crowded <-chan struct{}) *keeper {
	k := &keeper{crowded: crowded, idle: make(chan *keptShell, 1)}
	k.idle <- nil
	return k
}

// run runs a command in the kept shell, or returns errOwnSession.
func (k *keeper) run(ctx context.Context, e *engine, cmd Command) (Result, error) {
	if k == nil || !cmd.Reads && !cmd.brief || cmd.Stdin != nil && cmd.input == nil || cmd.Stdout != nil || isClosed(k.crowded) {
		return Result{}, errOwnSession
	}
	var s *keptShell
	select {
	case s = <-k.idle:
	default:
		return Result{}, errOwnSession
	}
	if s == nil || isClosed(s.gone) {
		var err error
		if s, err = k.open(ctx, e, cmd); err != nil {
			k.idle <- nil
			return Result{}, err
		}
	}
	res, err := s.run(ctx, e, cmd)
	switch {
	case errors.Is(err, errOwnSession) && s.status.code == exitUnusable:
	case err == nil || errors.As(err, new(*ExitError)):
		k.idle <- s
	default:
		s.process.hangup()
		k.idle <- nil
	}
	return res, err
}

// open starts a shell. Its errors name the command that needs it.
func (k *keeper) open(ctx context.Context, e *engine, first Command) (*keptShell, error) {
	s := &keptShell{answered: make(chan []byte, 1)}
	var err error
	script := keptTrial + " || exit " + strconv.Itoa(exitUnusable) + "; exec /bin/sh -s"
	if s.openShell, err = e.openShell(ctx, shell(first.name(), script), s.hear); err != nil {
		return nil, err
	}
	go func() {
		select {
		case <-k.crowded:
			_ = s.requests.Close() // the shell ends after its current command
		case <-s.gone:
		}
	}()
	return s, nil
}

// exitUnusable is the exit status of a shell that has failed keptTrial.
const exitUnusable = 47

// A keptShell runs one command after the other.
type keptShell struct {
	*openShell
	answered chan []byte

	mu     sync.Mutex
	end    []byte // the end of the current answer
	answer []byte
}

// hear collects the output of the shell.
func (s *keptShell) hear(b []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answer = append(s.answer, b...)
	if answer, whole := bytes.CutSuffix(s.answer, s.end); whole && s.end != nil {
		s.answer, s.end = nil, nil
		s.answered <- answer
	}
}

// run runs a command. If ctx ends first, it stops the command together with the shell.
func (s *keptShell) run(ctx context.Context, e *engine, cmd Command) (Result, error) {
	mark, line := newMark(), "("+cmd.line()+")"
	if cmd.input != nil {
		line = "printf %b '" + escape(string(cmd.input)) + "' 2>/dev/null | " + line
	}
	s.mu.Lock()
	s.end = []byte(mark + ".")
	s.mu.Unlock()
	unsent := make(chan bool, 1)
	go func() {
		_, err := fmt.Fprintf(s.requests, keptCommand, line, mark)
		unsent <- err != nil
	}()
	select {
	case answer := <-s.answered:
		return e.outcome(cmd, answer, mark)
	case <-ctx.Done():
		return Result{}, e.stopped(cmd, context.Cause(ctx), e.stop(ctx, s.group))
	case <-s.gone:
	}
	if len(s.answered) > 0 {
		return e.outcome(cmd, <-s.answered, mark)
	}
	if <-unsent || s.status.code == exitUnusable {
		return Result{}, errOwnSession
	}
	why := s.status.err
	if why == nil {
		why = errors.New("its shell on the host was ended")
	}
	return Result{ExitCode: -1}, e.problem(cmd, why, runAgain)
}

// outcome converts what keptCommand has printed to the result of Run.
func (e *engine) outcome(cmd Command, answer []byte, mark string) (Result, error) {
	stdout, rest, _ := bytes.Cut(answer, []byte(mark+":"))
	i := bytes.LastIndexByte(rest, ' ')
	code, err := strconv.Atoi(string(rest[i+1:]))
	if i < 0 || err != nil {
		return Result{ExitCode: -1}, e.problem(cmd, errors.New("it ended without an exit status"), runAgain)
	}
	res := Result{Stdout: append([]byte(nil), stdout...), Stderr: append([]byte(nil), rest[:i]...), ExitCode: code}
	return res, e.exitError(cmd, res, "")
}

// withInput sets the input of a command, which has the given size. Short texts can be sent to the kept shell.
func (c Command) withInput(r io.Reader, size int64) (Command, error) {
	if c.Stdin = r; size > keptInput {
		return c, nil
	}
	text, err := io.ReadAll(r)
	if c.Stdin = bytes.NewReader(text); bytes.IndexByte(text, 0) < 0 { // not every printf prints a NUL
		c.input = text
	}
	return c, err
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
