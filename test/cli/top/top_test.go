// Package top tests zkctl top as a user sees it: in a terminal, with servers that fail.
package top

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/tmux"
)

func TestMain(m *testing.M) { os.Exit(ensemble.Main(m)) }

// A terminal shows zkctl top.
type terminal struct {
	*tmux.Terminal
	t *testing.T
}

func open(t *testing.T, columns, lines int) *terminal {
	t.Helper()
	return &terminal{tmux.Open(t, columns, lines), t}
}

// shows waits until the screen has all texts, and returns it.
func (w *terminal) shows(texts ...string) string {
	w.t.Helper()
	var screen string
	testutil.Waiter{Limit: ensemble.Patience, Pause: 50 * time.Millisecond}.NoError(w.t, "the screen", func() error {
		screen = w.Do("capture-pane", "-p")
		for _, text := range texts {
			if !strings.Contains(screen, text) {
				return fmt.Errorf("it does not show %q:\n%s", text, screen)
			}
		}
		return nil
	})
	return screen
}

func TestTop(t *testing.T) {
	w := open(t, 120, 40)
	e := ensemble.Start(t, ensemble.Options{Servers: 3, Direct: true, Config: map[string]string{"fastFailover": "false"}})
	leader := e.WaitLeader()
	w.Enter(ensemble.Binary(t) + " top --interval 1s --servers " + e.ConnectString())
	w.shows("HEALTHY, "+e.Addr(leader)+" leads", "no findings", "follower", "writes/s")

	conn := gozk.Client{Timeout: 10 * time.Second}.Dial(t, e.Addr(leader))
	gozk.Create(t, conn, "/世界", "", zk.FlagEphemeral)
	w.Press("2")
	w.shows("[2 clients]", fmt.Sprintf("0x%x", uint64(conn.SessionID())))
	w.Press("Enter")
	w.shows("ephemerals", "/世界")
	w.Press("3")
	w.shows("[3 paths]", "/*")
	w.Press("1")

	// A frozen server, and a killed one: there is no quorum.
	frozen := e.Follower()
	e.Pause(frozen)
	w.shows("DEGRADED, but serving", "no answer", "type: ")
	killed := 6 - leader - frozen
	e.Kill(killed)
	w.shows("NOT SERVING", "no answer", "refused", "CRITICAL")
	e.Resume(frozen)
	e.Restart(killed)
	w.shows("HEALTHY", "no findings")

	w.Do("resize-window", "-x", "60", "-y", "15")
	for line := range strings.Lines(w.shows("SERVER", "q quit")) {
		if n := utf8.RuneCountInString(strings.TrimSpace(line)); n > 60 {
			t.Errorf("%d columns: %s", n, line)
		}
	}

	// The terminal is as before after a suspension, and at the end.
	w.Press("C-z")
	w.shows("Stopped")
	w.cooked()
	w.Enter("fg")
	w.shows("HEALTHY")
	w.Press("q")
	w.shows("without echo") // the screen before
	w.Enter(`echo "it ended with $?."`)
	w.shows("it ended with 0.")
	w.cooked()
}

// cooked checks that the terminal shows what is typed.
func (w *terminal) cooked() {
	w.t.Helper()
	w.Enter(`clear; echo "without echo: $(stty | grep -c -- -echo)."`)
	w.shows("without echo: 0.")
}
