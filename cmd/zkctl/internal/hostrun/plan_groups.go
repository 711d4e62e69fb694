package hostrun

import (
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/install"
)

// ownName stands for the name of each server while lines are compared. No name or path contains it.
const ownName = "\x00"

// maxDifferences is the number of lines in which the new files of servers in one group may differ.
const maxDifferences = 3

// A planPart has the changes of one server, or those that concern a whole machine with several servers.
type planPart struct {
	name  string
	lines []planLine
}

// planLine is one change or start.
type planLine struct{ what, diff string }

// planParts splits a plan into its parts.
func planParts(plan install.Plan) []planPart {
	var parts []planPart
	for _, h := range plan.Hosts {
		names := []string{""}
		if len(h.Servers) > 1 {
			names = append(names, h.Servers...)
		}
		for _, name := range names {
			part := planPart{name: name}
			for _, c := range h.Changes {
				if len(h.Servers) <= 1 || c.Server == name {
					part.lines = append(part.lines, planLine{c.What, c.Diff})
				}
			}
			for _, s := range h.Starts {
				if len(h.Servers) <= 1 || s.Server == name {
					part.lines = append(part.lines, planLine{what: s.What()})
				}
			}
			if name == "" {
				part.name = h.Host
			}
			if len(h.Servers) <= 1 || name != "" || len(part.lines) > 0 {
				parts = append(parts, part)
			}
		}
	}
	return parts
}

// A planGroup has parts with the same changes, except for names, and for a few lines of new files.
type planGroup []planPart

func groupPlan(plan install.Plan) []planGroup {
	var groups []planGroup
	for _, part := range planParts(plan) {
		at := slices.IndexFunc(groups, func(g planGroup) bool { return g[0].like(part) })
		if at < 0 {
			groups = append(groups, planGroup{part})
		} else {
			groups[at] = append(groups[at], part)
		}
	}
	return groups
}

// neutral replaces the part's name in a line.
func (p planPart) neutral(line string) string {
	isWord := func(text string, at int) bool {
		if at < 0 || at >= len(text) {
			return false
		}
		c := text[at]
		return c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z'
	}
	var b strings.Builder
	for {
		at := strings.Index(line, p.name)
		if at < 0 || p.name == "" {
			return b.String() + line
		}
		end := at + len(p.name)
		if isWord(line, at-1) || isWord(line, end) {
			b.WriteString(line[:end])
		} else {
			b.WriteString(line[:at] + ownName)
		}
		line = line[end:]
	}
}

// same reports whether two lines differ at most in the names of their servers.
func (p planPart) same(line string, o planPart, other string) bool {
	return line == other || p.neutral(line) == o.neutral(other)
}

// like reports whether two parts can be shown together.
func (p planPart) like(o planPart) bool {
	return slices.EqualFunc(p.lines, o.lines, func(a, b planLine) bool {
		if !p.same(a.what, o, b.what) || a.isNew() != b.isNew() {
			return false
		}
		differences := 0
		equal := slices.EqualFunc(splitDiff(a.diff), splitDiff(b.diff), func(x, y string) bool {
			if isContext(x) && isContext(y) || p.same(x, o, y) {
				return true
			}
			differences++
			return a.isNew()
		})
		return equal && differences <= maxDifferences
	})
}

// isNew reports whether the line is about a file that does not exist yet.
func (l planLine) isNew() bool { return strings.HasPrefix(l.diff, "--- /dev/null\n") }

// splitDiff returns the lines of a diff.
func splitDiff(diff string) []string {
	if diff == "" {
		return nil
	}
	return strings.Split(strings.TrimSuffix(diff, "\n"), "\n")
}

// isContext reports whether a line of a diff is no change.
func isContext(line string) bool {
	return strings.HasPrefix(line, " ") || strings.HasPrefix(line, "@@ ")
}

func (g planGroup) names() string {
	return humanize.List(lists.Map(g, func(p planPart) string { return p.name }))
}

// braces returns the names in the form that a shell expands, such as {zk1,zk2}.
func (g planGroup) braces() string {
	return "{" + strings.Join(lists.Map(g, func(p planPart) string { return p.name }), ",") + "}"
}

// hidesFiles reports whether PrintPlan leaves out the content of new files.
func hidesFiles(plan install.Plan) bool {
	return slices.ContainsFunc(planParts(plan), func(p planPart) bool { return slices.ContainsFunc(p.lines, planLine.isNew) })
}

// common returns the line that all parts have, or "" if it differs in more than the names. line returns the line of a
// part.
func (g planGroup) common(line func(planPart) string) string {
	first := line(g[0])
	switch {
	case !slices.ContainsFunc(g, func(p planPart) bool { return line(p) != first }):
		return first
	case !slices.ContainsFunc(g, func(p planPart) bool { return !g[0].same(first, p, line(p)) }):
		return strings.ReplaceAll(g[0].neutral(first), ownName, g.braces())
	}
	return ""
}

// what returns the text of a line of the group.
func (g planGroup) what(i int) string {
	what := g.common(func(p planPart) string { return p.lines[i].what })
	return strings.NewReplacer("server "+g.braces(), "each server", " of "+g.braces(), " of each server").Replace(what)
}

// write shows the changes of the group: new files by name and size, and changed ones as diffs.
func (g planGroup) write(out io.Writer, s ui.Screen) {
	fmt.Fprintf(out, "\n%s\n", s.Paint(ui.ToneLead, g.names()))
	if len(g[0].lines) == 0 {
		fmt.Fprintln(out, "  nothing to do")
	}
	for i, l := range g[0].lines {
		what := g.what(i)
		if !l.isNew() {
			fmt.Fprintf(out, "  %s\n", what)
			printDiff(out, s, g.diff(i))
			continue
		}
		if file := strings.TrimPrefix(g.common(func(p planPart) string { return splitDiff(p.lines[i].diff)[1] }), "+++ "); path.IsAbs(file) { // not a crontab
			what = fmt.Sprintf("create %s (%s)", file, humanize.Count(len(splitDiff(l.diff))-3, "line"))
		}
		fmt.Fprintf(out, "  %s%s\n", what, g.differences(i))
	}
}

// diff returns the diff of a changed file. Unchanged lines that are not the same everywhere are left out.
func (g planGroup) diff(i int) string {
	var b strings.Builder
	for n, line := range splitDiff(g[0].lines[i].diff) {
		if !strings.HasPrefix(line, "@@ ") {
			line = g.common(func(p planPart) string { return splitDiff(p.lines[i].diff)[n] })
		}
		if line == "" {
			line = " ..."
		}
		b.WriteString(line + "\n")
	}
	return b.String()
}

// differences returns the lines in which a new file differs between the parts, such as ": 1 on zk1, 2 on zk2".
func (g planGroup) differences(i int) string {
	var out []string
	for n := range splitDiff(g[0].lines[i].diff) {
		line := func(p planPart) string { return splitDiff(p.lines[i].diff)[n] }
		if g.common(line) != "" {
			continue
		}
		var on lists.Groups // the names of the parts with a line
		for _, p := range g {
			on.Add(p.name, line(p))
		}
		for _, l := range on.Keys {
			out = append(out, strings.Trim(strings.TrimPrefix(l, "+"), " ,")+" on "+humanize.List(on.Values[l]))
		}
	}
	if len(out) == 0 {
		return ""
	}
	return ": " + strings.Join(out, ", ")
}
