package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	sd "github.com/coreos/go-systemd/v22/daemon"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/procgroup"
	"github.com/zkctl/zkctl/pkg/recipes"
	"github.com/zkctl/zkctl/pkg/recipes/process"
)

// supervisor runs the command of lock, elect and register, and passes signals on to it.
type supervisor struct {
	program string
	argv    []string
	signals chan os.Signal
	ending  syscall.Signal // the last signal that asked the command to end; 0 if there was none
	stderr  io.Writer
	running atomic.Pointer[procgroup.Process]
}

// endings are the signals that end zkctl while no command runs.
var endings = []os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT}

// newSupervisor finds the program of a command. argv can be empty if there is no command.
func newSupervisor(env cmdutil.Environment, argv []string) (*supervisor, error) {
	s := &supervisor{argv: argv, stderr: env.Stderr, signals: make(chan os.Signal, 16)}
	if len(argv) > 0 {
		program, err := exec.LookPath(argv[0])
		if errors.Is(err, fs.ErrPermission) {
			return nil, cmdutil.StatusError{Err: err, Status: cmdutil.ExitNotExecutable}
		}
		if err != nil {
			return nil, cmdutil.StatusError{Err: err, Status: cmdutil.ExitNoProgram}
		}
		s.program = program
	}
	for _, sig := range endings {
		if !signal.Ignored(sig) { // nohup
			signal.Notify(s.signals, sig)
		}
	}
	if os.Getpid() == 1 {
		go process.ReapOrphans()
	}
	return s, nil
}

func (s *supervisor) close() { signal.Stop(s.signals) }

// wait calls do with a context that ends with the first signal. The error is a signaled then.
func (s *supervisor) wait(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		select {
		case sig := <-s.signals:
			cancel(cmdutil.Signaled{Signal: sig.(syscall.Signal), Own: true})
		case <-stop:
		}
	}()
	err := do(ctx)
	close(stop)
	<-stopped
	var by cmdutil.Signaled
	if errors.As(context.Cause(ctx), &by) {
		err = by
	}
	cancel(nil)
	return err
}

// guardDeadline returns when the guard kills the command, for a session that exists until the given time. The guard must
// first find the descendants, which takes a while on a busy machine. So it gets about as much time as with lastMoment.
func guardDeadline(until time.Time) time.Time {
	return until.Add(-max(time.Until(until)/12, 100*time.Millisecond))
}

// start runs the command with additional variables in its environment.
func (s *supervisor) start(hold *recipes.Hold, environment []string, t *terminal) (*procgroup.Process, error) {
	command := procgroup.Command{Path: s.program, Args: s.argv, Env: withVariables(environment), Files: []*os.File{os.Stdin, os.Stdout, os.Stderr}, Foreground: t.handed}
	if hold != nil {
		command.Deadline = guardDeadline(hold.Until())
	}
	c, err := procgroup.Start(command)
	switch {
	case errors.Is(err, syscall.ETIMEDOUT) && hold != nil:
		return nil, lostError{cmp.Or(hold.Err(), recipes.ErrInDanger)}
	case errors.Is(err, syscall.ENOENT): // newSupervisor has found the file
		err = fmt.Errorf("its interpreter does not exist (%w); check the first line, which must not end as on Windows", err)
		fallthrough
	case err != nil:
		t.take()
		return nil, cmdutil.StatusError{Err: fmt.Errorf("run %s: %w", s.argv[0], err), Status: cmdutil.ExitNotExecutable}
	}
	if s.running.Store(c); hold != nil {
		s.renew(hold.Until())
	}
	return c, nil
}

// withVariables returns the environment of this process with other values for some variables. Those of an outer zkctl lock
// must not stay in the list, because programs differ in which of two values they use.
func withVariables(variables []string) []string {
	return (&exec.Cmd{Env: append(os.Environ(), variables...)}).Environ()
}

// renew is called with the time until which the session exists.
func (s *supervisor) renew(until time.Time) {
	if c := s.running.Load(); c != nil {
		c.SetDeadline(guardDeadline(until))
	}
}

// terminate asks all processes of the command to end. Stopped ones must continue for that.
func terminate(c *procgroup.Process) {
	c.SignalAll(syscall.SIGTERM)
	c.SignalAll(syscall.SIGCONT)
}

// kill kills all processes of the command, and reports those that go on.
func (s *supervisor) kill(c *procgroup.Process) {
	c.Kill()
	select {
	case <-c.Gone:
	case <-time.After(2 * time.Second):
		if left := c.Left(); len(left) > 0 {
			fmt.Fprintf(s.stderr, "zkctl: waiting for processes of the command that SIGKILL has not ended: %s; they may belong to another user, as with sudo\n",
				strings.Trim(fmt.Sprint(left), "[]"))
		}
	}
}

// passed are the signals that go on to the command, in addition to endings.
var passed = []os.Signal{syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGWINCH, syscall.SIGTSTP, syscall.SIGCONT}

// run runs the command and returns its exit status, or the error signaled. hold is the lock that the command needs, or nil.
// If it is lost, the command is ended, and the error is a lostError.
func (s *supervisor) run(hold *recipes.Hold, environment ...string) (int, error) {
	t := openTerminal()
	defer t.close()
	signal.Notify(s.signals, passed...)
	defer s.onlyEndings()
	c, err := s.start(hold, environment, t)
	if err != nil {
		return 0, err
	}
	defer s.running.Store(nil)
	defer t.take()
	var lost <-chan struct{}
	if hold != nil {
		lost = hold.Lost()
	}
	var kill <-chan time.Time
	for {
		select {
		case <-lost:
			lost, kill = nil, time.After(time.Until(lastMoment(hold)))
			terminate(c)
		case <-kill:
			s.kill(c)
		case sig := <-c.Stopped:
			if (sig == syscall.SIGTTIN || sig == syscall.SIGTTOU) && t.ours() {
				t.give(c.Pid)
				c.Signal(syscall.SIGCONT)
				continue
			}
			s.suspend(hold, c, t)
		case sig := <-s.signals:
			switch sig {
			case syscall.SIGTSTP:
				c.Signal(syscall.SIGSTOP) // c.Stopped reports it
			case syscall.SIGCONT:
				s.resume(hold, c, t)
			case syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGWINCH:
				c.Signal(sig.(syscall.Signal))
			default:
				s.ending = sig.(syscall.Signal)
				c.Signal(s.ending)
				c.Signal(syscall.SIGCONT)
			}
		case status := <-c.Ended:
			s.finish(hold, c)
			if t.interrupted(status) {
				s.ending = syscall.SIGINT
			}
			s.noticeEnding(status)
			return s.exitStatus(hold, status)
		}
	}
}

// noticeEnding looks for the signal that has ended the command among those for zkctl. systemd sends it to both, and the command
// may end before zkctl gets it.
func (s *supervisor) noticeEnding(status syscall.WaitStatus) {
	if !status.Signaled() || s.ending != 0 || !slices.Contains(endings, os.Signal(status.Signal())) {
		return
	}
	soon := time.After(100 * time.Millisecond)
	for {
		select {
		case sig := <-s.signals:
			if sig == status.Signal() {
				s.ending = status.Signal()
				return
			}
		case <-soon:
			return
		}
	}
}

func (s *supervisor) onlyEndings() {
	signal.Reset(passed...)
	for len(s.signals) > 0 { // they were for the command
		<-s.signals
	}
}

// lastMoment returns when the command must have ended.
func lastMoment(hold *recipes.Hold) time.Time { return hold.Until().Add(-hold.Timeout() / 12) }

// suspend stops zkctl as its command was stopped, with the other processes of its job. It returns after it continues.
func (s *supervisor) suspend(hold *recipes.Hold, c *procgroup.Process, t *terminal) {
	t.take()
	if process.Controlled() { // else nobody could continue it, for example in a container
		_ = syscall.Kill(0, syscall.SIGSTOP)
		time.Sleep(10 * time.Millisecond) // for the other threads
	}
	s.resume(hold, c, t)
}

// resume lets a stopped command continue if it still has its lock.
func (s *supervisor) resume(hold *recipes.Hold, c *procgroup.Process, t *terminal) {
	if hold != nil && time.Now().After(lastMoment(hold)) {
		c.Kill()
		return
	}
	if t.handed && t.ours() {
		t.give(c.Pid)
	}
	c.Signal(syscall.SIGCONT)
}

// finish ends the processes that the command has left, and waits for them. They get a moment to end by themselves.
func (s *supervisor) finish(hold *recipes.Hold, c *procgroup.Process) {
	gone := func(patience time.Duration) bool {
		for end := time.Now().Add(patience); time.Now().Before(end) && (hold == nil || time.Now().Before(lastMoment(hold))); {
			select {
			case <-c.Gone:
				return true
			case <-time.After(10 * time.Millisecond):
			}
		}
		return false
	}
	if gone(time.Second) {
		return
	}
	if left := c.Left(); len(left) > 0 && s.ending == 0 && (hold == nil || hold.Err() == nil) {
		fmt.Fprintf(s.stderr, "zkctl: the command has ended; ending the processes that it has left: %s\n", strings.Trim(fmt.Sprint(left), "[]"))
	}
	if terminate(c); gone(5 * time.Second) {
		return
	}
	s.kill(c)
	for len(s.signals) > 0 { // they came before the user knew that processes are left
		if sig := <-s.signals; slices.Contains(endings, sig) {
			s.ending = sig.(syscall.Signal)
		}
	}
	for {
		select {
		case <-c.Gone:
			return
		case sig := <-s.signals:
			if slices.Contains(endings, sig) { // the user does not want to wait
				s.ending = sig.(syscall.Signal)
				return
			}
		}
	}
}

// lostError says why a command was ended.
type lostError struct{ cause error }

func (e lostError) Error() string { return e.cause.Error() }
func (e lostError) Unwrap() error { return e.cause }

// exitStatus returns the exit status of a command as a shell does.
func (s *supervisor) exitStatus(hold *recipes.Hold, status syscall.WaitStatus) (int, error) {
	if hold != nil {
		select {
		case <-hold.Lost():
			return 0, lostError{hold.Err()}
		default:
		}
		// The guard has ended the command while this process was suspended.
		if status.Signaled() && status.Signal() == syscall.SIGKILL && time.Now().After(lastMoment(hold)) {
			return 0, lostError{cmp.Or(hold.Err(), recipes.ErrInDanger)}
		}
	}
	if status.Signaled() {
		return 0, cmdutil.Signaled{Signal: status.Signal(), Own: status.Signal() == s.ending}
	}
	return status.ExitStatus(), nil
}

// notifySystemd sends a state to systemd, if it waits for one.
func notifySystemd(env cmdutil.Environment, state string) {
	if _, err := sd.SdNotify(false, state); err != nil {
		fmt.Fprintf(env.Stderr, "zkctl: systemd was not notified: %v\n", err)
	}
}
