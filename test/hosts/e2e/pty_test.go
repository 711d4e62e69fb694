package e2e

import (
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/internal/pty"
)

// terminal is a pseudo terminal on which zkctl runs and the test types.
type terminal struct {
	cmd    *fixture.Cmd
	master *os.File
	ended  chan struct{} // closed at the end of the output
	read   int           // length of the text that expect has passed
}

// terminal starts zkctl on a terminal.
func (w *world) terminal(t *testing.T, args ...string) *terminal {
	t.Helper()
	master, slave, err := pty.Open()
	must(t, err)
	defer slave.Close()
	s := &terminal{cmd: w.Command(t, fixture.Line(args...), "-tt"), master: master, ended: make(chan struct{})}
	s.cmd.Stdin, s.cmd.Stdout, s.cmd.Stderr = slave, slave, slave
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	s.cmd.Start(t)
	go func() {
		defer close(s.ended)
		_, _ = io.Copy(s.cmd.Screen(), master) // it ends with EIO when the other end is closed
	}()
	t.Cleanup(func() {
		_ = s.cmd.Process.Kill()
		<-s.ended
		_ = master.Close()
	})
	return s
}

func (s *terminal) String() string { return s.cmd.Text() }

// expect waits until zkctl prints word after the previously expected text.
func (s *terminal) expect(t *testing.T, word string) {
	t.Helper()
	eventually(t, fmt.Sprintf("zkctl to print %q", word), func() error {
		at := strings.Index(s.String()[s.read:], word)
		if at < 0 {
			return fmt.Errorf("it printed\n%s", s)
		}
		s.read += at + len(word)
		return nil
	})
}

// answer waits for a prompt, and types a line.
func (s *terminal) answer(t *testing.T, prompt, line string) {
	t.Helper()
	s.expect(t, prompt)
	_, err := s.master.WriteString(line + "\n")
	must(t, err)
}

// end waits for zkctl to exit and returns all its output. Passwords that were
// typed must not appear in it.
func (s *terminal) end(t *testing.T, code int, secrets ...string) string {
	t.Helper()
	select {
	case <-s.ended:
	case <-time.After(fixture.Patience): // Wait reports it
	}
	text := ends(t, s.cmd, code)
	saysNot(t, text, secrets...)
	return text
}
