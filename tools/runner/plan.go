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
	"strconv"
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
)

// A task is a suite as one run of the runner does it: its fixed part in a tier, or all of it.
type task struct {
	suite
	at       tier
	hash     string
	dirs     []string
	jobs     []job
	settings []string // what the environment has changed, such as DURATION=1h
	partial  bool     // a pass would not show that the whole suite passes
	progress *progress
	results  []*result
}

// A job is one run of go test, or of the command of a suite.
type job struct {
	*task
	name, dir string
	load      load
	// omit has the tests that ran before, or belong to another part. A test that the runner fails to see therefore runs.
	omit    []string
	goFlags []string
	sampled string       // the one case that it runs
	setUp   func() error // runs once for all jobs that share it
}

// newTask plans the jobs of a suite, without the tests that have passed.
func (r *runner) newTask(s suite, at tier, passed map[string][]string, goFlags []string) *task {
	t := &task{suite: s, at: at, hash: r.src.hashOf(s), partial: len(goFlags) > 0}
	if binary := os.Getenv(binaryVariable); binary != "" {
		t.settings = append(t.settings, binaryVariable+"="+binary)
	}
	if at == all {
		t.applyVariables()
	} else {
		t.partial = t.partial || len(s.flags) > 0 || r.src.helpers(s)["test/sample"]
		t.flags, t.env, t.before, t.after, t.variables = nil, nil, "", "", nil
		if t.load != heavy {
			t.load = busy
		}
	}
	t.partial = t.partial || len(t.settings) > 0
	if s.command != "" {
		if r.packages == "" {
			t.jobs = []job{{task: t, name: s.name, load: t.load}}
		}
		return t
	}
	for _, dir := range r.src.testDirs(s) {
		p := r.src.packages[dir]
		if r.packages != "" && !matches(strings.Fields(r.packages), dir) {
			t.partial = true
			continue
		}
		t.dirs = append(t.dirs, dir)
		switch {
		case at == basic && p.integrationOnly: // it would be compiled and linked for nothing
			t.partial = true
		case s.fuzz:
			t.addFuzzTargets(dir, p.tests)
		case !s.concurrentOnly || r.src.isConcurrent(dir):
			t.addParts(dir, slices.DeleteFunc(slices.Clone(p.tests), func(name string) bool { return !t.selects(name) }), passed[dir], goFlags)
		}
	}
	return t
}

// applyVariables puts the values of the variables into the command. The environment overrides the table.
func (t *task) applyVariables() {
	var pairs []string
	for _, variable := range t.variables {
		name, value, _ := strings.Cut(variable, "=")
		if given := os.Getenv(name); given != "" && given != value {
			value, t.settings = given, append(t.settings, name+"="+given)
		}
		number, _ := strconv.Atoi(value) // the flag that gets ${NAME} refuses what is no number
		pairs = append(pairs, "${"+name+"}", value, "${"+name+"/5}", strconv.Itoa(number/5))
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
		j := job{task: t, name: t.name + ": " + dir, dir: dir, load: t.load, omit: slices.Clone(passed), goFlags: goFlags}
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
			t.jobs = append(t.jobs, job{task: t, name: t.name + ": " + dir + " " + name, dir: dir, load: t.load, goFlags: []string{"-fuzz", exactly(name)}})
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
	return slices.Concat(os.Environ(), []string{"ZKCTL_TEST_ALL=", tierVariable + "=" + t.at.variable(), seedVariable + "=" + r.seed,
		binaryVariable + "=" + cmp.Or(os.Getenv(binaryVariable), binary)}, t.env)
}

// runTasks runs all jobs, and records each task as it ends. The error is not about tests.
func (r *runner) runTasks(ctx context.Context, tasks []*task, slots int) (err error) {
	if err := r.build(ctx); err != nil {
		return err
	}
	continues := r.command == "qualify"
	var jobs []job
	for _, t := range tasks {
		if t.progress, err = openProgress(t, continues); err != nil {
			return err
		}
		if len(t.progress.earlier) > 0 {
			fmt.Fprintf(r.out, "%s continues where it was interrupted\n", t.name)
		}
		t.replace("${WORK}", t.progress.dir)
		setUp := sync.OnceValue(func() error { return r.shell(ctx, t, t.before) })
		for _, j := range t.jobs {
			j.setUp = setUp
			jobs = append(jobs, j)
		}
		if len(t.jobs) == 0 && len(t.dirs) > 0 { // make test has passed all of it
			err = r.settle(t)
		}
		if err != nil {
			return err
		}
	}
	err = r.runJobs(ctx, jobs, slots, func() bool { return true })
	for _, t := range tasks {
		err = errors.Join(err, t.progress.close(continues && ctx.Err() != nil))
	}
	return errors.Join(err, r.learnCases())
}

// runJobs starts jobs while more reports true, and reports each as it ends.
func (r *runner) runJobs(ctx context.Context, jobs []job, slots int, more func() bool) (err error) {
	ended := make(chan *result)
	go func() {
		defer close(ended)
		schedule(jobs, slots, func() bool { return ctx.Err() == nil && more() }, func(j job) { ended <- r.runJob(ctx, j) })
	}()
	for result := range ended {
		result.print(r.out)
		t := result.task
		r.results, t.results = append(r.results, result), append(t.results, result)
		if result.failed() || len(t.results) == len(t.jobs) {
			err = errors.Join(err, r.settle(t))
		}
	}
	return err
}

// schedule calls do for each job, as soon as its load allows. It starts no more once more reports false.
func schedule(jobs []job, slots int, more func() bool, do func(job)) {
	jobs = slices.Clone(jobs)
	running, total := map[load]int{}, 0
	fits := func(j job) bool {
		switch {
		case j.load == alone || running[alone] > 0:
			return total == 0
		case j.load == heavy && running[heavy] >= maxHeavy:
			return false
		}
		return j.load == waiting || total-running[waiting] < slots
	}
	ended := make(chan job)
	for {
		switch next := slices.IndexFunc(jobs, fits); {
		case next >= 0 && more():
			j := jobs[next]
			jobs = slices.Delete(jobs, next, next+1)
			running[j.load]++
			total++
			go func() { do(j); ended <- j }()
		case total == 0:
			return
		default:
			running[(<-ended).load]--
			total--
		}
	}
}

// estimate returns how long tasks take together on two cores, by the times of the table.
func estimate(tasks []*task) time.Duration {
	var single, shared, longest time.Duration
	for _, t := range tasks {
		took := t.time
		if t.at != all {
			took = t.fixed
		}
		switch t.load {
		case alone:
			single += took
			continue
		case busy:
			shared += took
		case heavy:
			shared += took / maxHeavy
		}
		longest = max(longest, took)
	}
	return single + max(shared, longest)
}
