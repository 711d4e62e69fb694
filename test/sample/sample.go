// Package sample chooses between the sample of a long test, which make test and CI run, and all its cases, which
// make test-all runs. The sample is the same in every run. The test of a fixed bug always belongs to it.
package sample

import (
	"testing"

	"github.com/zkctl/zkctl/test/need"
)

// All reports whether tests run all their cases.
func All() bool { return need.Current() == need.TierAll }

// Or returns all if tests run all their cases, and some otherwise.
func Or[T comparable](some, all T) T {
	if All() {
		return all
	}
	return some
}

// Omit skips a case that is not in the sample.
func Omit(t testing.TB) {
	t.Helper()
	if !All() {
		t.Skip("not in the sample: run make test-all, or set ZKCTL_TEST_TIER=all")
	}
}
