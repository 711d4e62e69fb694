package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

// repository returns a runner for the real table and the real source.
func repository(t *testing.T) *runner {
	t.Helper()
	t.Chdir("../..")
	src, err := readSource()
	testutil.Must(t, err)
	return &runner{table: suites(), src: src, options: options{seed: "1"}}
}

func TestEveryTestHasOneSuite(t *testing.T) {
	r := repository(t)
	inTiers, inAny := map[string][]string{}, map[string]bool{}
	for _, s := range r.table {
		if s.command != "" || s.fuzz {
			continue
		}
		for _, dir := range r.src.testDirs(s) {
			for _, test := range r.src[dir].tests {
				if name := dir + " " + test; s.selects(test) {
					if inAny[name] = inAny[name] || !s.concurrentOnly; !s.wholeOnly {
						inTiers[name] = append(inTiers[name], s.name)
					}
				}
			}
		}
	}
	for dir, p := range r.src {
		for _, test := range p.tests {
			if name := dir + " " + test; !inAny[name] {
				t.Errorf("%s is in no suite: add its package to tools/runner/suites.go", name)
			} else if len(inTiers[name]) > 1 {
				t.Errorf("%s would run twice, in %v", name, inTiers[name])
			}
		}
	}
}

func TestTableNamesWhatExists(t *testing.T) {
	r := repository(t)
	help := string(testutil.ReadFile(t, "Makefile"))
	r.table = append(r.table, quickTests())
	for i, s := range r.table {
		if slices.IndexFunc(r.table, func(other suite) bool { return other.name == s.name }) != i {
			t.Errorf("two suites are named %s", s.name)
		}
		for _, folder := range slices.Concat(s.ignores, s.packages) {
			folder = strings.TrimSuffix(strings.TrimPrefix(folder, "!"), "/...")
			if _, err := os.Stat(folder); err != nil {
				t.Errorf("%s: %v", s.name, err)
			}
		}
		var tests []string
		for _, dir := range r.src.testDirs(s) {
			tests = append(tests, r.src[dir].tests...)
		}
		run, _, _ := strings.Cut(s.run, "/")
		for pattern := range strings.SplitSeq(run+"|"+s.skip, "|") { // go test passes if one matches nothing
			if pattern != "" && !s.fuzz && !slices.ContainsFunc(tests, regexp.MustCompile(pattern).MatchString) {
				t.Errorf("%s: no test matches %s", s.name, pattern)
			}
		}
		line := regexp.MustCompile(`(?m)^` + s.name + `: ## .*`).FindString(help)
		for _, variable := range s.variables {
			name, value, _ := strings.Cut(variable, "=")
			if strings.Contains(line, name+" (") && !strings.Contains(line, name+" ("+value) {
				t.Errorf("make help does not give %s for %s", variable, s.name)
			}
		}
	}
}

func TestNamesAgreeWithHelpers(t *testing.T) {
	if !strings.HasPrefix(need.LeftOut, leftOut) || caseAttr != sample.CaseAttr || kindSampled != sample.KindSampled || seedVariable != sample.SeedVariable ||
		fullVariable != sample.FullVariable {
		t.Error("the constants of the runner differ from those of test/need and test/sample")
	}
}
