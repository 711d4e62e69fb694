package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// print writes the line of a job, and the whole output of its failures.
func (r *result) print(w io.Writer) {
	r.printFailures(w, func(text string) string { return text })
	word := "ok"
	if r.err != nil {
		word = "FAIL"
	} else if r.count("pass") == 0 {
		word = "skip"
	}
	fmt.Fprintf(w, "%-4s  %-40s %6.1fs  %d passed, %d skipped\n", word, r.name, r.took.Seconds(), r.count("pass"), r.count("skip"))
}

func (r *result) printFailures(w io.Writer, cut func(string) string) {
	if r.err == nil {
		return
	}
	for _, o := range r.tests {
		if o.action == "fail" || o.action == "" && o.output.Len() > 0 {
			fmt.Fprintf(w, "--- FAIL: %s %s\n%s", r.dir, o.name, cut(o.output.String()))
		}
	}
	fmt.Fprintf(w, "--- %s: %v\n%s", r.name, r.err, cut(r.output.String()))
}

// excerpt shortens the output of a test. Its error can be anywhere between its progress and the logs of its
// servers, so both ends of each message remain: an error begins with its cause, and a log ends with it.
func excerpt(text string) string {
	var lines, message []string
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, "        ") || strings.Contains(line, "FAIL: ") { // package testing indents the further lines of a message
			lines, message = append(lines, ends(message, 3, 8)...), nil
		}
		message = append(message, fmt.Sprintf("%.400s\n", strings.TrimSuffix(line, "\n")))
	}
	return strings.Join(ends(append(lines, ends(message, 3, 8)...), 20, 50), "")
}

func ends(lines []string, head, tail int) []string {
	if len(lines) <= head+tail {
		return lines
	}
	return slices.Replace(lines, head, len(lines)-tail, "    ...\n")
}

// summary returns the last lines of a run.
func summary(name string, results []*result, took time.Duration) string {
	var b strings.Builder
	slices.SortFunc(results, func(x, y *result) int { return cmp.Compare(y.took, x.took) })
	fmt.Fprintf(&b, "\n%s: the slowest packages (CPU time is without daemons and hosts)\n", name)
	for _, r := range results[:min(10, len(results))] {
		fmt.Fprintf(&b, "  %-40s %5.0fs  CPU %4.0fs\n", r.name, r.took.Seconds(), r.cpu.Seconds())
	}
	var passed, skipped, failed int
	for _, r := range results {
		r.printFailures(&b, excerpt)
		passed, skipped = passed+r.count("pass"), skipped+r.count("skip")
		if r.err != nil {
			failed += max(r.count("fail"), 1)
		}
	}
	fmt.Fprintf(&b, "%s: %d passed, %d skipped, %d failed in %v\n", name, passed, skipped, failed, took.Round(time.Second))
	return b.String()
}
