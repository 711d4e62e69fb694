package inventory

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/secret"
)

// Position is a place in an inventory file. Line and Column start at 1, and Column counts characters. The zero Position
// belongs to a value that is not from a file.
type Position struct {
	File         string
	Line, Column int
}

// String returns "file:line:column", or "inventory" for the zero Position.
func (p Position) String() string {
	if p.File == "" {
		return "inventory"
	}
	return fmt.Sprintf("%s:%d:%d", p.File, p.Line, p.Column)
}

// Problem is a fault or a warning, with its position in the inventory.
type Problem struct {
	Position
	Message string // what is wrong, in one line
	Hint    string // how to fix it; may be empty
	Source  string // the line of the file without its line ending; empty if Position is zero

	hidden bool // the whole line belongs to a secret
}

// String returns up to three lines: the position and the message, the line of the file, and a caret below the position
// with the hint. Secrets in the line are masked.
func (p Problem) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %s", p.Position, p.Message)
	if p.Line == 0 {
		if p.Hint != "" {
			fmt.Fprintf(&b, "\n      | %s", p.Hint)
		}
		return b.String()
	}
	line := secret.Text(secret.YAML, p.Source)
	if p.hidden {
		line = strings.TrimSuffix(p.Source, strings.TrimLeft(p.Source, " \t")) + secret.Masked
	}
	fmt.Fprintf(&b, "\n%5d | %s\n      | %s^", p.Line, line, caretIndent(p.Source, p.Column))
	if p.Hint != "" {
		b.WriteString(" " + p.Hint)
	}
	return b.String()
}

// caretIndent returns the white space that puts a caret below column col of line. It keeps tabs.
func caretIndent(line string, col int) string {
	var b strings.Builder
	n := 1
	for _, r := range line {
		if n >= col {
			break
		}
		if r == '\t' {
			b.WriteByte('\t')
		} else {
			b.WriteByte(' ')
		}
		n++
	}
	return b.String()
}

// Error has all faults of an inventory, in the order of the files.
type Error struct{ Problems []Problem }

// Error returns all problems in the format of [Problem.String], and their number.
func (e *Error) Error() string {
	var b strings.Builder
	for _, p := range e.Problems {
		b.WriteString(p.String())
		b.WriteByte('\n')
	}
	return b.String() + humanize.Count(len(e.Problems), "fault") + " in the inventory"
}

// report collects faults and warnings. It keeps only one of several equal messages for the same position.
type report struct {
	faults, warnings []Problem
	seen             map[string]bool
}

// fault adds a fault at n, which may be nil. If n contains a character that only looks like ASCII, the hint names it,
// because it is the most likely cause.
func (r *report) fault(n *node, hint, format string, args ...any) {
	if sign, found := n.lookalike(); found {
		hint = strings.TrimSuffix("it has "+sign.String()+"; "+hint, "; ")
	}
	r.add(&r.faults, n.problem(hint, fmt.Sprintf(format, args...)))
}

// warn adds a warning at n, which may be nil.
func (r *report) warn(n *node, hint, format string, args ...any) {
	r.add(&r.warnings, n.problem(hint, fmt.Sprintf(format, args...)))
}

func (r *report) add(list *[]Problem, p Problem) {
	key := p.Position.String() + p.Message
	if r.seen[key] {
		return
	}
	if r.seen == nil {
		r.seen = make(map[string]bool)
	}
	r.seen[key] = true
	*list = append(*list, p)
}

// err returns the faults as an [*Error], or nil. order has the position of each file on the command line.
func (r *report) err(order map[string]int) error {
	if len(r.faults) == 0 {
		return nil
	}
	sortProblems(r.faults, order)
	return &Error{Problems: r.faults}
}

func sortProblems(list []Problem, order map[string]int) {
	slices.SortStableFunc(list, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(order[a.File], order[b.File]), cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column))
	})
}
