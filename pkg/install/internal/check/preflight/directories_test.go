package preflight

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
)

// This runs the script that tests access on this machine, as the current user.
func TestAccessScript(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "a file")
	testutil.Must(t, os.WriteFile(file, nil, 0o600))
	good := []string{"r:" + file, "w:" + file, "w:" + dir + "/new", "x:" + dir}
	bad := []string{"r:" + dir + "/none", "r:" + dir, "w:" + dir, "w:" + dir + "/no folder/new", "x:" + dir + "/none"}
	if os.Getuid() != 0 { // file modes do not restrict root
		closed := filepath.Join(dir, "closed")
		testutil.Must(t, os.Mkdir(closed, 0o400))
		bad = append(bad, "w:"+closed+"/new", "x:"+closed)
	}
	out, err := exec.Command("/bin/sh", append([]string{"-c", AccessScript, "sh"}, slices.Concat(good, bad)...)...).CombinedOutput()
	if got := spec.SplitLines(string(out)); err != nil || !slices.Equal(got, append(bad, "tried")) {
		t.Errorf("%v: not to be used are %q, want %q", err, got, bad)
	}
}
