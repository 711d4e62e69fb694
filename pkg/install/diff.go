package install

import (
	"fmt"
	"strings"

	"github.com/zkctl/zkctl/internal/secret"
)

// diffContext is the number of unchanged lines around a change in a diff.
const diffContext = 3

// edit is one line of a diff. Its op is ' ' for an unchanged line, '-' for a removed one and '+' for an added one.
type edit struct {
	op   byte
	text string
}

// unifiedDiff returns the difference between before and after in the format of diff -u, and the number of lines added
// and removed. Values that may be secret are hidden. The text is "" if both are equal.
func unifiedDiff(path, before, after string) (text string, added, removed int) {
	if before == after {
		return "", 0, 0
	}
	edits := diffLines(splitLines(before), splitLines(after))
	for _, e := range edits {
		switch e.op {
		case '+':
			added++
		case '-':
			removed++
		}
	}
	var b strings.Builder
	old := path
	if before == "" {
		old = "/dev/null"
	}
	updated := path
	if after == "" {
		updated = "/dev/null"
	}
	fmt.Fprintf(&b, "--- %s\n+++ %s\n", old, updated)
	mask(edits, before, after)
	writeHunks(&b, edits)
	return b.String(), added, removed
}

// mask replaces the secrets in the edits from before to after. It masks the whole texts, because a secret may have several
// lines. They are settings, or an inventory.
func mask(edits []edit, before, after string) {
	was, is := splitLines(secret.Text(secret.YAML, before)), splitLines(secret.Text(secret.YAML, after))
	for i, e := range edits {
		if e.op != '+' {
			edits[i].text, was = was[0], was[1:]
		}
		if e.op != '-' {
			if edits[i].text == e.text {
				edits[i].text = is[0]
			}
			is = is[1:]
		}
	}
}

func splitLines(s string) []string {
	if s == "" {
		return nil
	}
	return strings.Split(strings.TrimSuffix(s, "\n"), "\n")
}

// diffLines returns a shortest edit script. It computes the longest common subsequence in quadratic time, which is fine
// for files with tens of lines.
func diffLines(a, b []string) []edit {
	longest := make([][]int, len(a)+1) // of a[i:] and b[j:]
	for i := range longest {
		longest[i] = make([]int, len(b)+1)
	}
	for i := len(a) - 1; i >= 0; i-- {
		for j := len(b) - 1; j >= 0; j-- {
			if a[i] == b[j] {
				longest[i][j] = longest[i+1][j+1] + 1
			} else {
				longest[i][j] = max(longest[i+1][j], longest[i][j+1])
			}
		}
	}
	var out []edit
	i, j := 0, 0
	for i < len(a) || j < len(b) {
		switch {
		case i < len(a) && j < len(b) && a[i] == b[j]:
			out = append(out, edit{' ', a[i]})
			i, j = i+1, j+1
		case j == len(b) || i < len(a) && longest[i+1][j] >= longest[i][j+1]:
			out = append(out, edit{'-', a[i]})
			i++
		default:
			out = append(out, edit{'+', b[j]})
			j++
		}
	}
	return out
}

// writeHunks writes the changes with their context.
func writeHunks(b *strings.Builder, edits []edit) {
	for start := 0; start < len(edits); {
		if edits[start].op == ' ' {
			start++
			continue
		}
		from, to := max(0, start-diffContext), hunkEnd(edits, start)
		oldLine, newLine := 1, 1
		for _, e := range edits[:from] {
			oldLine, newLine = oldLine+b2i(e.op != '+'), newLine+b2i(e.op != '-')
		}
		oldCount, newCount := 0, 0
		for _, e := range edits[from:to] {
			oldCount, newCount = oldCount+b2i(e.op != '+'), newCount+b2i(e.op != '-')
		}
		if oldCount == 0 {
			oldLine--
		}
		if newCount == 0 {
			newLine--
		}
		fmt.Fprintf(b, "@@ -%d,%d +%d,%d @@\n", oldLine, oldCount, newLine, newCount)
		for _, e := range edits[from:to] {
			fmt.Fprintf(b, "%c%s\n", e.op, e.text)
		}
		start = to
	}
}

// hunkEnd returns the end of the hunk whose first change is at start. Changes belong to one hunk if their contexts
// touch.
func hunkEnd(edits []edit, start int) int {
	end := start + 1
	for i := start + 1; i < len(edits) && i-end <= 2*diffContext; i++ {
		if edits[i].op != ' ' {
			end = i + 1
		}
	}
	return min(len(edits), end+diffContext)
}

func b2i(b bool) int {
	if b {
		return 1
	}
	return 0
}
