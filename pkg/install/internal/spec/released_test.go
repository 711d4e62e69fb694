package spec

import (
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
)

// TestReleasedUntried finds the mark of a release. Its content means nothing.
func TestReleasedUntried(t *testing.T) {
	var v inventory.Server
	v.Paths.ConfDir = "../../../../test/released/testdata/files/*/migrated*"
	testutil.Glob(t, UntriedFile(v), 1)
}
