package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// verifyTime is how long verify may take after a change to one side.
const verifyTime = 15 * time.Minute

// plannedTime is how much of it verify fills by the times of the table, which leave out compiling.
const plannedTime = 12 * time.Minute

// verify runs the suites that a change concerns: the short ones whole, and of the long ones the fixed part and a sample.
func (r *runner) verify(ctx context.Context) error {
	changed, err := r.changedFiles()
	if err != nil {
		return err
	}
	entries, err := readResults()
	if err != nil {
		return err
	}
	tasks, long := r.planVerify(changed, entries)
	fmt.Fprintf(r.out, "%d changed files, %d suites to run, about %v\n", len(changed), len(tasks), estimate(tasks).Round(time.Minute))
	if len(tasks) > 0 {
		if err := r.runTasks(ctx, tasks, slots); err != nil {
			return err
		}
	}
	var names []string
	for _, s := range long {
		if !slices.ContainsFunc(tasks, func(t *task) bool { return t.name == s.name && !t.partial }) {
			names = append(names, s.name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	jobs, err := r.drawSample(long)
	if left := verifyTime - longestCase - time.Since(r.began); left > 0 && len(jobs) > 0 && err == nil {
		if err = r.build(ctx); err == nil {
			err = r.runCases(ctx, jobs, names, left)
		}
	}
	r.remark("The change also concerns suites that did not run whole. To run them:\n  make qualify SUITES=" + quote(strings.Join(names, " ")))
	return err
}

// planVerify returns the tasks for a change, and the suites that it concerns and that are too long to run whole. Short
// suites and the fixed parts of the basic tier always run. Other fixed parts run as far as time allows, and the seed
// chooses which.
func (r *runner) planVerify(changed []string, entries map[string]entry) (tasks []*task, long []suite) {
	var optional []*task
	for _, s := range r.table {
		state := entries[s.name].state(r.src.hashOf(s))
		if state == "passed" || state == "flaky" || !s.always && !slices.ContainsFunc(changed, r.src.inputs(s)) {
			continue
		}
		if s.isShort() {
			tasks = append(tasks, r.newTask(s, all, nil, nil))
			continue
		}
		if long = append(long, s); s.tier == all {
			continue
		}
		t := r.newTask(s, integration, nil, nil)
		if s.tier == basic {
			tasks = append(tasks, t)
		} else {
			optional = append(optional, t)
		}
	}
	r.random().Shuffle(len(optional), func(i, j int) { optional[i], optional[j] = optional[j], optional[i] })
	var dropped []string
	for _, t := range optional {
		if estimate(append(tasks, t)) <= plannedTime {
			tasks = append(tasks, t)
		} else {
			dropped = append(dropped, t.name)
		}
	}
	if len(dropped) > 0 {
		r.remark("There was no time for the fixed parts of " + strings.Join(dropped, ", ") + ". make test-integration runs them.")
	}
	slices.SortFunc(tasks, func(a, b *task) int { return r.row(a.name) - r.row(b.name) })
	return tasks, long
}

// changedFiles returns the files that differ from the base, with those that are not committed.
func (r *runner) changedFiles() ([]string, error) {
	base := r.base
	if base == "" {
		var err error
		if base, err = git("merge-base", "HEAD", "@{upstream}"); err != nil {
			base = "HEAD"
			r.remark("The branch has no upstream, so only uncommitted files count as changed. BASE=COMMIT includes commits.")
		}
	}
	changed, err := gitFiles("diff", "-z", "--name-only", "--no-renames", "--relative", "--end-of-options", base, "--")
	if err != nil {
		return nil, fmt.Errorf("cannot tell what has changed: %w", err)
	}
	added, err := gitFiles("ls-files", "-z", "--others", "--exclude-standard")
	return slices.DeleteFunc(append(changed, added...), func(file string) bool { return !isSource(file) }), err
}
