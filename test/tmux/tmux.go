// Package tmux runs programs in a real terminal for tests.
package tmux

import (
	"fmt"
	"os/exec"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
)

// A Terminal is a shell in tmux.
type Terminal struct {
	t      *testing.T
	socket string
}

// Open starts a shell without configuration, with additional variables NAME=VALUE. The test is skipped without tmux.
func Open(t *testing.T, columns, lines int, environment ...string) *Terminal {
	t.Helper()
	need.Program(t, "tmux", "tmux")
	w := &Terminal{t, t.TempDir() + "/tmux"}
	args := []string{"-f", "/dev/null", "new-session", "-d", "-x", fmt.Sprint(columns), "-y", fmt.Sprint(lines), "env", "LC_ALL=C.UTF-8",
		"HISTFILE="} // or bash writes to the home directory when it ends, which may be after the test
	w.Do(append(append(args, environment...), "bash", "--noprofile", "--norc")...)
	t.Cleanup(func() { w.Do("kill-server") })
	return w
}

// Do runs a command of tmux, and returns its output.
func (w *Terminal) Do(args ...string) string {
	w.t.Helper()
	return testutil.Run(w.t, exec.Command("tmux", append([]string{"-S", w.socket}, args...)...))
}

// Press presses keys by their names in tmux.
func (w *Terminal) Press(keys ...string) {
	w.t.Helper()
	w.Do(append([]string{"send-keys"}, keys...)...)
}

// Write types a text.
func (w *Terminal) Write(text string) {
	w.t.Helper()
	w.Do("send-keys", "-l", text)
}

// Enter types a line.
func (w *Terminal) Enter(line string) {
	w.t.Helper()
	w.Write(line)
	w.Press("Enter")
}
