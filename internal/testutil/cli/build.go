package cli

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// command is the package of the program under test.
const command = "github.com/zkctl/zkctl/cmd/zkctl"

// binary builds the program under test once per test process. If
// ZKCTL_TEST_BINARY is set, it is used instead, for example a build with -race
// or an older version.
var binary = sync.OnceValues(build)

// buildDir is the directory of the binary, "" before it is built.
var buildDir struct {
	sync.Mutex
	path string
}

func build() (string, error) {
	if path := os.Getenv("ZKCTL_TEST_BINARY"); path != "" {
		return path, nil
	}
	dir, err := os.MkdirTemp("", "zkctl-ensemble-")
	if err != nil {
		return "", err
	}
	buildDir.Lock()
	buildDir.path = dir
	buildDir.Unlock()
	path := filepath.Join(dir, "zkctl")
	return path, Build(path, "-ldflags", "-s -w") // as released; symbols make every upload longer
}

// Build builds the program with flags of go build.
func Build(path string, flags ...string) error {
	cmd := exec.Command("go", append(append([]string{"build", "-o", path}, flags...), command)...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go build %s: %w\n%s", command, err, out)
	}
	return nil
}

// RemoveBinary removes what [Binary] has built.
func RemoveBinary() {
	buildDir.Lock()
	defer buildDir.Unlock()
	if buildDir.path != "" {
		_ = os.RemoveAll(buildDir.path)
	}
}

// Binary returns the path of the program under test, which is built on first
// use.
func Binary(t testing.TB) string {
	t.Helper()
	path, err := binary()
	testutil.Must(t, err)
	return path
}
