package operators

import (
	"fmt"
	"os"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
)

// tell adds a line to the story.
func (w *world) tell(format string, args ...any) {
	line := fmt.Sprintf("%2d  %s\n", w.step, fmt.Sprintf(format, args...))
	w.story.WriteString(line)
	w.log.Printf("%s", strings.TrimSuffix(line, "\n"))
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

// report prints the steps of a seed that has failed. The fixture then prints the transcript.
func (w *world) report() {
	if w.reach.ended(w.seed, w.t.Failed()); !w.t.Failed() {
		return
	}
	repeat := fmt.Sprintf("go test -v ./test/hosts/operators -operators.first %d -operators.seeds 1 -operators.steps %d", w.seed, *steps)
	if binary := os.Getenv("ZKCTL_TEST_BINARY"); binary != "" {
		repeat = "ZKCTL_TEST_BINARY=" + binary + " " + repeat
	}
	w.t.Logf("the steps of seed %d:\n%s\nto repeat it: %s", w.seed, &w.story, repeat)
	for _, h := range w.hosts {
		for _, c := range w.clusters {
			if log := h.read(c.logDir() + "/zookeeper.log"); log != "" && w.isFor(c, h) {
				w.log.Printf("==== %s on %s\n%s\n%s", c.label, h.Name, h.read(c.confDir()+"/zoo.cfg"), lastLines(log, 150))
			}
		}
	}
}

func lastLines(text string, n int) string {
	lines := strings.Split(strings.TrimRight(text, "\n"), "\n")
	return strings.Join(lines[max(len(lines)-n, 0):], "\n")
}

// names returns the names of hosts for a sentence.
func names(hosts []*host) string {
	return strings.Join(lists.Map(hosts, func(h *host) string { return h.Name }), ", ")
}
