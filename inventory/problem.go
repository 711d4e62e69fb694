package inventory

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/limit"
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
	Source  string // the line of the file without its line ending; empty if Position is zero, or after too many faults

	hidden bool // the whole line belongs to a secret
	bare   bool // Source is not set
}

// String returns up to three lines: the position and the message, the line of the file, and a caret below the position
// with the hint. Secrets in the line are masked, and a very long line is left out.
func (p Problem) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %s", p.Position, limit.Cut(p.Message))
	if p.Hint = limit.Cut(p.Hint); p.Line == 0 || p.bare || len(p.Source) > limit.Line {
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
	runes := []rune(line)
	return strings.Map(func(r rune) rune {
		if r == '\t' {
			return r
		}
		return ' '
	}, string(runes[:min(max(col-1, 0), len(runes))]))
}

// Error has the faults of an inventory, in the order of the files. Of more than 100, it only counts the rest.
type Error struct {
	Problems []Problem

	more int
}

// beyondLimit returns the error for a file that is not checked any further.
func beyondLimit(n *node, hint, format string, args ...any) *Error {
	return &Error{Problems: []Problem{n.problem(hint, fmt.Sprintf(format, args...))}}
}

// Error returns the first problems in the format of [Problem.String], and the number of all.
func (e *Error) Error() string {
	var b strings.Builder
	shown, all := min(len(e.Problems), limit.Listed), len(e.Problems)+e.more
	for _, p := range e.Problems[:shown] {
		b.WriteString(p.String())
		b.WriteByte('\n')
	}
	if all > shown {
		fmt.Fprintf(&b, "and %d more\n", all-shown)
	}
	return b.String() + humanize.Count(all, "fault") + " in the inventory"
}

// report collects faults and warnings. It keeps only one of several equal messages for the same position.
type report struct {
	faults, warnings []Problem
	seen             map[string]bool
	tooLarge         *Error // of a file that was not read to its end
}

// maxProblems is the most faults or warnings that are described. Further ones are counted.
const maxProblems = 100

// count adds a problem to a list that is full. It is never shown, so its message is not masked.
func (r *report) count(list *[]Problem, n *node, message string) bool {
	if len(*list) < maxProblems {
		return false
	}
	r.add(list, n.brief(message))
	return true
}

// fault adds a fault at n, which may be nil. If n contains a character that only looks like ASCII, the hint names it,
// because it is the most likely cause.
func (r *report) fault(n *node, hint, format string, args ...any) {
	message := fmt.Sprintf(format, args...)
	if r.count(&r.faults, n, message) {
		return
	}
	if sign, found := n.lookalike(); found {
		hint = strings.TrimSuffix("it has "+sign.String()+"; "+hint, "; ")
	}
	r.add(&r.faults, n.problem(hint, message))
}

// warn adds a warning at n, which may be nil.
func (r *report) warn(n *node, hint, format string, args ...any) {
	if message := fmt.Sprintf(format, args...); !r.count(&r.warnings, n, message) {
		r.add(&r.warnings, n.problem(hint, message))
	}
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
	list := r.faults[:min(len(r.faults), maxProblems)]
	sortProblems(list, order)
	return &Error{Problems: slices.Clone(list), more: len(r.faults) - len(list)}
}

// shownWarnings returns the first warnings, and then one that counts the others.
func (r *report) shownWarnings(order map[string]int) []Problem {
	sortProblems(r.warnings[:min(len(r.warnings), maxProblems)], order)
	if more := len(r.warnings) - limit.Listed; more > 0 {
		return append(slices.Clone(r.warnings[:limit.Listed]), Problem{Message: fmt.Sprintf("and %d more", more)})
	}
	return r.warnings
}

func sortProblems(list []Problem, order map[string]int) {
	slices.SortStableFunc(list, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(order[a.File], order[b.File]), cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column))
	})
}
