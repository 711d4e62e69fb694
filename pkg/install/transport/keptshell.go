package transport

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync"
	"time"
)

// A command in its own SSH session takes three or four round trips, and starts a login shell and sudo. So commands that
// leave no process behind are background jobs of one shell that stays open. There they take one round trip, and none
// waits for another.

// keptStart starts the shell if it is usable. printf must be built in, because its arguments can have secrets. Descriptor 4
// is a pipe with one line in it. The job that has taken the line may write its answer.
const keptStart = `setsid dd ibs=1 obs=2 </dev/null && (PATH=/dev/null; printf '') && read -r p x </proc/self/stat && [ "$p" = $$ ] &&
echo | (exec 4<>/proc/self/fd/0) || exit 47
exec 5<&0; echo | /bin/sh -s 4<>/proc/self/fd/0 <&5 5<&- 2>/dev/null`

// exitUnusable is the exit status of keptStart on a host that lacks something.
const exitUnusable = 47

// keptFunctions takes the shell's mark and the size of a buffer.
//
// job runs the command line $2 with the input $1. It prints the process id, the output, the mark, the standard error and
// the exit status.
//
// answer passes that through the filter $2, and adds the job's number $1 and the mark. dd holds the answer back until it is
// whole, so a command that hangs does not block the output. SIGURG stops the command; that signal does no harm if it comes
// too early or too late. If an answer is lost, as when the host has no more processes, the shell ends.
const keptFunctions = `trap wait EXIT
lost() { [ /proc/$$/fd/4 -ef /proc/self/fd/4 ] && kill -s KILL $$; }
job() {
  e=$(printf %%b "$1" | (read -r p x </proc/self/stat; echo "$p"; eval "$2") 2>&1 >&3 3>&- 4>&-; echo " $?")
  printf '%[1]s:%%s' "$e"
} 3>&1
answer() {
  trap lost EXIT; read -r g; trap '(` + stopScript + `)' URG
  (
    trap lost EXIT
    { echo; $2 <&3; printf ' %%s%[1]s.' "$1"; } | dd ibs=32768 obs=%[2]d |
      (read -r x && read -r x <&4 && trap 'echo >&4' EXIT && cat) && trap - EXIT
  ) &
  exec 3<&- <&-; until wait; do :; done; trap - EXIT
}
`

// keptCommand takes the arguments of job and answer. The shell runs no part of a line that was cut off, because of the
// braces. jobs lets it forget those that have ended.
const keptCommand = `{ job '%s' %s </dev/null | { exec 3<&0; answer %d '%s'; } & j%[3]d=$!; jobs >/dev/null; }` + "\n"

// Commands with more input, and reads with more output, get their own session. They would delay the others.
const (
	keptInput  = 64 << 10
	keptOutput = 512 << 10
)

// errOwnSession means that a command has changed nothing, and needs its own session.
var errOwnSession = errors.New("the kept shell is not available")

// A keeper opens the kept shell of an engine when it is needed.
type keeper struct {
	crowded <-chan struct{} // closed if the host has no session to spare
	shell   chan *keptShell // empty while it is opened; nil stands for a shell that is not open
}

func newKeeper(crowded <-chan struct{}) *keeper {
	k := &keeper{crowded: crowded, shell: make(chan *keptShell, 1)}
	k.shell <- nil
	return k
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
	var s *keptShell
	select {
	case s = <-k.shell:
	case <-ctx.Done():
		return Result{}, e.problem(cmd, context.Cause(ctx), "")
	}
	var err error
	if s == nil || isClosed(s.gone) && s.status.code != exitUnusable {
		s, err = k.open(ctx, e, cmd)
	}
	if k.shell <- s; err != nil {
		return Result{}, err
	}
	return s.run(ctx, e, cmd, input)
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

// open starts a shell. Its errors name the command that needs it.
func (k *keeper) open(ctx context.Context, e *engine, first Command) (*keptShell, error) {
	s := &keptShell{mark: newMark(), waiting: make(map[int]chan []byte)}
	var err error
	if s.openShell, err = e.openShell(ctx, shell(first.name(), keptStart), answersTo(s.mark+".", s.hear)); err != nil {
		return nil, err
	}
	fmt.Fprintf(s.requests, keptFunctions, s.mark, 2*keptOutput) // if this fails, so does the first command
	go func() {
		select {
		case <-k.crowded:
			s.inUse.Lock()
			defer s.inUse.Unlock()
			_ = s.requests.Close()
		case <-s.gone:
		}
	}()
	return s, nil
}

// A keptShell runs many commands at the same time.
type keptShell struct {
	*openShell
	mark  string
	inUse sync.RWMutex // shared by the commands, which need the shell's input if they have to be stopped

	mu      sync.Mutex
	jobs    int                 // how many were started
	waiting map[int]chan []byte // for the answers, by the number of the job
}

// hear passes an answer to its command.
func (s *keptShell) hear(b []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if answer, job := cutNumber(b); s.waiting[job] != nil {
		s.waiting[job] <- answer
		delete(s.waiting, job)
	}
}

// cutNumber cuts a space and a number off the end of b. It returns -1 if there is none.
func cutNumber(b []byte) ([]byte, int) {
	i := bytes.LastIndexByte(b, ' ')
	if i < 0 {
		return b, -1
	}
	return b[:i], number(string(b[i+1:]))
}

// run runs a command, and stops it if ctx ends first.
func (s *keptShell) run(ctx context.Context, e *engine, cmd Command, input string) (Result, error) {
	if !s.inUse.TryRLock() {
		return Result{}, errOwnSession
	}
	defer s.inUse.RUnlock()
	answered, unsent, filter := make(chan []byte, 1), make(chan bool, 1), "cat"
	if cmd.Reads {
		filter = "head -c " + strconv.Itoa(keptOutput)
	}
	s.mu.Lock()
	s.jobs++
	job := s.jobs
	s.waiting[job] = answered
	s.mu.Unlock()
	go func() {
		_, err := fmt.Fprintf(s.requests, keptCommand, escape(input), Quote(cmd.line(inOwnGroup(cmd))), job, filter)
		unsent <- err != nil
	}()
	select {
	case answer := <-answered:
		return e.outcome(cmd, answer, s.mark)
	case <-ctx.Done():
		return Result{}, e.stopped(cmd, context.Cause(ctx), s.stop(job, answered))
	case <-s.gone:
	}
	if len(answered) > 0 {
		return e.outcome(cmd, <-answered, s.mark)
	}
	if <-unsent || s.status.code == exitUnusable {
		return Result{}, errOwnSession
	}
	return Result{ExitCode: -1}, e.problem(cmd, s.whyGone(), runAgain)
}

// inOwnGroup returns the words that give a command its own process group. A shell looks for the program, because setsid has
// other messages if it is missing, and in older versions another exit status.
func inOwnGroup(cmd Command) string {
	if cmd.Argv[0] == "/bin/sh" {
		return "setsid "
	}
	return `setsid /bin/sh -c 'exec "$@"' sh `
}

func (s *keptShell) whyGone() error {
	return cmp.Or(s.status.err, errors.New("its shell on the host was ended"))
}

// stop signals a job until it has ended. It misses signals while it starts.
func (s *keptShell) stop(job int, answered <-chan []byte) error {
	const pause = 200 * time.Millisecond
	for range killLimit / pause {
		go fmt.Fprintf(s.requests, "{ kill -s URG $j%d; }\n", job)
		select {
		case <-answered:
			return nil
		case <-s.gone:
			return s.whyGone()
		case <-time.After(pause):
		}
	}
	return errTimeout{killLimit}
}

// outcome converts what a job has printed to the result of Run.
func (e *engine) outcome(cmd Command, answer []byte, mark string) (Result, error) {
	if cmd.Reads && len(answer) >= keptOutput {
		return Result{}, errOwnSession
	}
	stdout, rest, _ := bytes.Cut(answer, []byte(mark+":"))
	stderr, code := cutNumber(rest)
	if code < 0 {
		return Result{ExitCode: -1}, e.problem(cmd, errors.New("it ended without an exit status"), runAgain)
	}
	res := Result{Stdout: append([]byte(nil), stdout...), Stderr: append([]byte(nil), stderr...), ExitCode: code}
	return res, e.exitError(cmd, res, "")
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
