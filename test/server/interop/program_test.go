package interop

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/ensemble"
)

func TestMain(m *testing.M) { os.Exit(ensemble.IntegrationMain(m)) }

// patience limits how long a client program may run.
const patience = 2 * time.Minute

// A program is a client program. It gets the servers' addresses as its last
// argument and prints a transcript. When it prints "CUE failover", it waits for
// a line while the test kills servers. Every program does this.
type program struct {
	name  string
	args  []string
	setup // of its servers
}

// command returns the command that runs the program with further arguments. It may take as long as patience.
func (p program) command(t *testing.T, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return exec.CommandContext(ctx, p.args[0], slices.Concat(p.args[1:], args)...)
}

// output runs a program without cues, which must succeed, and returns its output.
func (p program) output(t *testing.T, args ...string) string {
	t.Helper()
	return string(testutil.Output(t, p.command(t, args...)))
}

// run runs the program with these servers, and returns the output without cues.
func (p program) run(t *testing.T, e *ensemble.Ensemble, cue func(*os.Process)) string {
	t.Helper()
	cmd := p.command(t, e.ConnectString())
	var transcript, stderr strings.Builder
	cmd.Stderr = &stderr
	in, out := testutil.StartPiped(t, cmd)
	cued := false
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if lines.Text() != "CUE failover" {
			transcript.WriteString(lines.Text() + "\n")
			continue
		}
		cued = true
		cue(cmd.Process)
		_, _ = io.WriteString(in, "done\n") // if the program has ended, Wait reports it
	}
	if err := cmd.Wait(); err != nil {
		t.Fatalf("%s: %v\n%s\nstderr:\n%s", p.name, err, &transcript, tail(stderr.String(), 60))
	}
	if !cued {
		t.Fatalf("%s ended without asking for servers to be killed\nstderr:\n%s", p.name, &stderr)
	}
	return transcript.String()
}

func tail(s string, n int) string {
	lines := strings.Split(strings.TrimSpace(s), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}

// roll kills and restarts each server in turn. So every client has to move to
// another server, and there is a new leader at least once.
func roll(e *ensemble.Ensemble) {
	for sid := 1; sid <= e.Len(); sid++ {
		e.Kill(sid)
		if e.Len() > 1 {
			e.WaitLeader()
		}
		e.Restart(sid)
		e.WaitAll()
	}
}

// play runs the program, and rolls the servers at its cue.
//
// A standalone Apache server listens before it has loaded its database, and never answers
// a client that connects then ("zkDb is null" in its log). So the program is paused meanwhile.
func (p program) play(t *testing.T, e *ensemble.Ensemble) string {
	t.Helper()
	return p.run(t, e, func(client *os.Process) {
		if e.Len() == 1 && !strings.Contains(e.Status(1).Version, "zkctl") {
			testutil.Must(t, client.Signal(syscall.SIGSTOP))
			defer func() { testutil.Must(t, client.Signal(syscall.SIGCONT)) }()
		}
		roll(e)
	})
}

// compare runs the program with one zkctl server, with three of them, and with
// Apache's server, and compares the transcripts.
func (p program) compare(t *testing.T) {
	c := comparison{play: p.play}
	p.everywhere(t, c.with)
}

// crashLeader kills the leader, and starts it again when another server leads.
func crashLeader(e *ensemble.Ensemble, leader int) {
	e.Kill(leader)
	e.WaitLeader(leader)
	e.Restart(leader)
	e.WaitAll()
}

// lead restarts leaders until one of the given servers leads, and returns its sid.
func lead(t *testing.T, e *ensemble.Ensemble, sids ...int) int {
	t.Helper()
	for range 50 {
		leader := e.WaitLeader()
		if slices.Contains(sids, leader) {
			e.WaitAll()
			return leader
		}
		crashLeader(e, leader)
	}
	t.Fatalf("none of the servers %v wins an election", sids)
	return 0
}
