package interop

import (
	"slices"
	"testing"
)

// needMatrix skips a case that is not in the sample.
func needMatrix(t *testing.T) {
	t.Helper()
	if !*matrix {
		t.Skip("not in the sample: run make test-all, or add -interop.matrix")
	}
}

// needMatrixFor is needMatrix for the cases with these full names.
func needMatrixFor(t *testing.T, names ...string) {
	t.Helper()
	if slices.Contains(names, t.Name()) {
		needMatrix(t)
	}
}
