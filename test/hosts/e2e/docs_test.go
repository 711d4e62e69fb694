package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/testbed"
)

// An example is a command of the manual, and the lines of output that the manual shows.
type example struct {
	command string
	output  []string
}

// examples returns the commands of zkctl in the indented blocks of a page, by heading.
func examples(t *testing.T, page string) map[string][]example {
	t.Helper()
	text := testutil.ReadFile(t, filepath.Join("../../..", page))
	all, heading := make(map[string][]example), ""
	for line := range strings.SplitSeq(string(text), "\n") {
		code, indented := strings.CutPrefix(line, "    ")
		switch found := all[heading]; {
		case strings.HasPrefix(line, "#"):
			heading = strings.TrimLeft(line, "# ")
		case !indented:
		case strings.HasPrefix(code, "$ "), strings.HasPrefix(code, "bin/zkctl "):
			code, _, _ = strings.Cut(code, "  # ") // a comment would hide the --dry-run that the fixture appends
			all[heading] = append(found, example{command: strings.TrimSpace(strings.TrimPrefix(code, "$ "))})
		case len(found) > 0:
			found[len(found)-1].output = append(found[len(found)-1].output, code)
		}
	}
	return all
}

// varying matches what differs between runs: numbers, and which server leads.
var varying = regexp.MustCompile(`0x[0-9a-f]+|\d+|leader\*|follower`)

// wantOutput checks that the lines of an example were printed in their order. Three dots stand for what is left out.
func wantOutput(t *testing.T, e example, printed string) {
	t.Helper()
	steady := func(s string) string { return varying.ReplaceAllString(strings.Join(strings.Fields(s), " "), "N") }
	rest := steady(printed)
	for _, line := range e.output {
		var found bool
		if _, rest, found = strings.Cut(rest, steady(strings.TrimSuffix(line, "..."))); !found {
			t.Fatalf("%s did not print %q:\n%s", e.command, line, printed)
		}
	}
}

// take removes a section from a page, and returns its commands.
func take(t *testing.T, page map[string][]example, heading string) []example {
	t.Helper()
	if len(page[heading]) == 0 {
		t.Fatalf("no commands below %q", heading)
	}
	defer delete(page, heading)
	return page[heading]
}

// typeSection types commands with the addresses of the hosts, and returns the output of the last one. The hosts also stand in for
// the demo, whose fixed ports may be in use.
func (w *world) typeSection(t *testing.T, section []example) (printed string) {
	t.Helper()
	changes := []string{"inventory/local.yaml", "hosts.yaml", "zkctl install", "zkctl install --yes", "zkctl uninstall", "zkctl uninstall --yes"}
	for i, h := range w.Servers {
		changes = append(changes, "10.0.0."+strconv.Itoa(i+1), h.Addr.String())
	}
	for _, e := range section {
		line := strings.NewReplacer(changes...).Replace(e.command)
		printed = w.Expect(t, 0, strings.TrimPrefix(line, "bin/")).Stdout
		wantOutput(t, e, printed)
	}
	return printed
}

// TestDocumentation runs every command of zkctl in the README and on the install page, and the first ones of other pages.
func TestDocumentation(t *testing.T) {
	t.Parallel()
	readme, install := examples(t, "README.md"), examples(t, "docs/install.md")
	ensemble, demo := take(t, readme, "Install an ensemble"), take(t, readme, "The demo")
	hosts, uninstall := take(t, install, "Three empty hosts"), take(t, install, "Uninstall")
	healthy := func(section []example) func(*testing.T, *world) {
		return func(t *testing.T, w *world) { says(t, w.typeSection(t, section), "HEALTHY") }
	}
	play(t, testbed.Plain,
		scene{"install page", func(t *testing.T, w *world) {
			w.typeSection(t, hosts)
			w.typeSection(t, take(t, examples(t, "docs/connect.md"), "Connect applications"))
			documentedPlan(t, w)
			w.typeSection(t, uninstall)
		}, 3},
		scene{"README", func(t *testing.T, w *world) {
			w.typeSection(t, slices.Concat(ensemble, demo))
			if pids := strings.TrimSpace(w.pids(t)); pids != "" {
				t.Errorf("after the last command, servers run: %s", pids)
			}
		}, 3},
		scene{"secure in the README", healthy(take(t, readme, "Secure it")), 3},
		scene{"secure on the install page", healthy(take(t, install, "Start with TLS and logins")), 3},
	)
	if len(readme)+len(install) > 0 {
		t.Errorf("these commands are not run: %v %v", readme, install)
	}
}

// documentedPlan compares the plan for a changed setting, with its numbers.
func documentedPlan(t *testing.T, w *world) {
	t.Helper()
	inv := filepath.Join(w.Dir, "hosts.yaml")
	text := testutil.ReadFile(t, inv)
	must(t, os.WriteFile(inv, []byte(strings.Replace(string(text), "\nconfig:\n", "\nconfig:\n  maxClientCnxns: 100\n", 1)), 0o600))
	shown := take(t, examples(t, "docs/change.md"), "Change a setting")
	printed := w.typeSection(t, shown)
	_, plan, found := strings.Cut(strings.Join(shown[0].output, "\n"), " checks passed\n")
	if !found {
		t.Fatalf("this is no plan: %q", shown[0].output)
	}
	says(t, regexp.MustCompile(`(?m)^ *\n`).ReplaceAllString(printed, ""), plan)
}
