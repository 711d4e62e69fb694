package transport

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
)

// withFiles returns the beginning of a command line. The command that follows sees other contents in some files of this
// machine, which no other process sees. The files must exist.
func withFiles(t *testing.T, files map[string]string) []string {
	t.Helper()
	need.Root(t)
	by := []string{need.Program(t, "unshare", "util-linux"), "--mount", "--propagation", "private", "/bin/sh", "-c",
		`while [ "$1" != -- ]; do mount --bind "$1" "$2" || exit; shift 2; done; shift; exec "$@"`, "sh"}
	dir := t.TempDir()
	for p, content := range files {
		file := testutil.WriteFile(t, filepath.Join(dir, strconv.Itoa(len(by))), content, 0o644)
		if _, err := os.Stat(p); err != nil {
			t.Fatalf("%s is not there to be replaced", p)
		}
		by = append(by, file, p)
	}
	by = append(by, "--")
	if out, err := exec.Command(by[0], append(by[1:], "true")...).CombinedOutput(); err != nil {
		t.Fatalf("no mount namespace can be made here: %v: %s", err, out)
	}
	return by
}
