package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/zkctl/zkctl/test/internal/pty"
)

// terminal is a pseudo terminal on which zkctl runs and the test types.
type terminal struct {
	w      *world
	cmd    *exec.Cmd
	master *os.File
	ended  chan struct{} // closed at the end of the output

	mu   sync.Mutex
	text bytes.Buffer
	read int // length of the text that expect has passed
}

// terminal starts zkctl on a terminal.
func (w *world) terminal(t *testing.T, args ...string) *terminal {
	t.Helper()
	master, slave, err := pty.Open()
	must(t, err)
	defer slave.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	t.Cleanup(cancel)
	s := &terminal{w: w, cmd: w.command(ctx, args...), master: master, ended: make(chan struct{})}
	s.cmd.Stdin, s.cmd.Stdout, s.cmd.Stderr = slave, slave, slave
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	must(t, s.cmd.Start())
	go func() {
		defer close(s.ended)
		buf := make([]byte, 4096)
		for {
			n, err := master.Read(buf)
			s.mu.Lock()
			s.text.Write(buf[:n])
			s.mu.Unlock()
			if err != nil { // EIO: the other end is closed
				return
			}
		}
	}()
	t.Cleanup(func() {
		_ = s.cmd.Process.Kill()
		<-s.ended
		_ = master.Close()
	})
	return s
}

func (s *terminal) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

// expect waits until zkctl prints word after the previously expected text.
func (s *terminal) expect(t *testing.T, word string) {
	t.Helper()
	eventually(t, fmt.Sprintf("zkctl to print %q", word), func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		at := bytes.Index(s.text.Bytes()[s.read:], []byte(word))
		if at < 0 {
			return fmt.Errorf("it printed\n%s", s.text.String())
		}
		s.read += at + len(word)
		return nil
	})
}

// send types a line.
func (s *terminal) send(t *testing.T, line string) {
	t.Helper()
	_, err := s.master.WriteString(line + "\n")
	must(t, err)
}

// end waits for zkctl to exit and returns all its output. Passwords that were
// typed must not appear in it.
func (s *terminal) end(t *testing.T, code int, secrets ...string) string {
	t.Helper()
	err := s.cmd.Wait()
	<-s.ended
	text := s.String()
	s.w.log.Printf("on a terminal: %v: %v\n%s", s.cmd.Args, err, text)
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	if got := s.cmd.ProcessState.ExitCode(); got != code {
		t.Fatalf("exit status %d, want %d\n%s", got, code, text)
	}
	for _, secret := range secrets {
		if strings.Contains(text, secret) {
			t.Errorf("the password shows:\n%s", text)
		}
	}
	return text
}
