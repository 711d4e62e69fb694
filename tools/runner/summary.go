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
	var b strings.Builder
	r.printFailures(&b, func(text string) string { return text })
	word := "ok"
	switch {
	case r.failed():
		word = "FAIL"
	case r.interrupted:
		word = "stop"
	case r.count("pass") == 0 && r.command == "":
		word = "skip"
	}
	fmt.Fprintf(&b, "%-4s  %-52s %6.1fs", word, r.name, r.took.Seconds())
	if r.command == "" && r.sampled == "" {
		fmt.Fprintf(&b, "  %d passed, %d skipped", r.count("pass"), r.count("skip"))
	}
	fmt.Fprintln(w, b.String())
}

func (r *result) printFailures(w io.Writer, cut func(string) string) {
	if !r.failed() {
		return
	}
	for _, o := range r.tests {
		if o.action == "fail" || o.action == "" && o.output.Len() > 0 && !r.interrupted {
			fmt.Fprintf(w, "--- FAIL: %s %s\n%s", r.dir, o.name, cut(o.output.String()))
		}
	}
	if r.err != nil && !r.interrupted {
		fmt.Fprintf(w, "--- %s: %v\n%s", r.name, r.err, cut(r.output.String()))
	}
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
func summary(name string, results []*result, remarks []string, took time.Duration) string {
	var b strings.Builder
	results = slices.SortedFunc(slices.Values(results), func(x, y *result) int { return cmp.Compare(y.took, x.took) })
	if len(results) > 1 {
		fmt.Fprintf(&b, "\n%s: the slowest (CPU time is without daemons and hosts)\n", name)
		for _, r := range results[:min(10, len(results))] {
			fmt.Fprintf(&b, "  %-52s %5.0fs  CPU %4.0fs\n", r.name, r.took.Seconds(), r.cpu.Seconds())
		}
	}
	var passed, skipped, failed int
	for _, r := range results {
		r.printFailures(&b, excerpt)
		for _, o := range r.tests {
			if o.isFlaky() {
				fmt.Fprintf(&b, "flaky: %s %s %s\n", r.dir, o.name, o.flaky)
			}
		}
		passed, skipped = passed+r.count("pass"), skipped+r.count("skip")
		if r.failed() {
			failed += max(r.count("fail"), 1)
		} else if r.command != "" && !r.interrupted {
			passed++
		}
	}
	for _, line := range remarks {
		fmt.Fprintln(&b, line)
	}
	fmt.Fprintf(&b, "%s took %v\n%d passed, %d failed, %d skipped\n", name, took.Round(time.Second), passed, failed, skipped)
	return b.String()
}
