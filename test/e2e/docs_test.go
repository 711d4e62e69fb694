package e2e

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// codeBelow returns the first indented block of code below a heading of a page.
func codeBelow(t *testing.T, page, heading string) []string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../..", page))
	must(t, err)
	_, section, found := strings.Cut(string(text), "\n"+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	_, section, indented := strings.Cut("\n"+section, "\n\n    ")
	if !found || !indented {
		t.Fatalf("%s: no code below %q", page, heading)
	}
	var code []string
	for line := range strings.Lines("    " + section) {
		line = strings.TrimRight(line, "\n")
		if line != "" && !strings.HasPrefix(line, "    ") {
			break
		}
		code = append(code, strings.TrimPrefix(line, "    "))
	}
	return code
}

// documented runs the commands with which the README and the guide install,
// change, look at and remove an ensemble, and compares the plan in the guide.
func documented(t *testing.T, w *world) {
	w.bare(t)
	must(t, os.Mkdir(filepath.Join(w.dir, "bin"), 0o755))
	must(t, os.Symlink(w.bin, filepath.Join(w.dir, "bin/zkctl")))
	inv := filepath.Join(w.dir, "hosts.yaml")
	changes := []string{"inventory/local.yaml", "hosts.yaml", "zkctl install", "zkctl install --yes", "zkctl uninstall", "zkctl uninstall --yes"}
	for i, h := range w.hosts() {
		changes = append(changes, "10.0.0."+strconv.Itoa(i+1), h.Addr.String())
	}
	asHere := strings.NewReplacer(changes...)
	play := func(line string) string {
		t.Helper()
		line = asHere.Replace(line)
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		cmd := w.tb.Controller().Command(ctx, "sh", "-c", line)
		cmd.Dir, cmd.Env = w.dir, []string{"HOME=" + w.home, "PATH=" + w.dir + "/bin:" + os.Getenv("PATH")}
		if r := w.run(t, cmd, line); r.code == 0 {
			return r.stdout
		}
		t.Fatalf("%s failed", line)
		return ""
	}

	for _, line := range codeBelow(t, "README.md", "## Install an ensemble") {
		play(line)
	}
	w.healthy(t, inv)

	text, err := os.ReadFile(inv)
	must(t, err)
	must(t, os.WriteFile(inv, []byte(strings.Replace(string(text), "\nconfig:\n", "\nconfig:\n  maxClientCnxns: 100\n", 1)), 0o600))
	lines := codeBelow(t, "docs/change.md", "## Change a setting")
	command, isCommand := strings.CutPrefix(lines[0], "$ ")
	_, plan, hasPlan := strings.Cut(strings.Join(lines, "\n"), " checks passed\n")
	if !isCommand || !hasPlan {
		t.Fatalf("this is no command with a plan:\n%s", strings.Join(lines, "\n"))
	}
	trailing := regexp.MustCompile(`(?m) +$`) // an empty line in a diff
	says(t, trailing.ReplaceAllString(play(command), ""), strings.TrimSpace(plan))

	for _, line := range codeBelow(t, "README.md", "## The demo") {
		play(line)
	}
	if pids := strings.TrimSpace(w.pids(t)); pids != "" {
		t.Errorf("after the last command, servers run: %s", pids)
	}
	w.bare(t)
}
