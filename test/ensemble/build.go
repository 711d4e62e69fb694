package ensemble

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/test/need"
)

// Main runs a package's tests and removes the binary that was built for them. A
// package that starts ensembles has
//
//	func TestMain(m *testing.M) { os.Exit(ensemble.Main(m)) }
func Main(m *testing.M) int {
	defer cli.RemoveBinary()
	defer func() { _ = os.RemoveAll(keptDirs()) }() // it is temporary
	return m.Run()
}

func keptDirs() string { return filepath.Join(os.TempDir(), fmt.Sprint("zkctl-kept-", os.Getpid())) }

// KeptDir returns a new folder that outlasts the test. [Main] removes it.
func KeptDir(t testing.TB) string {
	t.Helper()
	testutil.Must(t, os.MkdirAll(keptDirs(), 0o755))
	dir, err := os.MkdirTemp(keptDirs(), "")
	testutil.Must(t, err)
	return dir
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
	return cli.Binary(t)
}
