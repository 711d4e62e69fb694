package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"
)

const (
	reportFile = "test/qualification.txt"
	reportHead = "The qualification of commit %s with the seed %s\n"

	passed, flaky, failed, toRun = "passed", "flaky", "failed", "to-run"
)

// A report is the result of a qualification, and its state while it is not finished.
type report struct {
	commit, seed string
	rows         map[string]row // by suite
}

// A row is the result of a suite.
type row struct {
	result, date string
	took         time.Duration
	commits      []string // on which it ran: after a fix, its failed cases run on a later one
}

func (r row) holds() bool { return r.result == passed || r.result == flaky }

// readReport returns an empty report if there is none.
func readReport() (*report, error) {
	rep := &report{rows: map[string]row{}}
	text, err := os.ReadFile(reportFile)
	if errors.Is(err, fs.ErrNotExist) {
		return rep, nil
	} else if err != nil {
		return nil, err
	}
	if _, err := fmt.Sscanf(string(text), reportHead, &rep.commit, &rep.seed); err != nil {
		return nil, fmt.Errorf("%s does not begin with its commit: restore it from git, or remove it: %w", reportFile, err)
	}
	for line := range strings.Lines(string(text)) {
		if f := strings.Fields(line); len(f) >= 5 {
			if took, err := time.ParseDuration(f[2]); err == nil {
				rep.rows[f[0]] = row{result: f[1], took: took, date: f[3], commits: f[4:]}
			}
		}
	}
	return rep, nil
}

func (rep *report) write(table []suite) error {
	const columns = "%-13s %-7s %9s  %-10s  %s\n"
	text := fmt.Appendf(nil, reportHead+"\n"+columns, rep.commit, rep.seed, "SUITE", "RESULT", "TIME", "DATE", "COMMITS")
	var total time.Duration
	for _, s := range table {
		r, ok := rep.rows[s.name]
		if !ok {
			text = fmt.Appendf(text, "%-13s %s\n", s.name, toRun)
			continue
		}
		if s.load != waiting {
			total += r.took
		}
		text = fmt.Appendf(text, columns, s.name, r.result, r.took, r.date, strings.Join(r.commits, " "))
	}
	return replaceFile(reportFile, fmt.Appendf(text, "\nRunning time: %v\n", total))
}

// qualify runs the suites that the report lacks, and after a fix those that have failed.
func (r *runner) qualify(ctx context.Context) (err error) {
	chosen, err := r.named()
	if err != nil {
		return err
	}
	if r.commit, err = frozenCommit(); err != nil {
		return fmt.Errorf("a qualification is of one commit, and %w", err)
	}
	if err := r.openReport(); err != nil {
		return err
	}
	var tasks []*task
	for _, s := range chosen {
		t, was := r.newTask(s, all, nil, nil), r.report.rows[s.name]
		switch {
		case len(t.settings) > 0:
			return fmt.Errorf("a qualification runs the suites as the table has them: unset %s, or use make test-all", strings.Join(t.settings, " "))
		case was.result == failed && slices.Contains(was.commits, r.commit):
			r.remark(s.name + " has failed on this commit: see " + reports + "/qualify.json")
		case !was.holds():
			tasks = append(tasks, t)
		}
	}
	if err := errors.Join(r.report.write(r.table), r.runTasks(ctx, tasks)); err != nil {
		return err
	}
	if ctx.Err() != nil {
		r.remark("make qualify continues where this run was interrupted.")
		return nil
	}
	if slices.ContainsFunc(chosen, func(s suite) bool { return r.report.rows[s.name].result == failed }) {
		r.remark("Commit a fix. make qualify RESUME=yes then repeats the failed cases.")
		return errFailed
	}
	r.remark("make test-status prints the report. Commit " + reportFile + ".")
	return nil
}

// openReport continues the last qualification, or begins a new one. It asks if either could lose hours or mislead.
func (r *runner) openReport() (err error) {
	if r.report, err = readReport(); err != nil {
		return err
	}
	rep := r.report
	ranHere := rep.commit == r.commit
	for _, row := range rep.rows {
		ranHere = ranHere || slices.Contains(row.commits, r.commit)
	}
	finished := !slices.ContainsFunc(r.table, func(s suite) bool { return !rep.rows[s.name].holds() })
	switch {
	case rep.commit == "" || r.resume == "no" || r.resume == "" && finished && !ranHere:
		r.report = &report{commit: r.commit, seed: r.seed, rows: map[string]row{}}
		return errors.Join(os.RemoveAll(progressDir), r.eventFile.Truncate(0))
	case r.resume == "" && !ranHere:
		return fmt.Errorf("the qualification of %s is not finished: RESUME=yes continues it on this commit, and RESUME=no begins a new one", rep.commit)
	case r.seedGiven && r.seed != rep.seed:
		return fmt.Errorf("the qualification of %s has the seed %s: RESUME=no begins a new one", rep.commit, rep.seed)
	}
	r.seed = rep.seed
	fmt.Fprintf(r.out, "The qualification of %s continues.\n", rep.commit)
	return nil
}

// record writes the result of a suite whose jobs have ended into the report.
func (r *runner) record(t *task) error {
	if r.report == nil || slices.ContainsFunc(t.results, func(res *result) bool { return res.interrupted }) {
		return nil
	}
	if now, err := frozenCommit(); now != r.commit {
		return errors.Join(fmt.Errorf("the source has changed while %s ran, so it has to run again", t.name), err, os.RemoveAll(t.progress.dir))
	}
	ended := row{result: passed, took: t.progress.spent().Round(time.Second), date: time.Now().UTC().Format(time.DateOnly), commits: t.progress.commits()}
	if slices.ContainsFunc(t.results, (*result).failed) {
		ended.result = failed
	} else if slices.ContainsFunc(t.results, (*result).isFlaky) {
		ended.result = flaky
	}
	r.report.rows[t.name] = ended
	if err := r.report.write(r.table); err != nil || !ended.holds() {
		return err
	}
	return os.RemoveAll(t.progress.dir)
}

// status prints the report, and how many commits came after it.
func (r *runner) status() error {
	rep, err := readReport()
	if err != nil {
		return err
	}
	if rep.commit == "" {
		fmt.Fprintln(r.out, "There is no report: make qualify writes one.")
		return nil
	}
	text, err := os.ReadFile(reportFile)
	if err != nil {
		return err
	}
	later, err := gitOfSource("rev-list", "--count", "--no-merges", "--full-history", rep.commit+"..HEAD")
	if err != nil { // an archive, or a shallow clone
		later = "unknown, because this checkout lacks that commit"
	}
	fmt.Fprintf(r.out, "%sCommits after %s: %s\n", text, rep.commit, later)
	return nil
}
