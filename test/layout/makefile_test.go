package layout

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// go test passes if a name after -run or -skip matches nothing, so a target would not notice that its test was renamed.
func TestMakefileNamesExistingTests(t *testing.T) {
	text := testutil.ReadFile(t, "../../Makefile")
	patterns, dirs := regexp.MustCompile(` -(?:run|skip)[ =]'?([^' \n]+)`), regexp.MustCompile(` \./([\w/-]+)`)
	seen := 0
	for line := range strings.Lines(strings.ReplaceAll(string(text), "$$", "$")) {
		for _, pattern := range patterns.FindAllStringSubmatch(line, -1) {
			var tests []string
			for _, dir := range dirs.FindAllStringSubmatch(line, -1) {
				tests = append(tests, testsBelow(t, dir[1])...)
			}
			for name := range strings.SplitSeq(pattern[1], "|") {
				name, _, _ = strings.Cut(name, "/")
				if seen++; name != "^$" && !slices.ContainsFunc(tests, regexp.MustCompile(name).MatchString) {
					t.Errorf("no test matches %s in the packages of this line of the Makefile:\n%s", name, line)
				}
			}
		}
	}
	if seen == 0 {
		t.Error("found no -run or -skip in the Makefile")
	}
}

// testsBelow returns the names of the tests in a directory of the module and below it.
func testsBelow(t *testing.T, dir string) (names []string) {
	t.Helper()
	declared := regexp.MustCompile(`\nfunc (Test\w+)\(`)
	err := filepath.WalkDir(filepath.Join("../..", dir), func(file string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(file, "_test.go") {
			return err
		}
		text, err := os.ReadFile(file)
		for _, m := range declared.FindAllSubmatch(text, -1) {
			names = append(names, string(m[1]))
		}
		return err
	})
	testutil.Must(t, err)
	return names
}
