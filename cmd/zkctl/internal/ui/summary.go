package ui

import (
	"fmt"
	"strings"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/install"
)

// A summary holds what the console of a run on the hosts prints later.
type summary struct {
	on      bool
	verbose bool // print each change instead of counting it

	hosts    []string       // with counted changes, in the order of their first one
	changes  map[string]int // by host
	failures []install.Event
}

// Summarize makes the console count the changes of each host instead of printing each, unless verbose is true or the
// change has a risk. It also keeps back the reasons of failures, which the error of the run usually has. The caller
// must call [Console.Explain].
func (c *Console) Summarize(verbose bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.summary = summary{on: true, verbose: verbose, changes: make(map[string]int)}
}

// Explain prints the reasons of the failures so far, except those that err has. The caller prints err, which may be nil.
func (c *Console) Explain(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	told := ""
	if err != nil {
		told = err.Error()
	}
	for _, e := range c.summary.failures {
		if !strings.Contains(told, e.Error) {
			c.settle()
			fmt.Fprintf(c.out, "%-9s %s: %s\n", e.Phase, hostOf(e), strings.ReplaceAll(e.Error, "\n", "; "))
			told += "\n" + e.Error
		}
	}
	c.summary.failures = nil
}

// withoutReason returns an event without the reason of its failure, and keeps that for [Console.Explain].
func (s *summary) withoutReason(e install.Event) install.Event {
	if s.on && e.Kind == install.Failed {
		s.failures = append(s.failures, e)
		e.Error = ""
	}
	return e
}

// isChange reports whether an event says that a change was made.
func isChange(e install.Event) bool {
	return e.Phase == install.PhaseApply && e.Kind == install.Done && e.What != ""
}

// count counts a change, and reports whether it did. It ignores other events.
func (s *summary) count(e install.Event) bool {
	if !s.on || s.verbose || !isChange(e) || e.Risk != "" {
		return false
	}
	s.hosts = lists.Add(s.hosts, e.Host)
	s.changes[e.Host]++
	return true
}

// printChanges prints one line for each host with counted changes.
func (c *Console) printChanges() {
	for _, host := range c.summary.hosts {
		fmt.Fprintln(c.out, eventLine(install.Event{Phase: install.PhaseApply, Host: host, What: "made " + humanize.Count(c.summary.changes[host], "change")}))
	}
	c.summary.hosts = nil
	clear(c.summary.changes)
}
