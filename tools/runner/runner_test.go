package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
)

func TestNoTestFallsBetweenTiers(t *testing.T) {
	t.Chdir(t.TempDir())
	testutil.WriteFile(t, "go.mod", "module m\n", 0o644)
	testutil.WriteFile(t, "a/a_test.go", strings.ReplaceAll(fmt.Sprintf(`package a; import "testing"
		func TestPass(t *testing.T) {}
		func TestPassInPart(t *testing.T) { t.Run("sub", TestLater) }
		func TestLater(t *testing.T) { t.Skip(%q) }
		func TestFail(t *testing.T) { t.Error("the reason") }`, need.LeftOut), "\t", ""), 0o644)
	fails := func(o options, want ...string) {
		t.Helper()
		o.name, o.packages, o.goFlags = "x", []string{"./..."}, []string{"-vet=off"}
		var out strings.Builder
		err := run(t.Context(), o, &out)
		_, last, _ := strings.Cut(out.String(), "slowest")
		if !errors.Is(err, errFailed) || slices.ContainsFunc(want, func(s string) bool { return !strings.Contains(last, s) }) {
			t.Errorf("%v, want a failure with %q in its summary\n%s", err, want, &out)
		}
	}
	fails(options{record: true}, "2 passed, 1 skipped, 1 failed", "FAIL: a TestFail", "the reason")
	fails(options{rest: true}, "1 passed, 1 skipped, 1 failed")
	testutil.WriteFile(t, "b/b_test.go", "package b\nimport \"testing\"\nfunc TestB(t *testing.T) { typo() }", 0o644) // outdates the record
	fails(options{rest: true}, "2 passed, 1 skipped, 2 failed", "undefined: typo")
}

func TestBasicTierDoesNotBuildIntegrationPackages(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("ZKCTL_TEST_ALL", "")
	testutil.WriteFile(t, "go.mod", "module m\n", 0o644)
	testutil.WriteFile(t, "a/a_test.go", "package a\nfunc TestA(t *testing.T) {}\nfunc TestMain(m *testing.M) {\n\tos.Exit(ensemble.IntegrationMain(m))\n}", 0o644)
	for tier, want := range map[string]int{"": 0, "integration": 1} {
		t.Setenv("ZKCTL_TEST_TIER", tier)
		if jobs, err := plan([]string{"./..."}, nil); err != nil || len(jobs) != want {
			t.Errorf("tier %q: %d jobs, want %d: %v", tier, len(jobs), want, err)
		}
	}
}

func TestSplit(t *testing.T) {
	jobs := suite{parts: 2}.split([]string{"A", "B", "C", "D"}, []string{"B"})
	if got, want := fmt.Sprint(len(jobs), jobs[0].skip, jobs[1].skip), "2 [B C] [B A D]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var jobs []job
		for _, name := range strings.Fields("A B C d e f") {
			jobs = append(jobs, job{name: name, suite: suite{heavy: name < "a"}})
		}
		var mu sync.Mutex
		began, starts := time.Now(), map[string]time.Duration{}
		schedule(t.Context(), jobs, 4, func(j job) {
			mu.Lock()
			starts[j.name] = time.Since(began)
			mu.Unlock()
			time.Sleep(time.Second)
		})
		if got, want := fmt.Sprint(starts), "map[A:0s B:0s C:1s d:0s e:0s f:1s]"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}
