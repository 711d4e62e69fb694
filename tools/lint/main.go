// Command lint reads the JSON report of golangci-lint, and prints the findings in code that is new since a
// commit. It exits with 1 if there is one.
//
//	lint COMMIT REPORT
//
// A line is old if a Go file of that commit has the same text, apart from spaces, letter case and the names of
// our packages. So code that moves to another file or package is not new, as it would be for git diff.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"regexp"
	"strings"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: lint COMMIT REPORT")
		os.Exit(2)
	}
	if err := run(os.Args[1], os.Args[2], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "lint:", err)
		os.Exit(1)
	}
}

// A finding is an issue in the report.
type finding struct {
	FromLinter, Text string
	SourceLines      []string
	Pos              struct {
		Filename string
		Line     int
	}
}

func run(commit, file string, w io.Writer) error {
	var report struct{ Issues []finding }
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &report)
	}
	if err != nil {
		return fmt.Errorf("read the report: %w", err)
	}
	source, err := git("grep", "-h", "-e", ".", commit, "--", "*.go")
	if err != nil {
		return err
	}
	files, err := git("ls-files", "--cached", "--others", "--exclude-standard", "--with-tree", commit, "--", "*.go")
	if err != nil {
		return err
	}
	found := newOldCode(source, strings.Fields(files)).outside(report.Issues)
	for _, f := range found {
		if _, err := fmt.Fprintf(w, "%s:%d: %s (%s)\n", f.Pos.Filename, f.Pos.Line, f.Text, f.FromLinter); err != nil {
			return err
		}
	}
	if len(found) > 0 {
		return fmt.Errorf("findings in code that is new since %s: %d", commit, len(found))
	}
	return nil
}

func git(args ...string) (string, error) {
	cmd := exec.Command("git", args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w", strings.Join(args, " "), err)
	}
	return string(out), nil
}

// oldCode has the lines of a commit.
type oldCode struct {
	lines    map[string]bool
	packages map[string]bool // each name ends in a dot
}

var qualifier = regexp.MustCompile(`\w+\.`)

// newOldCode takes the source of the commit, and the paths of the Go files of then and now.
func newOldCode(source string, files []string) oldCode {
	c := oldCode{map[string]bool{}, map[string]bool{}}
	for _, file := range files {
		c.packages[strings.ReplaceAll(path.Base(path.Dir(file)), "-", "")+"."] = true
	}
	for line := range strings.Lines(source) {
		c.lines[c.key(line)] = true
	}
	return c
}

// key returns what stays of a line when it moves.
func (c oldCode) key(line string) string {
	line = qualifier.ReplaceAllStringFunc(strings.ToLower(line), func(name string) string {
		if c.packages[name] {
			return ""
		}
		return name
	})
	return strings.Join(strings.Fields(line), "")
}

// outside returns the findings that are not about an old line. Errors of the compiler are never old.
func (c oldCode) outside(all []finding) (found []finding) {
	for _, f := range all {
		if f.FromLinter == "typecheck" || len(f.SourceLines) == 0 || !c.lines[c.key(f.SourceLines[0])] {
			found = append(found, f)
		}
	}
	return found
}
