package shell

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/tmux"
)

// terminal is zkctl shell in tmux, with a home directory of its own.
type terminal struct {
	*tmux.Terminal
	t    *testing.T
	home string
}

func open(t *testing.T, columns, lines int, servers string) *terminal {
	t.Helper()
	home := t.TempDir()
	w := &terminal{tmux.Open(t, columns, lines, "HOME="+home, "XDG_STATE_HOME=", "PS1=over> "), t, home}
	w.Enter(ensemble.Binary(t) + " shell --servers " + servers)
	return w
}

// shows waits until the screen ends with a text.
func (w *terminal) shows(end string) {
	w.t.Helper()
	screen := ""
	defer func() {
		if w.t.Failed() {
			w.t.Logf("the screen:\n%s", screen)
		}
	}()
	ensemble.Eventually(w.t, fmt.Sprintf("the screen ends with %q", end), func() bool {
		screen = strings.TrimSpace(w.Do("capture-pane", "-p", "-J"))
		return strings.HasSuffix(screen, strings.TrimSpace(end))
	})
}

func TestTerminal(t *testing.T) {
	e := ensemble.Start(t, ensemble.Options{})
	server := e.Addr(1)
	prompt := "[" + server + " connected] "
	w := open(t, 120, 50, server)

	// The session opens while the user types.
	w.Enter("create /config hello")
	w.shows("Created /config\n" + prompt)
	w.Write("get /con")
	w.Press("Tab", "Enter")
	w.shows("hello\n" + prompt)

	// An event does not destroy the line that is being typed.
	w.Enter("get -w /config")
	w.shows("hello\n" + prompt)
	w.Write("ls /z")
	w.shows(prompt + "ls /z")
	cli.Must(t, "znode", "set", "/config", "new", "--servers", server)
	w.shows("type:NodeDataChanged path:/config\n" + prompt + "ls /z")
	w.Press("Tab", "Enter")
	w.shows("[config, quota]\n" + prompt)

	// Ctrl-C clears the line, and ends a command that waits for a server.
	w.Write("delete /config")
	w.Press("C-c")
	w.shows("delete /config^C\n" + prompt)
	e.Kill(1)
	w.shows("the connection was lost; trying the other servers\n" + prompt)
	w.Enter("get /config")
	w.shows("get /config")
	file := filepath.Join(w.home, ".zkctl", "shell_history")
	ensemble.Eventually(t, "the shell to accept the line", func() bool {
		text, _ := os.ReadFile(file)
		return strings.HasSuffix(string(text), "get /config\n")
	})
	w.Press("C-c")
	w.shows("zkctl: interrupted\n[" + server + " connecting]")
	e.Restart(1)
	w.shows("connected again\n[" + server + " connecting]")
	w.Enter("get /config")
	w.shows("new\n" + prompt)

	// Questions, secrets and the end.
	w.Enter("create -e /live")
	w.shows("Created /live\n" + prompt)
	w.Enter("deleteall /live")
	w.shows("[y/N]")
	w.Enter("no")
	w.shows("zkctl: nothing was changed: the answer was not yes\n" + prompt)
	w.Enter("addauth digest ann:secret")
	w.shows("addauth digest ann:secret\n" + prompt)
	w.Press("Up")
	w.shows(prompt + "deleteall /live")
	w.Press("C-c")
	w.shows("deleteall /live^C\n" + prompt) // between two prompts, the terminal would take Ctrl-D for itself
	w.Press("C-d")
	w.shows("over>")
	history, err := os.ReadFile(file)
	if err != nil || strings.Contains(string(history), "secret") || !strings.HasSuffix(string(history), "deleteall /live\n") {
		t.Errorf("the history is %q, %v", history, err)
	}
}
