package operators

import (
	"fmt"
	"os"
	"strings"
	"time"
)

// A story is what happened in a seed.
type story struct {
	steps  strings.Builder // one line for each command or fault
	output strings.Builder // the same, with the output of the commands
}

// tell adds a line to the story.
func (w *world) tell(format string, args ...any) {
	line := fmt.Sprintf("%2d  %s\n", w.step, fmt.Sprintf(format, args...))
	w.story.steps.WriteString(line)
	w.story.output.WriteString(time.Now().UTC().Format("15:04:05.000 ") + line)
}

// quote adds the output of a command to the story.
func (w *world) quote(text string) {
	for line := range strings.Lines(text) {
		fmt.Fprintf(&w.story.output, "    | %s\n", strings.TrimSuffix(line, "\n"))
	}
}

// complain reports a violation after which the seed can go on.
func (w *world) complain(format string, args ...any) {
	w.t.Helper()
	w.tell("FAILED: "+format, args...)
	w.t.Errorf("seed %d, step %d: %s", w.seed, w.step, fmt.Sprintf(format, args...))
}

// fail reports a violation and ends the seed.
func (w *world) fail(format string, args ...any) {
	w.t.Helper()
	w.complain(format, args...)
	w.t.FailNow()
}

// report prints the steps of a seed that has failed. All output and the logs of the servers go into a file.
func (w *world) report() {
	w.reach.ended(w.seed, w.t.Failed())
	if *chatty {
		w.t.Log("\n" + w.story.output.String())
	}
	if !w.t.Failed() {
		return
	}
	repeat := fmt.Sprintf("go test -v ./test/hosts/operators -operators.first %d -operators.seeds 1 -operators.steps %d", w.seed, *steps)
	if binary := os.Getenv("ZKCTL_TEST_BINARY"); binary != "" {
		repeat = "ZKCTL_TEST_BINARY=" + binary + " " + repeat
	}
	file, err := os.CreateTemp("", fmt.Sprintf("zkctl-operators-%d-*.log", w.seed))
	must(w.t, err)
	defer file.Close()
	_, err = file.WriteString(w.story.output.String() + w.serverLogs())
	must(w.t, err)
	w.t.Logf("the steps of seed %d:\n%s\nthe last output:\n%s\n\nall output, and the logs of the servers: %s\nto repeat it: %s",
		w.seed, &w.story.steps, lastLines(w.story.output.String(), 30), file.Name(), repeat)
}

// serverLogs returns the end of the logs on the hosts that are on.
func (w *world) serverLogs() string {
	var b strings.Builder
	for _, h := range w.hosts {
		for _, c := range w.clusters {
			if log := h.read(c.logDir() + "/zookeeper.log"); log != "" && w.isFor(c, h) {
				fmt.Fprintf(&b, "\n==== %s on %s\n%s\n%s\n", c.label, h.Name, h.read(c.confDir()+"/zoo.cfg"), lastLines(log, 150))
			}
		}
	}
	return b.String()
}

func lastLines(text string, n int) string {
	lines := strings.Split(strings.TrimRight(text, "\n"), "\n")
	return strings.Join(lines[max(len(lines)-n, 0):], "\n")
}

// names returns the names of hosts for a sentence.
func names(hosts []*host) string {
	var all []string
	for _, h := range hosts {
		all = append(all, h.Name)
	}
	return strings.Join(all, ", ")
}
