package recipes

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/ensemble"
)

// TestSilentServer suspends the only server. A process that has left the job's group must get SIGTERM first.
func TestSilentServer(t *testing.T) {
	t.Parallel()
	e := ensemble.Start(t, ensemble.Options{Config: map[string]string{"maxSessionTimeout": "60000"}})
	const work = `setsid sh -c 'trap "echo asked >>log" TERM; echo started >log; while :; do sleep 0.1; done' & trap "" TERM; wait`
	cmd := zkctl(t, "lock", "/l", "--servers", e.ConnectString(), "--session-timeout", "12s", "--", "sh", "-c", work)
	cmd.Dir = t.TempDir()
	must(t, cmd.Start())
	log := func() string { text, _ := os.ReadFile(filepath.Join(cmd.Dir, "log")); return string(text) }
	ensemble.Eventually(t, "the start of the job", func() bool { return log() != "" })
	e.Pause(1)
	defer e.Resume(1)
	if _ = cmd.Wait(); cmd.ProcessState.ExitCode() != exitLost || log() != "started\nasked\n" {
		t.Errorf("%v, and the job wrote %q", cmd.ProcessState, log())
	}
}

// TestLeaderComesBack takes the leadership away, and later lets the command end. With --again, it runs a third time.
func TestLeaderComesBack(t *testing.T) {
	t.Parallel()
	e := ensemble.Start(t, ensemble.Options{Config: map[string]string{"maxSessionTimeout": "60000"}})
	c := open(t, e)
	cmd := zkctl(t, "elect", "/e", "--again", "--servers", e.ConnectString(), "--", "sh", "-c",
		`echo $ZKCTL_LOCK_TOKEN >>tokens; test $(wc -l <tokens) = 2 || exec sleep 600`)
	cmd.Dir = t.TempDir()
	must(t, cmd.Start())
	var tokens []int
	terms := func(n int) func() bool {
		return func() bool { tokens = numbersIn(filepath.Join(cmd.Dir, "tokens")); return len(tokens) == n }
	}
	ensemble.Eventually(t, "the first term", terms(1))
	names, _, err := c.Children(t.Context(), "/e")
	must(t, errors.Join(err, c.Delete(t.Context(), "/e/"+names[0], client.AnyVersion)))
	if ensemble.Eventually(t, "the third term", terms(3)); tokens[0] >= tokens[1] || tokens[1] >= tokens[2] {
		t.Errorf("the tokens are %v", tokens)
	}
	must(t, cmd.Process.Signal(syscall.SIGTERM))
	_ = cmd.Wait() // it dies of the signal
}

// TestReadyForSystemd reads the socket of a unit with Type=notify. When zkctl is ready, its znode must exist.
func TestReadyForSystemd(t *testing.T) {
	t.Parallel()
	e := ensemble.Start(t, ensemble.Options{Config: map[string]string{"maxSessionTimeout": "60000"}})
	c := open(t, e)
	for _, command := range []string{"lock", "elect", "register"} {
		socket := filepath.Join(t.TempDir(), "s")
		notes, err := net.ListenPacket("unixgram", socket)
		must(t, err)
		cmd := zkctl(t, command, "/"+command, "--servers", e.ConnectString(), "--", "sleep", "600")
		cmd.Env = append(os.Environ(), "NOTIFY_SOCKET="+socket)
		must(t, errors.Join(cmd.Start(), notes.SetDeadline(time.Now().Add(ensemble.Patience))))
		note := make([]byte, 100)
		_, _, err = notes.ReadFrom(note)
		must(t, errors.Join(err, notes.Close()))
		if names, _, err := c.Children(t.Context(), "/"+command); len(names) == 0 || !strings.HasPrefix(string(note), "READY=1") {
			t.Errorf("%s sent %q with the znodes %v: %v", command, note, names, err)
		}
		must(t, cmd.Process.Signal(syscall.SIGTERM))
		_ = cmd.Wait() // it dies of the signal
	}
}
