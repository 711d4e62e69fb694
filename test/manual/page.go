package manual

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// A Page is a generated page in Markdown.
type Page struct{ text strings.Builder }

// NewPage begins a page. source says what to edit instead of the page.
func NewPage(title, source string) *Page {
	p := &Page{}
	p.Block("<!-- Generated from " + source + ". Do not edit: make golden rewrites it. -->")
	p.Block("# " + title)
	return p
}

// Block adds a heading or a paragraph, which is Markdown already.
func (p *Page) Block(markdown string) {
	if p.text.Len() > 0 {
		p.text.WriteString("\n")
	}
	p.text.WriteString(markdown + "\n")
}

// Table adds a table. Its cells are Markdown already.
func (p *Page) Table(head []string, rows [][]string) {
	lines := []string{tableRow(head), strings.Repeat("|---", len(head)) + "|"}
	for _, cells := range rows {
		lines = append(lines, tableRow(cells))
	}
	p.Block(strings.Join(lines, "\n"))
}

func tableRow(cells []string) string {
	var b strings.Builder
	for _, cell := range cells {
		fmt.Fprintf(&b, "| %s ", strings.ReplaceAll(cell, "|", `\|`))
	}
	return b.String() + "|"
}

// Check fails the test if the file differs from the page. With update, it writes the file instead.
func (p *Page) Check(t *testing.T, file string, update bool) {
	t.Helper()
	if update {
		testutil.Must(t, os.WriteFile(file, []byte(p.text.String()), 0o644))
		return
	}
	text := testutil.ReadFile(t, file)
	got, want := strings.Split(string(text), "\n"), strings.Split(p.text.String(), "\n")
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) || got[i] != want[i] {
			t.Errorf("%s:%d is out of date; make golden rewrites it\n page: %s\n code: %s", file, i+1, lineAt(got, i), lineAt(want, i))
			return
		}
	}
}

func lineAt(lines []string, i int) string {
	if i >= len(lines) {
		return "(the end)"
	}
	return lines[i]
}

// Escape returns Markdown that shows plain text as it is.
func Escape(text string) string {
	return strings.NewReplacer(`\`, `\\`, "*", `\*`, "`", "\\`", "<", `\<`, "~", `\~`, "$", `\$`, "](", `]\(`).Replace(text)
}

// Code returns Markdown that shows text as code.
func Code(text string) string { return "`" + text + "`" }
