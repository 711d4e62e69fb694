package secrets

import (
	"flag"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/sample"
)

var allFormats = flag.Bool("secrets.all", sample.All(), "run the commands that make a plan in every format, too")

// A row is a command line. It runs once for each output format of its command.
type row struct {
	line   string
	status []int  // the exit statuses that it may have besides 0
	until  string // it runs until it has printed this
	once   bool   // it cannot be repeated, so it runs only with the default format
	before string // a command line that prepares each run
	beside string // a command line that is repeated during each run
	costly bool   // it runs in only one format, unless -secrets.all is given
}

// rows makes rows of command lines that succeed, and can be repeated.
func rows(lines ...string) []row {
	out := make([]row, len(lines))
	for i, line := range lines {
		out[i].line = line
	}
	return out
}

// plans is like rows, for commands that read all hosts and print a plan in the same way.
func plans(lines ...string) []row {
	out := rows(lines...)
	for i := range out {
		out[i].costly = true
	}
	return out
}

// notRun returns the commands without a row, and why.
func notRun() map[string]string {
	return map[string]string{
		"adopt":   "it needs Apache ZooKeeper; the tests of package adopt search its output",
		"migrate": "it needs Apache ZooKeeper; it prints the masked settings of package compare, and diffs as install does",
	}
}

// commands returns all commands, and whether each has output formats. A test of cmd/zkctl keeps the page complete.
func commands(t *testing.T) map[string]bool {
	t.Helper()
	page := testutil.ReadFile(t, "../../../docs/reference/commands.md")
	all := make(map[string]bool)
	for _, section := range regexp.MustCompile(`(?m)^#+ zkctl `).Split(string(page), -1)[1:] {
		name, text, _ := strings.Cut(section, "\n")
		if !strings.Contains(text, "zkctl "+name+" COMMAND\n") { // a group only prints its help
			all[name] = strings.Contains(text, "--output FORMAT")
		}
	}
	return all
}

// commandOf returns the command of a line, or "".
func commandOf(all map[string]bool, line string) string {
	words := strings.Fields(line)
	for n := min(3, len(words)); n > 0; n-- {
		name := strings.Join(words[:n], " ")
		if _, ok := all[name]; ok {
			return name
		}
	}
	return ""
}

func TestEveryCommandHasARow(t *testing.T) {
	all, has := commands(t), make(map[string]bool)
	for _, r := range slices.Concat(ensembleRows(), serverRows()) {
		name := commandOf(all, r.line)
		if has[name] = true; name == "" {
			t.Errorf("%q is no command", r.line)
		}
	}
	for name := range all {
		if _, excused := notRun()[name]; has[name] == excused {
			t.Errorf("zkctl %s needs either a row in ensembleRows or serverRows, or a reason in notRun", name)
		}
	}
}

// runRows runs each row in each format.
func (w *world) runRows(list []row) {
	w.t.Helper()
	all := commands(w.t)
	for i, r := range list {
		name, formats := commandOf(all, r.line), []string{""}
		if all[name] && !r.once {
			formats = append(formats, " -o json", " -o yaml")
		}
		if r.costly && !*allFormats {
			formats = formats[i%len(formats):][:1]
		}
		for _, format := range formats {
			if r.before != "" {
				w.zkctl(r.before)
			}
			line := name + format + strings.TrimPrefix(r.line, name)
			if out, status := w.runBeside(line, r); status != 0 && !slices.Contains(r.status, status) {
				w.t.Errorf("zkctl %s: exit status %d\n%s", line, status, out)
			}
		}
	}
}

// runBeside runs a command line, and meanwhile that of r.beside.
func (w *world) runBeside(line string, r row) (string, int) {
	w.t.Helper()
	var wg sync.WaitGroup
	var done atomic.Bool
	defer wg.Wait()
	defer done.Store(true)
	wg.Go(func() {
		for r.beside != "" && !done.Load() {
			w.run(strings.Fields(r.beside), "")
		}
	})
	return w.run(strings.Fields(line), r.until)
}
