package ensemble

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/zkctl/zkctl/test/need"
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
	cmd := exec.Command("go", "build", "-ldflags", "-s -w", "-o", path, command) // as released; symbols make every upload longer
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build %s: %w\n%s", command, err, out)
	}
	return path, nil
}

// Main runs a package's tests and removes the binary that was built for them. A
// package that starts ensembles has
//
//	func TestMain(m *testing.M) { os.Exit(ensemble.Main(m)) }
func Main(m *testing.M) int {
	code := m.Run()
	buildDir.Lock()
	defer buildDir.Unlock()
	if buildDir.path != "" {
		_ = os.RemoveAll(buildDir.path)
	}
	return code
}

// IntegrationMain is [Main] for a package whose tests all belong to the
// integration tier.
func IntegrationMain(m *testing.M) int {
	if need.Current() == need.TierBasic {
		fmt.Fprintln(os.Stderr, "this package is", need.LeftOut)
		return 0
	}
	return Main(m)
}

// Binary returns the path of the program under test, which is built on first
// use.
func Binary(t testing.TB) string {
	t.Helper()
	path, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	return path
}
