package interop

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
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
	name string
	args []string
	// env is added to the test's own environment.
	env []string
	// system has system properties for the servers, each as name=value.
	system []string
	// config has further keys of zoo.cfg for everywhere.
	config map[string]string
}

// run is like try, but fails the test if the program fails.
func (p program) run(t *testing.T, servers string, cue func()) string {
	t.Helper()
	transcript, err := p.try(t, servers, cue)
	testutil.Must(t, err)
	return transcript
}

// try runs the program with these servers. It returns the output without cues,
// and an error if the program failed.
func (p program) try(t *testing.T, servers string, cue func()) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, p.args[0], append(p.args[1:], servers)...)
	cmd.Env = append(os.Environ(), p.env...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	in, out := testutil.StartPiped(t, cmd)
	cued := false
	transcript := follow(out, in, func() {
		cued = true
		cue()
	})
	if err := cmd.Wait(); err != nil {
		return transcript, fmt.Errorf("%s: %w\n%s\nstderr:\n%s", p.name, err, transcript, tail(stderr.String(), 60))
	}
	if !cued {
		return transcript, fmt.Errorf("%s ended without asking for servers to be killed\nstderr:\n%s", p.name, stderr.String())
	}
	return transcript, nil
}

// follow reads the output of a program and executes its cues.
func follow(out io.Reader, in io.Writer, cue func()) string {
	var transcript strings.Builder
	lines := bufio.NewScanner(out)
	for lines.Scan() {
		if lines.Text() == "CUE failover" {
			cue()
			_, _ = io.WriteString(in, "done\n") // if the program has ended, Wait reports it
			continue
		}
		transcript.WriteString(lines.Text() + "\n")
	}
	return transcript.String()
}

func tail(s string, n int) string {
	lines := strings.Split(strings.TrimSpace(s), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}

// options returns the server options for client programs. Sessions last longer
// than the faults that the tests cause.
func options(servers int) ensemble.Options {
	return ensemble.Options{Servers: servers, Config: ensemble.Steady(map[string]string{"maxSessionTimeout": "40000"})}
}

// roll returns a function that kills and restarts each server in turn. So every
// client has to move to another server, and there is a new leader at least
// once.
func roll(e *ensemble.Ensemble) func() {
	return func() {
		for sid := 1; sid <= e.Len(); sid++ {
			e.Kill(sid)
			if e.Len() > 1 {
				e.WaitLeader()
			}
			e.Restart(sid)
			e.WaitAll()
		}
	}
}

// compare runs the program with one zkctl server, with three of them, and with
// Apache's server, and compares the transcripts.
func (p program) compare(t *testing.T) {
	t.Helper()
	ours := make(map[string]string)
	for name, servers := range map[string]int{"standalone": 1, "ensemble": 3} {
		t.Run(name, func(t *testing.T) {
			o := options(servers)
			o.Launch = p.launch(ensemble.Zkctl(t))
			e := ensemble.Start(t, o)
			ours[name] = p.run(t, e.ConnectString(), roll(e))
		})
	}
	if t.Failed() {
		return
	}
	if diff := difference(ours["standalone"], ours["ensemble"]); diff != "" {
		t.Errorf("three servers of ours differ from one:\n%s", diff)
	}
	t.Run("apache", func(t *testing.T) { p.compareApache(t, ours["standalone"]) })
}

// launch passes the program's system properties to the servers: to Apache's on
// the command line, and to zkctl in the environment variables that zkServer.sh
// reads.
func (p program) launch(server ensemble.Launcher) func(sid int) ensemble.Launcher {
	return func(int) ensemble.Launcher {
		return func(config string) *exec.Cmd {
			cmd := server(config)
			flags := make([]string, 0, len(p.system))
			for _, property := range p.system {
				flags = append(flags, "-D"+property)
			}
			if cmd.Args[0] == "java" {
				cmd.Args = slices.Insert(cmd.Args, 1, flags...)
			} else if len(flags) > 0 {
				cmd.Env = append(cmd.Environ(), "SERVER_JVMFLAGS="+strings.Join(flags, " "))
			}
			return cmd
		}
	}
}

// apacheTries is the number of attempts with Apache's server. After a restart,
// it may never answer a client that connects before its database is loaded
// ("zkDb is null" in its log), and this client's session is lost. This is not
// related to zkctl. So in the last attempt, the server is not killed, which
// does not change the program's output. A real difference appears in every
// attempt.
const apacheTries = 3

func (p program) compareApache(t *testing.T, ours string) {
	t.Helper()
	java := ensemble.Java(t)
	for try := 1; ; try++ {
		o := options(1)
		o.Launch = p.launch(java)
		e := ensemble.Start(t, o)
		cue := roll(e)
		if try == apacheTries {
			cue = func() {}
		}
		theirs, err := p.try(t, e.ConnectString(), cue)
		diff := difference(theirs, ours)
		switch {
		case err == nil && diff == "":
			t.Logf("the same transcript with Apache's server:\n%s", theirs)
			return
		case try == apacheTries:
			t.Fatalf("%d times another transcript with Apache's server: %v\n%s", try, err, diff)
		}
		t.Logf("another transcript with Apache's server, which is asked again: %v\n%s", err, diff)
	}
}

// difference returns the lines from the first difference on.
func difference(want, got string) string {
	w, g := strings.Split(want, "\n"), strings.Split(got, "\n")
	var b strings.Builder
	for i := range max(len(w), len(g)) {
		var wl, gl string
		if i < len(w) {
			wl = w[i]
		}
		if i < len(g) {
			gl = g[i]
		}
		if wl != gl {
			b.WriteString("- " + wl + "\n+ " + gl + "\n")
		}
	}
	return b.String()
}

// crashLeader kills the leader, and starts it again when another server leads.
func crashLeader(e *ensemble.Ensemble, leader int) {
	e.Kill(leader)
	e.WaitLeader(leader)
	e.Restart(leader)
	e.WaitAll()
}
