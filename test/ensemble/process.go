package ensemble

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// A server holds the files of one server of an ensemble, and its process while
// it runs.
type server struct {
	sid     int
	address string // for clients
	dir     string
	launch  Launcher

	mu     sync.Mutex
	cmd    *exec.Cmd     // nil if the server does not run
	exited chan struct{} // closed when cmd has ended
	err    error         // how it ended
	paused bool
	told   bool // the test has asked it to stop
}

func (s *server) config() string  { return filepath.Join(s.dir, "zoo.cfg") }
func (s *server) logFile() string { return filepath.Join(s.dir, "server.log") }

// start starts the process, which appends to its log.
func (s *server) start() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cmd != nil {
		return fmt.Errorf("server %d runs already", s.sid)
	}
	log, err := os.OpenFile(s.logFile(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := s.launch(s.config())
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.dir, log, log
	cmd.SysProcAttr = endsWithTest()
	started, exited := make(chan error), make(chan struct{})
	go func() {
		// The kernel kills the server when the thread that started it ends, and test/testbed ends threads that nobody has locked.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		if started <- err; err != nil {
			return
		}
		err = cmd.Wait()
		s.mu.Lock()
		s.cmd, s.err = nil, err
		s.mu.Unlock()
		close(exited)
	}()
	if err := <-started; err != nil {
		return fmt.Errorf("server %d: %w", s.sid, err)
	}
	s.cmd, s.exited, s.paused, s.told = cmd, exited, false, false
	return nil
}

// signal sends sig to the process if it runs, and returns a channel that is
// closed when the process has ended.
func (s *server) signal(sig syscall.Signal) (exited <-chan struct{}, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cmd == nil {
		done := make(chan struct{})
		close(done)
		return done, nil
	}
	switch sig {
	case syscall.SIGSTOP, syscall.SIGCONT:
		s.paused = sig == syscall.SIGSTOP
	default:
		s.told = true
	}
	if err := s.cmd.Process.Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return nil, fmt.Errorf("server %d: %w", s.sid, err)
	}
	return s.exited, nil
}

func (s *server) kill() error {
	exited, err := s.signal(syscall.SIGKILL)
	if err != nil {
		return err
	}
	<-exited
	return nil
}

// stopPatience is how long a server may take to stop.
const stopPatience = 20 * time.Second

func (s *server) stop() error {
	if _, err := s.signal(syscall.SIGCONT); err != nil {
		return err
	}
	exited, err := s.signal(syscall.SIGTERM)
	if err != nil {
		return err
	}
	select {
	case <-exited:
		return nil
	case <-time.After(stopPatience):
		return errors.Join(fmt.Errorf("server %d has not ended %v after SIGTERM", s.sid, stopPatience), s.kill())
	}
}

func (s *server) pid() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cmd == nil {
		return 0
	}
	return s.cmd.Process.Pid
}

// responsive reports whether the process runs and is not paused.
func (s *server) responsive() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cmd != nil && !s.paused
}

// died returns how the process ended if nobody stopped it, or else nil.
func (s *server) died() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cmd != nil || s.told {
		return nil
	}
	return fmt.Errorf("server %d ended by itself: %v", s.sid, s.err)
}

// status asks the server for its status.
func (s *server) status() fourletter.Status { return s.ask(10 * time.Second) }

func (s *server) ask(limit time.Duration, without ...string) fourletter.Status {
	if !s.responsive() {
		return fourletter.Status{Address: s.address, State: fourletter.Unreachable}
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return fourletter.StatusFrom(s.address, func(word string) ([]byte, error) {
		if slices.Contains(without, word) {
			return nil, fourletter.ErrNotWhitelisted
		}
		return fourletter.Client{Timeout: limit}.Ask(ctx, s.address, word)
	})
}

// role returns a status with only the state, the role and the zxid. The rest is expensive for a new JVM.
func (s *server) role() fourletter.Status {
	return s.ask(2*time.Second, fourletter.Mntr, fourletter.Envi)
}

// logTail returns the last lines of the log, at most n. It omits the lines that
// clients and stack traces produce by the hundred.
func (s *server) logTail(n int) string {
	b, err := os.ReadFile(s.logFile())
	if err != nil {
		return err.Error()
	}
	lines := slices.DeleteFunc(bytes.Split(bytes.TrimSpace(b), []byte("\n")), func(line []byte) bool {
		return bytes.HasPrefix(line, []byte("\tat ")) || bytes.Contains(line, []byte(`msg="connection closed"`))
	})
	return string(bytes.Join(lines[max(0, len(lines)-n):], []byte("\n")))
}
