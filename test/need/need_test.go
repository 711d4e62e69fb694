package need

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// recorder is a test that notes how it was ended.
type recorder struct {
	testing.TB
	ended string
}

func (r *recorder) Fatalf(format string, args ...any) {
	r.ended = "fail " + fmt.Sprintf(format, args...)
}
func (r *recorder) Skipf(format string, args ...any) {
	r.ended = "skip " + fmt.Sprintf(format, args...)
}

func TestMissingFailsOnlyInCI(t *testing.T) {
	for ci, want := range map[string]string{"": "skip", "false": "skip", "true": "fail"} {
		t.Setenv("CI", ci)
		for name, look := range map[string]func(testing.TB, string, string) string{"Program": Program, "File": File, "Python": Python} {
			r := &recorder{TB: t}
			look(r, "zkctl_absent", "its-package")
			if !strings.HasPrefix(r.ended, want) || !strings.Contains(r.ended, "zkctl_absent") || !strings.Contains(r.ended, "install its-package") {
				t.Errorf("CI=%s, %s: %q, want %s", ci, name, r.ended, want)
			}
		}
		r := &recorder{TB: t}
		if Program(r, "sh", "dash") == "" || File(r, "need.go", "zkctl") == "" || r.ended != "" {
			t.Errorf("CI=%s: %q, although nothing is missing", ci, r.ended)
		}
	}
}

// TestDepsFailsOnlyInCI runs test/deps.sh for a user other than root, on a machine without any package.
func TestDepsFailsOnlyInCI(t *testing.T) {
	bash, bin := Program(t, "bash", "bash"), t.TempDir()
	for name, script := range map[string]string{"id": "echo 1000", "dpkg-query": "exit 1", "grep": "exit 1", "apt-get": "exit 1"} {
		if err := os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for ci, want := range map[string]int{"": 0, "true": 1} {
		cmd := exec.Command(bash, "../deps.sh")
		cmd.Env = []string{"PATH=" + bin, "CI=" + ci}
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != want || !strings.Contains(string(out), "python3-kazoo") {
			t.Errorf("CI=%s: %v, want exit status %d\n%s", ci, err, want, out)
		}
	}
}
