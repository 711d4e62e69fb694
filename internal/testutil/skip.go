// Package testutil has the helpers that tests of all packages share. Only tests and their helpers import it.
package testutil

import "testing"

// Repeating declares that a test repeats one operation many times, on a single goroutine or with other processes. It skips
// the test with -short, as in make check and make race. The tiers run it.
func Repeating(t testing.TB) {
	t.Helper()
	Long(t, "repeats one operation many times")
}

// Long skips a test with -short, and says why.
func Long(t testing.TB, why string) {
	t.Helper()
	if testing.Short() {
		t.Skip(why + ": run it without -short")
	}
}

// NoRace declares that a test is not worth its time under the race detector: it computes on a single goroutine, waits for
// other programs, or has the same goroutines as a shorter test. It skips the test with -race -short, as in make race.
func NoRace(t testing.TB) {
	t.Helper()
	if race && testing.Short() {
		t.Skip("too slow for the race detector: run it without -short")
	}
}
