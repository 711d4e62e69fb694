package testutil

import "testing"

// Must ends the test if err is not nil. Otherwise it costs nothing, so benchmarks can call it in their loops.
func Must(t testing.TB, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}
