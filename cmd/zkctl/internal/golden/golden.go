// Package golden compares the output in tests with files.
package golden

import (
	"flag"
	"path/filepath"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// Update is the flag -update of the tests.
var Update = flag.Bool("update", false, "rewrite testdata/golden and the scripts' expectations")

// Check compares output with testdata/golden/name.
func Check(t *testing.T, name string, got []byte) {
	t.Helper()
	testutil.Golden(t, *Update, filepath.Join("testdata", "golden", name), string(got))
}
