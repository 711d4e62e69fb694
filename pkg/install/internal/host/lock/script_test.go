package lock

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// A connection that breaks before the content of a lock has arrived leaves no lock: the next run would have to wait until
// it expires.
func TestLockWithoutContent(t *testing.T) {
	dir := t.TempDir()
	for _, script := range []string{TakeScript, TakeSharedScript} {
		out, err := exec.Command("/bin/sh", "-c", script, "sh", dir, "lock").CombinedOutput()
		if err == nil || !strings.Contains(string(out), "the connection broke") {
			t.Errorf("%v: %s", err, out)
		}
		if _, err := os.Stat(filepath.Join(dir, "lock")); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("the lock stays: %v", err)
		}
	}
}
