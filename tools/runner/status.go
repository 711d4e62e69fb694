package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	resultsFile = "test/results.txt"
	resultsHead = "# The latest result of each suite: see make test-status. Only tools/runner writes this file.\n"
	sumPrefix   = "# checksum "
)

// An entry is a line of the results file.
type entry struct{ result, hash, date, took string }

// readResults returns the entries by suite.
func readResults() (map[string]entry, error) {
	text, err := os.ReadFile(resultsFile)
	if err != nil {
		return nil, err
	}
	body, sum, _ := strings.Cut(string(text), sumPrefix)
	if len(text) > 0 && sum != checksum([]byte(body))+"\n" {
		return nil, fmt.Errorf("%s was edited or merged by hand: take one version of it from git, and run the suites again", resultsFile)
	}
	entries := map[string]entry{}
	for line := range strings.Lines(strings.TrimPrefix(body, resultsHead)) {
		if f := strings.Fields(line); len(f) == 5 {
			entries[f[0]] = entry{f[1], f[2], f[3], f[4]}
		}
	}
	return entries, nil
}

// writeResult replaces the entry of a suite, and drops those of suites that have left the table.
func writeResult(table []suite, name string, e entry) (err error) {
	lock, err := os.Open(reports) // another runner may be recording other suites
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return err
	}
	entries, err := readResults()
	if err != nil {
		return err
	}
	entries[name] = e
	var lines []string
	for _, s := range table {
		if e, ok := entries[s.name]; ok {
			lines = append(lines, fmt.Sprintf("%-14s %-6s %s %s %s\n", s.name, e.result, e.hash, e.date, e.took))
		}
	}
	slices.Sort(lines)
	body := resultsHead + strings.Join(lines, "")
	return replaceFile(resultsFile, []byte(body+sumPrefix+checksum([]byte(body))+"\n"))
}

// verdict returns what a task has shown about its whole suite, or "" for nothing.
func (t *task) verdict() string {
	incomplete := func(r *result) bool { return r.interrupted || r.has(func(o *outcome) bool { return o.leftOut }) }
	switch {
	case slices.ContainsFunc(t.results, (*result).failed):
		return "failed"
	case t.partial || len(t.results) < len(t.jobs) || slices.ContainsFunc(t.results, incomplete):
		return ""
	case slices.ContainsFunc(t.results, (*result).isFlaky):
		return "flaky"
	}
	return "passed"
}

// settle records the verdict of a task.
func (r *runner) settle(t *task) error {
	verdict := t.verdict()
	if !r.record {
		return nil
	}
	remark := func(why string) {
		if line := t.name + " is not recorded: " + why; !slices.Contains(r.remarks, line) {
			r.remark(line)
		}
	}
	if len(t.settings) > 0 && (verdict == "" || os.Getenv(binaryVariable) != "") { // another program says nothing about this source
		remark("it ran with " + strings.Join(t.settings, " "))
		return nil
	}
	if verdict == "" {
		return nil
	}
	now, err := readSource()
	if err != nil {
		return err
	}
	if now.hashOf(r.table[r.row(t.name)]) != t.hash {
		remark("its inputs changed while it ran")
		return nil
	}
	return writeResult(r.table, t.name, entry{verdict, t.hash, time.Now().UTC().Format(time.DateOnly), t.progress.spent().Round(time.Second).String()})
}

// state returns passed, flaky, failed, stale or never run.
func (e entry) state(hash string) string {
	switch e.hash {
	case "":
		return "never run"
	case hash:
		return e.result
	}
	return "stale"
}

// status prints one row for each suite.
func (r *runner) status() error {
	entries, err := readResults()
	if err != nil {
		return err
	}
	for _, s := range r.table {
		e := entries[s.name]
		state, last := e.state(r.src.hashOf(s)), ""
		switch state {
		case "never run":
		case "stale":
			last = fmt.Sprintf("%s, took %s, %s on other inputs", e.date, e.took, e.result)
		default:
			last = e.date + ", took " + e.took
		}
		fmt.Fprintln(r.out, strings.TrimSpace(fmt.Sprintf("%-14s %-10s %s", s.name, state, last)))
	}
	return nil
}
