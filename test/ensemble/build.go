package ensemble

import (
	"fmt"
	"os"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/test/need"
)

// Main runs a package's tests and removes the binary that was built for them. A
// package that starts ensembles has
//
//	func TestMain(m *testing.M) { os.Exit(ensemble.Main(m)) }
func Main(m *testing.M) int {
	defer cli.RemoveBinary()
	return m.Run()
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
