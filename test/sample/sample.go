// Package sample marks the cases of long suites. The integration tier runs those that are not omitted. The runner
// then tries some of the others, in an order that follows from the commit, and make qualify runs all whose turn it is.
package sample

import (
	"hash/fnv"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"

	"github.com/zkctl/zkctl/test/need"
)

const (
	// SeedVariable names the environment variable with the seed of the commit, a decimal number.
	SeedVariable = "ZKCTL_TEST_SEED"
	// FullVariable names the environment variable that ends all rotations.
	FullVariable = "ZKCTL_TEST_FULL"

	// CaseAttr is the attribute of a test that can run without its siblings. Its value is one of the kinds below.
	CaseAttr = "case"
)

// These are the kinds of cases.
const (
	KindAlways  = "always"  // runs in the integration tier
	KindSampled = "sampled" // runs in the samples of some commits
	KindLong    = "long"    // runs only with all cases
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

// Case marks a subtest that can run without its siblings, so that an interrupted run need not repeat it. Unless always
// is set, it is omitted as by [Omit].
func Case(t testing.TB, always bool) {
	t.Helper()
	if !always {
		Omit(t)
		return
	}
	t.Attr(CaseAttr, KindAlways)
}

// Omit leaves a case to the samples. It must take at most two minutes, and need only what the integration tier installs.
// Call it before the case sets anything up.
func Omit(t testing.TB) {
	t.Helper()
	omit(t, KindSampled)
}

// Long is [Omit] for a case that takes too long for a sample, or needs more than the integration tier installs.
func Long(t testing.TB) {
	t.Helper()
	omit(t, KindLong)
}

func omit(t testing.TB, kind string) {
	t.Helper()
	t.Attr(CaseAttr, kind)
	if !All() {
		t.Skip("not in the integration tier: set ZKCTL_TEST_TIER=all")
	}
}

// Seed returns the seed that the runner has derived from the commit, or 1 without the runner.
func Seed() uint64 {
	text := os.Getenv(SeedVariable)
	if text == "" {
		return 1
	}
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		panic(SeedVariable + "=" + text + " is not a decimal number")
	}
	return seed
}

// Full reports whether tests run whole products of their cases, and not only those whose turn it is.
func Full() bool { return os.Getenv(FullVariable) != "" }

// Turn returns which of n alternatives a name has with this [Seed]. With n seeds in a row, it has each once.
func Turn(name string, n int) int {
	hash := fnv.New64a()
	hash.Write([]byte(name))
	return int((hash.Sum64()>>32 + Seed()) % uint64(n))
}

// Rotate skips a case unless it has its turn, or the run is [Full]. Of the cases that pass 0, 1, 2 and so on as i, every
// nth has its turn.
func Rotate(t testing.TB, i, n int) {
	t.Helper()
	if !Full() && (uint64(i)+Seed())%uint64(n) != 0 {
		t.Skip("it has its turn with another seed: set " + FullVariable + "=1")
	}
}

// OneIn reports true for about one of n names. The choice changes with [Seed].
func OneIn(n uint64, name string) bool {
	hash := fnv.New64a()
	hash.Write([]byte(name))
	return rand.New(rand.NewPCG(Seed(), hash.Sum64())).Uint64N(n) == 0 // the hashes of similar names share many bits
}
