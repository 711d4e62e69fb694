package need

import (
	"fmt"
	"os"
	"testing"
)

// A Tier is a set of tests. Each tier includes the ones before it.
type Tier int

// These are the tiers of make test, make test-integration and make test-all.
const (
	TierBasic Tier = iota
	TierIntegration
	TierAll
)

// LeftOut is what a test prints when it is skipped because it belongs to the integration tier.
const LeftOut = "in the integration tier: run make test-integration, or set ZKCTL_TEST_TIER=integration"

// Current returns the tier that ZKCTL_TEST_TIER names.
// It panics on an unknown name, because a run must not pass without the tests that were asked for.
func Current() Tier {
	switch name := os.Getenv("ZKCTL_TEST_TIER"); {
	case name == "all":
		return TierAll
	case name == "integration":
		return TierIntegration
	case name == "":
		return TierBasic
	default:
		panic(fmt.Sprintf("ZKCTL_TEST_TIER=%s is unknown: set it to integration or all, or unset it", name))
	}
}

// Integration skips the test in the basic tier. Call it in a test that is too slow for make test.
func Integration(t testing.TB) {
	t.Helper()
	if Current() == TierBasic {
		t.Skip(LeftOut)
	}
}

// Root puts the test into the integration tier, and fails it for any user but root.
func Root(t testing.TB) {
	t.Helper()
	Integration(t)
	if os.Geteuid() != 0 {
		t.Fatal("this test needs root: run it with sudo")
	}
}
