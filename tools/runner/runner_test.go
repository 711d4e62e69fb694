package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
)

// helpers begins each generated test file. ran notes a test in ran.log, and omit does what sample.Omit does.
const helpers = `package a
import ("os"; "testing")
func ran(t *testing.T) {
	f, _ := os.OpenFile("../ran.log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	f.WriteString(t.Name() + "\n")
}
func always(t *testing.T) { t.Attr("case", "always"); ran(t) }
func omit(t *testing.T) {
	t.Attr("case", "sampled")
	if os.Getenv("ZKCTL_TEST_TIER") != "all" { t.SkipNow() }
	ran(t)
}
`

// module enters a new module, with one suite for each package.
func module(t *testing.T, tests ...string) (table []suite) {
	t.Helper()
	t.Chdir(t.TempDir())
	t.Setenv(binaryVariable, "")
	testutil.WriteFile(t, "go.mod", "module m\n", 0o644)
	t.Setenv(fullVariable, "")
	testutil.Must(t, os.Mkdir("test", 0o755))
	for i, text := range tests {
		dir := string(rune('a' + i))
		testutil.WriteFile(t, dir+"/a_test.go", helpers+text, 0o644)
		table = append(table, suite{name: dir, packages: []string{dir}})
	}
	return table
}

// expect runs a command, and checks its error and its output.
func expect(t *testing.T, table []suite, args string, wantErr error, want ...string) string {
	t.Helper()
	var out strings.Builder
	err := run(t.Context(), table, strings.Fields(args), &out)
	words := strings.Join(strings.Fields(out.String()), " ")
	if !errors.Is(err, wantErr) || slices.ContainsFunc(want, func(s string) bool { return !strings.Contains(words, s) }) {
		t.Errorf("%s: %v, want %v and %q\n%s", args, err, wantErr, want, &out)
	}
	return out.String()
}

// takeRan returns the tests that have run since the last call.
func takeRan(t *testing.T) string {
	t.Helper()
	text := string(testutil.ReadFile(t, "ran.log"))
	testutil.Must(t, os.Truncate("ran.log", 0))
	return strings.Join(strings.Fields(text), " ")
}

func commit(t *testing.T) {
	t.Helper()
	testutil.WriteFile(t, ".gitignore", "/bin/\n/ran.log\n/go-on\n", 0o644)
	testutil.Run(t, exec.Command(need.Program(t, "git", "git"), "init", "-q"))
	testutil.Run(t, exec.Command("git", "add", "."))
	testutil.Run(t, exec.Command("git", "-c", "user.name=t", "-c", "user.email=t@example.com", "commit", "-qm", "change"))
}

func TestNoTestFallsBetweenTiers(t *testing.T) {
	table := module(t, fmt.Sprintf(`func TestPass(t *testing.T) {}
func TestPassInPart(t *testing.T) { t.Run("sub", TestLater) }
func TestLater(t *testing.T) { t.Skip(%q) }
func TestFail(t *testing.T) { t.Error("the reason") }`, need.LeftOut))
	commit(t)
	expect(t, table, "test -packages ./...", errFailed, "2 passed, 1 failed, 1 skipped", "FAIL: a TestFail", "the reason")
	expect(t, table, "integration", errFailed, "1 passed, 1 failed, 1 skipped")
	testutil.WriteFile(t, "b/b_test.go", "package b\nimport \"testing\"\nfunc TestB(t *testing.T) { typo() }", 0o644) // outdates the record
	table[0].packages = []string{"./..."}
	expect(t, table, "integration", errFailed, "2 passed, 2 failed, 1 skipped", "undefined: typo")
}

func TestSharesTakeTurns(t *testing.T) {
	table := module(t, "func TestA(t *testing.T) { ran(t) }\nfunc TestB(t *testing.T) { ran(t) }")
	table[0].share = 2
	for args, want := range map[string]string{"integration -seed 1": "TestB", "integration -seed 2": "TestA", "run": "TestA TestB"} {
		expect(t, table, args, nil)
		if got := takeRan(t); got != want {
			t.Errorf("%s has run %s, want %s", args, got, want)
		}
	}
}

func TestSplit(t *testing.T) {
	task := &task{suite: suite{split: "a"}}
	task.addParts("a", []string{"A", "B", "C", "D"}, []string{"B"}, nil)
	if got, want := fmt.Sprint(len(task.jobs), task.jobs[0].omit, task.jobs[1].omit), "2 [B C] [B A D]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestSchedule(t *testing.T) {
	for at, want := range map[tier]string{
		integration: "map[A:0s B:0s C:1s d:0s e:0s f:1s w:1s x:1s y:2s]",
		all:         "map[A:0s B:0s C:1s d:2s e:2s f:2s w:0s x:3s]", // y is too late
	} {
		synctest.Test(t, func(t *testing.T) {
			var jobs []job
			for load, names := range map[load]string{light: "def", heavy: "ABC", alone: "xy", waiting: "w"} {
				shared := (&runner{}).newTask(suite{load: load}, at, nil, nil)
				for _, name := range names {
					jobs = append(jobs, job{task: shared, name: string(name)})
				}
			}
			slices.SortFunc(jobs, func(a, b job) int { return strings.Compare(a.name, b.name) })
			var mu sync.Mutex
			began, starts := time.Now(), map[string]time.Duration{}
			schedule(jobs, func() bool { return time.Since(began) < 4*time.Second }, func(j job) {
				mu.Lock()
				starts[j.name] = time.Since(began)
				mu.Unlock()
				time.Sleep(time.Second)
			})
			if got := fmt.Sprint(starts); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		})
	}
}

func TestQualifyAfterFix(t *testing.T) {
	table := append(module(t, `func TestA(t *testing.T) { t.Attr("flaky", "a lost race"); ran(t) }`, `func TestB(t *testing.T) {
	t.Run("good", always)
	t.Run("bad", func(t *testing.T) { always(t); if _, err := os.Stat("fix"); err != nil { t.Error("the reason") } })
}`), suite{name: "script", command: "test ${N} = 5", variables: []string{"N=5"}})
	expect(t, table, "status", nil, "There is no report")
	commit(t)
	first, err := lastCommit()
	testutil.Must(t, err)
	expect(t, table, "qualify a b", errFailed, "flaky: a TestA (a lost race)", "the reason", "RESUME=yes")
	expect(t, table, "status", nil, "a flaky", "b failed", "script to-run", "Commits after "+first+": 0")
	takeRan(t)
	commit(t) // only the report
	expect(t, table, "qualify", errFailed, "continues", "b has failed on this commit", "ok script")

	testutil.WriteFile(t, "b/fix", "", 0o644)
	refuses(t, table, "qualify", "b/fix")
	commit(t)
	second, err := lastCommit()
	testutil.Must(t, err)
	refuses(t, table, "qualify", "RESUME=yes continues")
	refuses(t, table, "qualify -resume yes -seed 7", "has the seed")
	expect(t, table, "qualify -resume yes", nil)
	if got := takeRan(t); got != "TestB/bad" {
		t.Errorf("%s ran after the fix, want only the failed case", got)
	}
	expect(t, table, "status", nil, "b passed", first+" "+second+" script passed", "Commits after "+first+": 1")
	expect(t, table, "qualify", nil, "0 passed")

	testutil.WriteFile(t, "next", "", 0o644)
	commit(t)
	expect(t, table, "qualify script", nil)
	expect(t, table, "status", nil, "a to-run", "script passed", ": 0")
	t.Setenv("N", "7")
	refuses(t, table, "qualify", "unset N=7")
}

func TestQualifyNoticesEdits(t *testing.T) {
	table := append(module(t), suite{name: "moving", command: "echo >>go.mod"})
	commit(t)
	refuses(t, table, "qualify", "the source has changed while moving ran")
	expect(t, table, "status", nil, "moving to-run")
}

func refuses(t *testing.T, table []suite, args, why string) {
	t.Helper()
	if err := run(t.Context(), table, strings.Fields(args), &strings.Builder{}); err == nil || !strings.Contains(err.Error(), why) {
		t.Errorf("%s: %v, want an error with %q", args, err, why)
	}
}

func TestQualifyContinues(t *testing.T) {
	table := module(t, `func TestFirst(t *testing.T) { ran(t) }
func TestCases(t *testing.T) {
	t.Run("one (1)", always)
	t.Run("bad", func(t *testing.T) { always(t); t.Error("the reason") })
	t.Run("unmarked", ran)
	t.Run("hangs", func(t *testing.T) {
		always(t)
		for _, err := os.Stat("../go-on"); err != nil; _, err = os.Stat("../go-on") { time.Sleep(time.Millisecond) }
	})
}`)
	testutil.WriteFile(t, "a/a_test.go", strings.Replace(string(testutil.ReadFile(t, "a/a_test.go")), `"os";`, `"os"; "time";`, 1), 0o644)
	table = slices.Insert(table, 0, suite{name: "once", load: alone, command: "echo once >>ran.log"})
	commit(t)
	ctx, interrupt := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- run(ctx, table, []string{"qualify"}, &strings.Builder{}) }()
	for len(ended) == 0 { // the runner logs an event before it reads the next, so it has noted all before this one
		if events, _ := os.ReadFile(reports + "/qualify.json"); strings.Contains(string(events), "TestCases/hangs") {
			if ran := string(testutil.ReadFile(t, "ran.log")); strings.Contains(ran, "hangs") {
				break
			}
		}
		time.Sleep(10 * time.Millisecond)
	}
	interrupt()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Fatalf("the interrupted run ended with %v", err)
	}
	takeRan(t)
	testutil.WriteFile(t, "go-on", "", 0o644)
	expect(t, table, "qualify", errFailed, "continues", "FAIL: a TestCases/bad", "the reason")
	if got, want := takeRan(t), "TestCases/unmarked TestCases/hangs"; got != want {
		t.Errorf("%s ran after the interruption, want %s", got, want)
	}
	expect(t, table, "status", nil, "once passed", "a failed")
	expect(t, table, "qualify -resume no once", nil)
	if takeRan(t) != "once" {
		t.Error("it did not start anew")
	}
}

func TestSample(t *testing.T) {
	table := module(t, `func TestA(t *testing.T) { for _, name := range []string{"1", "1+", "2", "3"} { t.Run(name, omit) } }
func TestLong(t *testing.T) { t.Attr("case", "long"); t.SkipNow() }`,
		`func TestB(t *testing.T) { omit(t); t.Error("seed", os.Getenv("ZKCTL_TEST_SEED")) }`)
	expect(t, table, "test -packages ./...", nil)
	expect(t, table, "integration", nil) // it leaves out TestA, and must keep its cases
	expect(t, table, "sample -seed 7 -cases 2", errFailed, "seed 7, and draws from 5 cases", "1 passed, 1 failed",
		"make test-sample SEED=7 CASES=2", "ZKCTL_TEST_SEED=7 go test -count=1 -v ./b -run '^TestB$'", ": seed 7")
	if got := takeRan(t); strings.Count(got, "TestA/") != 1 || strings.Count(got, "TestB") != 1 {
		t.Errorf("%s ran, want a case of each suite", got)
	}
	expect(t, table, "sample -minutes 1e-10", nil, "0 passed, 0 failed")

	src, err := readSource()
	testutil.Must(t, err)
	order := func(seed string) (names string) {
		jobs, err := (&runner{src: src, options: options{seed: seed}}).drawSample(table)
		testutil.Must(t, err)
		for _, j := range jobs {
			names += j.sampled + " "
		}
		return names
	}
	if first := order("1"); first != order("1") || first == order("3") {
		t.Errorf("the seed 1 gives %s, and 3 gives %s", first, order("3"))
	}
}

func TestVerify(t *testing.T) {
	table := append(module(t, "func TestFixed(t *testing.T) { ran(t) }\nfunc TestSampled(t *testing.T) { omit(t) }"),
		suite{name: "lint", wholeOnly: true, load: alone, command: "echo lint >>ran.log"},
		suite{name: "other", ignores: []string{"code"}, command: "false"},
		suite{name: "campaign", wholeOnly: true, command: "false"})
	commit(t)
	for _, c := range [][2]string{{"README.md", "lint"}, {"code/new", "lint TestFixed TestSampled"}} {
		testutil.WriteFile(t, c[0], "", 0o644)
		if expect(t, table, "verify", nil, "no upstream"); takeRan(t) != c[1] {
			t.Errorf("after a change to %s, want %s", c[0], c[1])
		}
	}
	testutil.WriteFile(t, "other/new", "", 0o644)
	commit(t)
	expect(t, table, "verify -base HEAD~1", errFailed, "FAIL other")
}

func TestRefusesWhatItWouldIgnore(t *testing.T) {
	table := module(t, `func TestA(t *testing.T) { t.Run("sub", ran) }`)
	for _, args := range []string{"", "verify a", "qualify -packages ./a", "qualify nothing", "qualify -resume 1", "test -packages ./b", "sample", "sample -seed x"} {
		refuses(t, table, args, "")
	}
	expect(t, []suite{{name: "renamed", packages: []string{"a"}, run: "TestA/none"}}, "run", errFailed, "no test matches")
}

// The commands print the events of go test, because the fuzzer's race cannot be caused on purpose.
func TestRepeatsOnlyFailuresOfFuzzer(t *testing.T) {
	const deadline = `fuzz: elapsed: 5s (total: 86)\n    context deadline exceeded\n`
	for _, tc := range []struct {
		name, output   string
		failures, runs int
	}{
		{"once", deadline, 1, 2},
		{"always", deadline, 9, 3},
		{"a failing input", deadline + `    Failing input written to testdata\n`, 1, 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			module(t)
			command := fmt.Sprintf(`echo ran >>ran.log; [ $(wc -l <ran.log) -gt %d ] && exit
echo '{"Action":"run","Test":"FuzzA"}
{"Action":"output","Test":"FuzzA","Output":"%s"}
{"Action":"fail","Test":"FuzzA"}'; false`, tc.failures, tc.output)
			want := errFailed
			if tc.runs > tc.failures {
				want = nil
			}
			expect(t, []suite{{name: "fuzz", fuzz: true, command: command}}, "run", want)
			if runs := strings.Count(takeRan(t), "ran"); runs != tc.runs {
				t.Errorf("it ran %d times, want %d", runs, tc.runs)
			}
		})
	}
}
