package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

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
			for _, test := range r.src.packages[dir].tests {
				if name := dir + " " + test; s.selects(test) {
					if inAny[name] = inAny[name] || !s.concurrentOnly; s.tier != all {
						inTiers[name] = append(inTiers[name], s.name)
					}
				}
			}
		}
	}
	for dir, p := range r.src.packages {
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
	for i, s := range r.table {
		if r.row(s.name) != i || s.time == 0 || s.fixed > s.time || (s.fixed == 0) != (s.tier == all) {
			t.Errorf("%s: its name is taken, or its times do not fit its tier", s.name)
		}
		for _, folder := range slices.Concat(s.about, s.packages) {
			folder = strings.TrimSuffix(strings.TrimPrefix(folder, "!"), "/...")
			if _, err := os.Stat(folder); err != nil && folder != "test/hosts/promises" {
				t.Errorf("%s: %v", s.name, err)
			}
		}
		var tests []string
		for _, dir := range r.src.testDirs(s) {
			tests = append(tests, r.src.packages[dir].tests...)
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

func TestInputsOfSuites(t *testing.T) {
	r := repository(t)
	for _, c := range []struct {
		suite, file string
		want        bool
	}{
		{"simulation", "pkg/server/zab/leader.go", true},
		{"simulation", "pkg/server/zab/simulation_test.go", false},
		{"simulation", "cmd/zkctl/internal/cmd/server/server.go", false},
		{"simulation", "test/server/simulation/testdata/deleted", true},
		{"simulation", "test/need/need.go", true},
		{"simulation", "test/testbed/testbed.go", false},
		{"simulation", "go.mod", true},
		{"migration", "pkg/server/zab/leader.go", false},
		{"migration", "pkg/install/internal/ops/migrate/new.go", true},
		{"migration", "test/kdc/kdc.go", true}, // through test/apachebed
		{"helpers", "test/deps.sh", true},
		{"layout", "README.md", true},
		{"layout", "verify.log", false},
		{"layout", resultsFile, false},
	} {
		if got := r.src.inputs(r.table[r.row(c.suite)])(c.file); got != c.want {
			t.Errorf("is %s an input of %s? got %v", c.file, c.suite, got)
		}
	}
}

func TestVerifyFitsItsTime(t *testing.T) {
	r := repository(t)
	for side, folders := range map[string][]string{"server": serverSide(), "installer": installerSide()} {
		changed := slices.DeleteFunc(slices.Clone(r.src.files), func(file string) bool {
			return !slices.ContainsFunc(folders, func(folder string) bool { return below(file, folder) })
		})
		r.remarks = nil
		tasks, _ := r.planVerify(changed, nil)
		t.Log(side, estimate(tasks), r.remarks)
		if took := estimate(tasks); took > 15*time.Minute {
			t.Errorf("verify takes %v after a change to the %s", took, side)
		}
		if !slices.ContainsFunc(tasks, func(t *task) bool { return t.tier == integration && !t.isShort() }) {
			t.Errorf("after a change to the %s, verify has no time for any long suite", side)
		}
	}
}

func TestQualifyFitsItsTime(t *testing.T) {
	var tasks []*task
	for _, s := range suites() {
		tasks = append(tasks, &task{suite: s, at: all})
	}
	if took := estimate(tasks); took > 6*time.Hour {
		t.Errorf("qualify takes %v", took)
	} else {
		t.Log(took)
	}
}

func TestResultsWereNotEdited(t *testing.T) {
	t.Chdir("../..")
	_, err := readResults()
	testutil.Must(t, err)
}

func TestNamesAgreeWithHelpers(t *testing.T) {
	if !strings.HasPrefix(need.LeftOut, leftOut) || caseAttr != sample.CaseAttr || kindSampled != sample.KindSampled || seedVariable != sample.SeedVariable {
		t.Error("the constants of the runner differ from those of test/need and test/sample")
	}
}
