package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// slots limits the jobs that run at once.
	slots = 4
	// maxHeavy limits the heavy ones among them. With more on two cores, servers miss their syncLimit.
	maxHeavy = 2

	binaryVariable = "ZKCTL_TEST_BINARY"
	tierVariable   = "ZKCTL_TEST_TIER"
	seedVariable   = "ZKCTL_TEST_SEED"
	fullVariable   = "ZKCTL_TEST_FULL"
)

// A task is a suite as one run of the runner does it: its fixed part in a tier, or all of it.
type task struct {
	suite
	at       tier
	dirs     []string
	jobs     []job
	settings []string // what the environment has changed, such as DURATION=1h
	progress *progress
	results  []*result
}

// A job is one run of go test, or of the command of a suite.
type job struct {
	*task
	name, dir string
	// omit has the tests that ran before, or belong to another part. A test that the runner fails to see therefore runs.
	omit    []string
	goFlags []string
	sampled string       // the one case that it runs
	setUp   func() error // runs once for all jobs that share it
}

// newTask plans the jobs of a suite, without the tests that have passed.
func (r *runner) newTask(s suite, at tier, passed testList, goFlags []string) *task {
	t := &task{suite: s, at: at}
	for _, name := range []string{binaryVariable, fullVariable} {
		if value := os.Getenv(name); value != "" {
			t.settings = append(t.settings, name+"="+value)
		}
	}
	if at == all {
		t.applyVariables()
	} else {
		t.flags, t.env, t.before, t.after = nil, nil, "", ""
		t.load = map[load]load{heavy: heavy, alone: heavy}[s.load]
	}
	if s.command != "" && r.packages == "" {
		t.jobs = []job{{task: t, name: s.name}}
	}
	for _, dir := range r.src.testDirs(s) {
		if r.packages != "" && !matches(strings.Fields(r.packages), dir) {
			continue
		}
		t.dirs = append(t.dirs, dir)
		switch p := r.src[dir]; {
		case s.fuzz:
			t.addFuzzTargets(dir, p.tests)
		case !s.concurrentOnly || p.concurrent:
			tests := slices.DeleteFunc(slices.Clone(p.tests), func(name string) bool { return !t.selects(name) })
			t.addParts(dir, tests, slices.Concat(passed[dir], r.outOfTurn(t, tests)), goFlags)
		}
	}
	return t
}

// outOfTurn returns the tests that the share of a fixed part leaves to other seeds. A package that is asked for runs all.
func (r *runner) outOfTurn(t *task, tests []string) (names []string) {
	if t.share == 0 || t.at == all || r.packages != "" {
		return nil
	}
	turn := int(r.number() % uint64(t.share))
	for i, name := range tests {
		if i%t.share != turn {
			names = append(names, name)
		}
	}
	return names
}

// applyVariables puts the values of the variables into the command. The environment overrides the table.
func (t *task) applyVariables() {
	var pairs []string
	for _, variable := range t.variables {
		name, value, _ := strings.Cut(variable, "=")
		if given := os.Getenv(name); given != "" && given != value {
			value, t.settings = given, append(t.settings, name+"="+given)
		}
		pairs = append(pairs, "${"+name+"}", value)
	}
	t.replace(pairs...)
}

func (t *task) replace(pairs ...string) {
	with := strings.NewReplacer(pairs...)
	t.flags, t.env = slices.Clone(t.flags), slices.Clone(t.env)
	for _, list := range [][]string{t.flags, t.env} {
		for i := range list {
			list[i] = with.Replace(list[i])
		}
	}
	for _, text := range []*string{&t.run, &t.before, &t.after, &t.command} {
		*text = with.Replace(*text)
	}
}

// selects reports whether the patterns of a suite leave anything of a top-level test.
func (s suite) selects(test string) bool {
	run, _, _ := strings.Cut(s.run, "/")
	return regexp.MustCompile(run).MatchString(test) && (s.skip == "" || !regexp.MustCompile(s.skip).MatchString(test))
}

// addParts deals the tests that have not passed to the jobs of a package.
func (t *task) addParts(dir string, tests, passed, goFlags []string) {
	tests = slices.DeleteFunc(tests, func(name string) bool { return slices.Contains(passed, name) })
	parts := min(1, len(tests))
	if dir == t.split {
		parts = min(2, len(tests))
	}
	for part := range parts {
		j := job{task: t, name: t.name + ": " + dir, dir: dir, omit: slices.Clone(passed), goFlags: goFlags}
		if parts > 1 {
			j.name += fmt.Sprintf(" (%d of %d)", part+1, parts)
		}
		for i, name := range tests {
			if i%parts != part {
				j.omit = append(j.omit, name)
			}
		}
		t.jobs = append(t.jobs, j)
	}
}

func (t *task) addFuzzTargets(dir string, tests []string) {
	for _, name := range tests {
		if strings.HasPrefix(name, "Fuzz") {
			t.jobs = append(t.jobs, job{task: t, name: t.name + ": " + dir + " " + name, dir: dir, goFlags: []string{"-fuzz", exactly(name)}})
		}
	}
}

// exactly returns the pattern of go test for one test or subtest.
func exactly(name string) string {
	return "^" + strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^") + "$"
}

// environment returns that of the commands of a task. Later entries win.
func (r *runner) environment(t *task) []string {
	binary, _ := filepath.Abs(filepath.Join(reports, "zkctl")) // readSource has used the working directory
	return slices.Concat(os.Environ(), []string{tierVariable + "=" + t.at.variable(), seedVariable + "=" + r.seed,
		binaryVariable + "=" + cmp.Or(os.Getenv(binaryVariable), binary)}, t.env)
}

// runTasks runs all jobs. The error is not about tests.
func (r *runner) runTasks(ctx context.Context, tasks []*task) (err error) {
	if len(tasks) == 0 {
		return nil
	}
	if err := r.build(ctx); err != nil {
		return err
	}
	var jobs []job
	for _, t := range tasks {
		if t.progress, err = openProgress(t.name, r.commit); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, t.progress.close()) }()
		t.replace("${WORK}", t.progress.dir)
		setUp := sync.OnceValue(func() error { return r.shell(ctx, t, t.before) })
		for _, j := range t.jobs {
			j.setUp = setUp
			jobs = append(jobs, j)
		}
	}
	return errors.Join(r.runJobs(ctx, jobs), r.learnCases())
}

// inTime reports whether jobs may still start.
func (r *runner) inTime() bool { return r.deadline.IsZero() || time.Now().Before(r.deadline) }

// runJobs starts jobs until the deadline, and reports each as it ends.
func (r *runner) runJobs(ctx context.Context, jobs []job) (err error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan *result)
	go func() {
		defer close(ended)
		schedule(jobs, func() bool { return ctx.Err() == nil && r.inTime() }, func(j job) { ended <- r.runJob(ctx, j) })
	}()
	for result := range ended {
		result.print(r.out)
		t := result.task
		r.results, t.results = append(r.results, result), append(t.results, result)
		if len(t.results) == len(t.jobs) && err == nil {
			if err = r.record(t); err != nil {
				stop()
			}
		}
	}
	return err
}

// fits reports whether a job can start beside those that run. The fixed parts of different suites mostly wait, so they share the machine.
func (j job) fits(running []job) bool {
	rivals := slices.DeleteFunc(slices.Clone(running), func(other job) bool { return other.load == waiting })
	heavies := 0
	for _, other := range rivals {
		if j.load != waiting && other.task != j.task && (other.whole() || j.whole()) {
			return false
		}
		if other.load == heavy {
			heavies++
		}
	}
	return map[load]bool{light: len(rivals) < slots, heavy: len(rivals) < slots && heavies < maxHeavy, alone: len(rivals) == 0, waiting: true}[j.load]
}

// whole reports whether a job is a part of a whole suite.
func (j job) whole() bool { return j.at == all && j.sampled == "" }

// schedule calls do for each job, as soon as it fits. It starts no more once more reports false.
func schedule(jobs []job, more func() bool, do func(job)) {
	jobs = slices.Clone(jobs)
	var running []job
	ended := make(chan string)
	for {
		switch next := slices.IndexFunc(jobs, func(j job) bool { return j.fits(running) }); {
		case next >= 0 && more():
			j := jobs[next]
			jobs, running = slices.Delete(jobs, next, next+1), append(running, j)
			go func() { do(j); ended <- j.name }()
		case len(running) == 0:
			return
		default:
			name := <-ended
			running = slices.DeleteFunc(running, func(j job) bool { return j.name == name })
		}
	}
}
