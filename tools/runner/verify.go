package main

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"
)

// verifyTime is how long verify may take. It starts no job later than [longestCase] before that.
const verifyTime = 15 * time.Minute

// verify runs lint, the fixed parts of the suites that a change concerns, and then a sample of their other cases.
func (r *runner) verify(ctx context.Context) error {
	changed, err := r.changedFiles()
	if err != nil {
		return err
	}
	// The suites whose own tests have changed come first, then the light ones, and then the others as the seed orders them.
	var lint, own, quick, others []suite
	for _, s := range r.table {
		switch {
		case s.name == "lint":
			lint = append(lint, s)
		case !s.wholeOnly && slices.ContainsFunc(changed, s.owns):
			s.share = 0
			own = append(own, s)
		case s.name != "layout" && (s.wholeOnly || !slices.ContainsFunc(changed, s.concerns)):
		case s.load == light:
			quick = append(quick, s)
		default:
			others = append(others, s)
		}
	}
	r.random().Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	chosen := slices.Concat(lint, own, quick, others)
	var tasks []*task
	for _, s := range chosen {
		tasks = append(tasks, r.newTask(s, map[bool]tier{false: integration, true: all}[s.wholeOnly], nil, nil))
	}
	fmt.Fprintf(r.out, "%d changed files concern %d suites.\n", len(changed), len(tasks))
	r.deadline = r.began.Add(verifyTime - longestCase)
	if err := r.runTasks(ctx, tasks); err != nil {
		return err
	}
	for _, t := range tasks {
		if len(t.results) < len(t.jobs) {
			r.remark("There was no time for all of " + t.name + ". make test-integration runs it.")
		}
	}
	jobs, err := r.drawSample(chosen)
	if err != nil || len(jobs) == 0 || !r.inTime() {
		return err
	}
	r.cases = 4 * len(changed) // a small change ends sooner
	for _, s := range chosen {
		r.args = append(r.args, s.name)
	}
	return r.runCases(ctx, jobs)
}

// owns reports whether a file belongs to one of the packages of a suite.
func (s suite) owns(file string) bool {
	dir, _, _ := strings.Cut(path.Dir(file), "/testdata")
	return matches(s.packages, dir)
}

// concerns reports whether the change of another package's file can break a suite.
func (s suite) concerns(file string) bool {
	isTest := strings.HasSuffix(file, "_test.go") || strings.Contains(file, "/testdata/")
	isDoc := path.Ext(file) == ".md" || below(file, "docs")
	return !isTest && !isDoc && !slices.ContainsFunc(s.ignores, func(folder string) bool { return below(file, folder) })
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
	changed, err := gitOfSource("diff", "-z", "--name-only", "--no-renames", "--relative", "--end-of-options", base)
	if err != nil {
		return nil, fmt.Errorf("cannot tell what has changed: %w", err)
	}
	added, err := gitOfSource("ls-files", "-z", "--others", "--exclude-standard")
	return strings.FieldsFunc(changed+added, func(r rune) bool { return r == 0 }), err
}
