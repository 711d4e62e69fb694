package recipes

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/tmux"
)

// TestTerminal types into a shell: the command has the terminal, Ctrl-Z and fg work, and Ctrl-C also ends a script.
func TestTerminal(t *testing.T) {
	t.Parallel()
	need.Program(t, "tmux", "tmux")
	e := ensemble.Start(t, ensemble.Options{Config: map[string]string{"maxSessionTimeout": "120000"}})
	w := tmux.Open(t, 200, 50)
	enter := w.Enter
	shows := func(pattern string) {
		t.Helper()
		r := regexp.MustCompile("(?m)" + pattern)
		testutil.Waiter{Limit: ensemble.Patience, Pause: 50 * time.Millisecond}.NoError(t, pattern, func() error {
			if screen := w.Do("capture-pane", "-p"); !r.MatchString(screen) {
				return fmt.Errorf("the screen shows\n%s", screen)
			}
			return nil
		})
	}
	const prompt = `>\s*\z` // before it, an interrupted cat may still take the next line
	enter("PS1='> '; lock() { " + ensemble.Binary(t) + " lock /tty --servers " + e.ConnectString() + " --session-timeout 120s -- \"$@\"; }; export -f lock")
	enter("clear; lock sh -c 'echo started; cat'")
	shows("^started$")
	enter("first")
	shows("^first\nfirst$")
	w.Do("send-keys", "C-z")
	shows(`^\[1\]\+  Stopped`)
	enter("fg")
	shows("^> fg\n.") // bash names the job when the terminal echoes again
	enter("second")
	shows("^second\nsecond$")
	w.Do("send-keys", "C-c")
	shows(`\^C\s*` + prompt)
	enter("echo status $?")
	shows("^status 130$")

	// The script ends with its command, whether that reads from the terminal or not.
	for _, command := range []string{"sleep 1000", "cat"} {
		enter("clear; bash -c 'lock sh -c \"echo started " + command + "; " + command + "\"; echo wrong'")
		shows("^started " + command + "$") // the screen may still show the last round
		if command == "cat" {
			enter("typed")
			shows("^typed\ntyped$")
		}
		w.Do("send-keys", "C-c")
		shows(prompt)
		enter("echo status $?")
		shows("^status 130$")
		if screen := w.Do("capture-pane", "-p"); strings.Contains(screen, "\nwrong") {
			t.Errorf("the script goes on after Ctrl-C:\n%s", screen)
		}
	}
}
