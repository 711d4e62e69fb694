package changelog

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// A log that the user may not read is not an empty one.
func TestUnreadableLog(t *testing.T) {
	dir, err := os.MkdirTemp("/tmp", "changelog") // another user may be unable to enter TMPDIR
	testutil.Must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	testutil.Must(t, errors.Join(os.Chmod(dir, 0o755), os.WriteFile(filepath.Join(dir, Name), []byte("{}\n"), 0)))
	cmd := exec.Command("/bin/sh", "-c", ReadScript, "sh", dir, "10", Name+".1", Name)
	if cmd.Dir = "/"; os.Getuid() == 0 { // file modes do not restrict root
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	}
	if out, err := cmd.CombinedOutput(); err == nil || string(out) != "changes.log: permission denied\n" {
		t.Errorf("got %q, %v", out, err)
	}
}
