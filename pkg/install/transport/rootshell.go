package transport

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"
)

// sudo does not remember a login across SSH sessions, so it would ask for a one-time code for every command. If it asks for
// a code, zkctl keeps a single root shell. For each command, the user starts a process in a new SSH session. The root shell
// runs the command with the standard input and outputs of that process.

// rootLoop reads one line per script: the process whose input and outputs the script uses, a name for the script, and
// the escaped script. It prints the name and the exit status. setsid creates a process group for the script, so that it
// can be stopped. echo has a subshell of its own, which dies in place of the loop if nobody listens any more.
const rootLoop = `while read -r p n s; do (
  setsid /bin/sh -c "$(printf %b "$s")" <"/proc/$p/fd/0" >"/proc/$p/fd/1" 2>"/proc/$p/fd/2" 3>&-
  (echo "$n $?" >&3); kill "$p"
) & done 3>&1`

// rootTrial is the time limit for a first test command in the root shell. With MaxSessions 1 there is no session for
// it.
const rootTrial = 5 * time.Second

// holdScript is the process that the user starts. The root shell ends it after the command. If the root shell is gone,
// it ends after a day.
const holdScript = `echo "%s $$"; exec sleep 86400`

var errRootShell = errors.New("the root shell that sudo started has ended")

// A rootShell is a [starter] that runs scripts in a single shell of root.
type rootShell struct {
	*openShell // runs rootLoop
	user       starter

	mu      sync.Mutex
	running map[string]chan exitStatus // by name
	heard   []byte                     // the beginning of a line
}

// startRootShell starts the shell with the engine's sudo.
func startRootShell(ctx context.Context, e *engine) (s *rootShell, err error) {
	s = &rootShell{user: e.starter, running: make(map[string]chan exitStatus)}
	cmd := shell("become root", rootLoop)
	ctx, cmd.clock = newStopwatch(ctx, readPatience)
	defer cmd.clock.close()
	s.openShell, err = e.openShell(ctx, cmd, s.hear, nil)
	return s, err
}

// ended waits for the end of the shell, and returns the reason.
func (s *rootShell) ended() error {
	if <-s.gone; errors.Is(s.status.err, ErrConnectionLost) {
		return s.status.err
	}
	return errRootShell
}

// works marks the shell as permanent, and reports whether a command can run in it.
func (s *rootShell) works(ctx context.Context, host string) bool {
	if s.process.keep != nil {
		s.process.keep()
	}
	ctx, cancel := context.WithTimeout(ctx, rootTrial)
	defer cancel()
	_, err := (&engine{host: host, starter: s}).run(ctx, shell("try the root shell", ":"))
	return err == nil
}

func (s *rootShell) close() {
	s.requests.Close() // ends the shell
	select {
	case <-s.gone:
	case <-time.After(killGrace):
	}
	s.process.hangup()
}

// hear passes each exit status to its script.
func (s *rootShell) hear(b []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	lines := bytes.Split(append(s.heard, b...), []byte("\n"))
	s.heard = lines[len(lines)-1]
	for _, line := range lines[:len(lines)-1] {
		if name, code := cutNumber(line); code >= 0 && s.running[string(name)] != nil {
			s.running[string(name)] <- exitStatus{code: code}
			delete(s.running, string(name))
		}
	}
}

// start implements [starter].
func (s *rootShell) start(ctx context.Context, script string, r rank) (*process, error) {
	if isClosed(s.gone) {
		return nil, s.ended()
	}
	name := newMark()
	p, err := s.user.start(ctx, fmt.Sprintf(holdScript, name), r)
	if err != nil {
		return nil, err
	}
	// Read the process id even if ctx has ended: the root shell needs it to end the process after the script.
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(killLimit, p.hangup) })
	stdout := bufio.NewReader(p.stdout)
	pid, err := processNamed(name, stdout)
	stop()
	if err != nil {
		p.hangup()
		return nil, err
	}
	done := make(chan exitStatus, 1)
	s.mu.Lock()
	s.running[name] = done
	s.mu.Unlock()
	if _, err := fmt.Fprintf(s.requests, "%s %s %s\n", pid, name, escape(script)); err != nil {
		p.hangup()
		return nil, s.ended()
	}
	exit := make(chan exitStatus, 1)
	go func() { exit <- s.wait(p, done) }()
	return &process{stdin: p.stdin, stdout: stdout, stderr: p.stderr, exit: exit, hangup: p.hangup, conn: p.conn}, nil
}

// processNamed reads the id of the process that printed the name. It skips the output of the login shell.
func processNamed(name string, r *bufio.Reader) (string, error) {
	for {
		line, err := r.ReadString('\n')
		if _, pid, ok := strings.Cut(line, name+" "); ok && err == nil {
			return strings.TrimSpace(pid), nil
		}
		if err != nil {
			return "", fmt.Errorf("the login shell did not run /bin/sh: %w", err)
		}
	}
}

// wait waits until a script ends. The user's process ends right after it, or if the connection is lost.
func (s *rootShell) wait(p *process, done <-chan exitStatus) exitStatus {
	select {
	case status := <-done:
		select { // the session counts for MaxSessions until this process has ended
		case <-p.exit:
		case <-time.After(killGrace):
		}
		return status
	case <-s.gone:
		return exitStatus{code: -1, err: s.ended()}
	case ended := <-p.exit:
		select {
		case status := <-done:
			return status
		case <-time.After(killGrace):
		}
		if ended.err == nil {
			ended.err = errors.New("the process that held its input and outputs was ended")
		}
		return ended
	}
}
