package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	casesFile = reports + "/cases.json"
	// longestCase is the time that test/sample allows a sampled case.
	longestCase = 2 * time.Minute
)

// chooseSeed returns the given seed, or that of the last commit which changed more than the report.
func chooseSeed(given string) (string, error) {
	if given != "" {
		if _, err := strconv.ParseUint(given, 10, 64); err != nil {
			return "", fmt.Errorf("the seed %s is not a decimal number", given)
		}
		return given, nil
	}
	commit, _ := lastCommit() // without git, the seed is 1
	seed, _ := strconv.ParseUint(commit[:min(8, len(commit))], 16, 64)
	return strconv.FormatUint(cmp.Or(seed, 1), 10), nil
}

// learnCases saves the cases that the fixed parts have skipped. Tests that did not run to their end keep their cases.
func (r *runner) learnCases() error {
	cases, err := readList(casesFile)
	if err != nil {
		return err
	}
	for _, res := range r.results {
		if res.at == all {
			continue
		}
		ran := res.complete()
		names := slices.DeleteFunc(cases[res.dir], func(name string) bool {
			top, _, _ := strings.Cut(name, "/")
			o := res.byName[top]
			return slices.Contains(ran, top) || o != nil && o.kind != "" || !slices.Contains(r.src[res.dir].tests, top)
		})
		for _, o := range res.tests {
			if o.kind == kindSampled {
				names = append(names, o.name)
			}
		}
		slices.Sort(names)
		cases[res.dir] = slices.Compact(names)
	}
	maps.DeleteFunc(cases, func(_ string, names []string) bool { return len(names) == 0 })
	return cases.save(casesFile)
}

// runSample is the command sample.
func (r *runner) runSample(ctx context.Context) error {
	chosen, err := r.named()
	if err != nil {
		return err
	}
	budget := time.Duration(r.minutes * float64(time.Minute))
	if budget == 0 && r.cases == 0 {
		budget = 4 * time.Minute
	}
	jobs, err := r.drawSample(chosen)
	if err != nil {
		return err
	}
	if len(jobs) == 0 {
		return errors.New("no cases are known: run make test-integration first, which lists them")
	}
	if err := r.build(ctx); err != nil {
		return err
	}
	if budget > 0 {
		r.deadline = time.Now().Add(budget)
	}
	return r.runCases(ctx, jobs)
}

// drawSample returns a job for each known case of some suites. The suites take turns, in an order that follows from the seed.
func (r *runner) drawSample(chosen []suite) ([]job, error) {
	cases, err := readList(casesFile)
	if err != nil {
		return nil, err
	}
	var queues [][]job
	for _, s := range chosen {
		if s.wholeOnly {
			continue
		}
		t := r.newTask(s, integration, nil, nil)
		t.at, t.load, t.env, t.jobs, t.progress = all, heavy, []string{fullVariable + "=1"}, nil, &progress{}
		var queue []job
		for _, dir := range t.dirs {
			for _, name := range cases[dir] {
				if top, _, _ := strings.Cut(name, "/"); t.selects(top) {
					queue = append(queue, job{task: t, name: dir + " " + name, dir: dir, sampled: name})
				}
			}
		}
		if len(queue) > 0 {
			queues = append(queues, queue)
		}
	}
	random := r.random()
	random.Shuffle(len(queues), func(i, j int) { queues[i], queues[j] = queues[j], queues[i] })
	var jobs []job
	for len(queues) > 0 {
		for i, queue := range queues {
			n := random.IntN(len(queue))
			jobs = append(jobs, queue[n])
			queues[i] = slices.Delete(queue, n, n+1)
		}
		queues = slices.DeleteFunc(queues, func(queue []job) bool { return len(queue) == 0 })
	}
	return jobs, nil
}

// number returns the seed, which chooseSeed has checked.
func (r *runner) number() uint64 {
	seed, _ := strconv.ParseUint(r.seed, 10, 64)
	return seed
}

// random returns the numbers that follow from the seed.
func (r *runner) random() *rand.Rand { return rand.New(rand.NewPCG(r.number(), 0)) }

// runCases starts cases in their order until the deadline.
func (r *runner) runCases(ctx context.Context, jobs []job) error {
	known := len(jobs)
	if r.cases > 0 {
		jobs = jobs[:min(r.cases, known)]
	}
	fmt.Fprintf(r.out, "The sample has the seed %s, and draws from %d cases.\n", r.seed, known)
	compilers := map[string]func() error{}
	for i, j := range jobs {
		if compilers[j.dir] == nil {
			compilers[j.dir] = sync.OnceValue(func() error {
				return r.shell(ctx, j.task, "GOGC=400 go test -c -vet=off -ldflags='-s -w' -o "+quote(testBinary(j.dir))+" ./"+j.dir)
			})
		}
		jobs[i].setUp = compilers[j.dir]
	}
	before := len(r.results)
	err := r.runJobs(ctx, jobs)
	ran := r.results[before:]
	for _, res := range ran {
		if res.failed() {
			r.remark("To repeat " + res.name + ":\n  " + res.repeat(r.seed))
		}
	}
	again := fmt.Sprintf("make test-sample SEED=%s CASES=%d", r.seed, len(ran))
	if len(r.args) > 0 {
		again += " SUITES=" + quote(strings.Join(r.args, " "))
	}
	if len(ran) > 0 {
		r.remark(fmt.Sprintf("The sample had %d of %d cases. To repeat it after make test-integration:\n  %s\nTo repeat one case, for example the first:\n  %s",
			len(ran), known, again, jobs[0].repeat(r.seed)))
	}
	return err
}

// repeat returns the command that runs the case of a job.
func (j job) repeat(seed string) string {
	return fmt.Sprintf("%s=all %s=1 %s=%s go test -count=1 -v ./%s -run %s", tierVariable, fullVariable, seedVariable, seed, j.dir, quote(exactly(j.sampled)))
}

// testBinary returns where the sample keeps the compiled tests of a package.
func testBinary(dir string) string {
	file, _ := filepath.Abs(filepath.Join(reports, "sample", dir, filepath.Base(dir)+".test")) // readSource has used the working directory
	return file
}

func quote(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }
