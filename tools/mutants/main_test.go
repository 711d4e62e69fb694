package main

import "testing"

func TestOnlyFailuresCatchMutants(t *testing.T) {
	const timeout = "panic: test timed out after 30m0s\n"
	for _, c := range []struct{ out, want string }{
		{"--- FAIL: TestA (1s)\n    --- FAIL: TestA/b (1s)\n", "TestA/b"},
		{"panic: malformed message\n", "panic: malformed message"},
		{"--- FAIL: TestA (1s)\n" + timeout, "TestA"},
		{timeout, ""},
		{"a line of a log\n" + timeout, ""},
		{"", ""},
	} {
		if by, err := caughtBy([]byte(c.out)); by != c.want || (err != nil) != (c.want == "") {
			t.Errorf("caughtBy(%q) = %q, %v; want %q", c.out, by, err, c.want)
		}
	}
}
