package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

const root = "../.."

// TestMutantsApply: the code that a mutant changes is there, once, and the tests
// that should notice it exist. A -run pattern that matches nothing passes.
func TestMutantsApply(t *testing.T) {
	names := map[string]bool{}
	for _, m := range mutants() {
		src, err := os.ReadFile(filepath.Join(root, m.file))
		if err != nil {
			t.Error(err)
		}
		if n := strings.Count(string(src), m.old); n != 1 {
			t.Errorf("%s: %s has %q %d times, want once: the code has changed, change the mutant", m.name, m.file, m.old, n)
		}
		if names[m.name] {
			t.Errorf("two mutants are called %q", m.name)
		}
		names[m.name] = true
		run, err := regexp.Compile(strings.Split(m.test, "/")[0])
		if err != nil {
			t.Errorf("%s: %v", m.name, err)
		} else if !slices.ContainsFunc(testsOf(t, m.pkg), run.MatchString) {
			t.Errorf("%s: %s has no test that matches %s", m.name, m.pkg, m.test)
		}
	}
}

var testFunc = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz)\w+)\(`)

// testsOf returns the names of a package's tests.
func testsOf(t *testing.T, pkg string) (names []string) {
	t.Helper()
	files := testutil.Glob(t, filepath.Join(root, pkg, "*_test.go"), 0)
	for _, file := range files {
		src := testutil.ReadFile(t, file)
		for _, f := range testFunc.FindAllStringSubmatch(string(src), -1) {
			names = append(names, f[1])
		}
	}
	return names
}
