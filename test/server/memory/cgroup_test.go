package memory

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/zkctl/zkctl/internal/cgroup"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/need"
)

// A group is the directory of a cgroup below that of the test.
type group string

func newGroup(t *testing.T, limit int64) group {
	t.Helper()
	need.Root(t)
	dirs := cgroup.Dirs(func(name string) string { text, _ := os.ReadFile(name); return string(text) }, "memory")
	for _, file := range []string{"memory.limit_in_bytes", "memory.max"} { // version 1, and version 2
		own := slices.IndexFunc(dirs, func(dir string) bool { _, err := os.Stat(filepath.Join(dir, file)); return err == nil })
		if own < 0 {
			continue
		}
		dir, err := os.MkdirTemp(dirs[own], "zkctl-test-")
		if err != nil {
			continue
		}
		t.Cleanup(func() { testutil.Must(t, os.Remove(dir)) })
		if os.WriteFile(filepath.Join(dir, file), fmt.Append(nil, limit), 0o600) == nil {
			return group(dir)
		}
	}
	t.Skip("this process cannot make a cgroup with a memory limit")
	return ""
}

// launcher starts servers in the group.
func (g group) launcher(t *testing.T) ensemble.Launcher {
	t.Helper()
	zkctl := ensemble.Zkctl(t)
	return func(config string) *exec.Cmd {
		plain := zkctl(config)
		cmd := exec.Command("sh", append([]string{"-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, string(g)}, plain.Args...)...) //nolint:noctx // the ensemble ends it
		cmd.Env = plain.Env
		return cmd
	}
}
