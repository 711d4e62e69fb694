package trees

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/zkctl/zkctl/internal/acl"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/past"
	"github.com/zkctl/zkctl/pkg/plaintext"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

const (
	// foldFrom is the length from which a run is one line.
	foldFrom = 20
	// Rows wait until the runs before them have ended, and alignedRows are printed together. Above maxHeld bytes, the oldest
	// run ends early.
	alignedRows = 500
	maxHeld     = 64 << 20
)

// A logTable prints changes for people while they are read.
type logTable struct {
	out       printer
	origin    func(session past.Zxid) command.Origin
	all, diff bool
	hidden    bool // it only finds the runs

	changes int
	runFinder
	edits  editFinder
	rows   []logRow // that wait
	held   int      // about their size
	ready  []logLine
	widths [5]int
}

// A logLine has the time, the zxid, the session, the client, the operation, and the rest, which may have more lines.
type logLine [6]string

// A logRow is a change that is shown, unless it turns out to be part of a long run.
type logRow struct {
	line  logLine
	run   *run // nil if it is in none
	leads bool // it is the first of its run
}

func (r logRow) size() int { return 300 + len(r.line[5]) }

func (t *logTable) add(c past.Change) error {
	r := t.runOf(c)
	if c.Op == past.NotEmpty {
		return nil
	}
	t.changes++
	t.edits.add(c)
	if isFirstWrite(c) && r != nil && r.count >= foldFrom && !t.all {
		return nil
	}
	if c.Op == past.SetData {
		r = nil
	}
	if r == nil || r.count < foldFrom || t.all {
		row := logRow{run: r, leads: r != nil && r.count == 1}
		if !t.hidden {
			row.line = t.lineOf(c)
		}
		t.rows, t.held = append(t.rows, row), t.held+row.size()
	}
	return t.release(func(r *run) bool { return r.over(c.Time) || t.held > maxHeld })
}

// release passes on the rows before the first run that goes on. over says whether one has ended.
func (t *logTable) release(over func(*run) bool) error {
	for len(t.rows) > 0 {
		row := t.rows[0]
		if row.run != nil && !t.all {
			if !over(row.run) {
				break
			}
			t.finish(row.run)
		}
		t.rows[0], t.rows, t.held = logRow{}, t.rows[1:], t.held-row.size()
		switch {
		case t.hidden:
		case row.run == nil || row.run.count < foldFrom || t.all:
			t.ready = append(t.ready, row.line)
		case row.leads:
			t.ready = append(t.ready, t.folded(row))
		}
		if len(t.ready) >= alignedRows || row.size() > 64<<10 {
			if err := t.print(); err != nil {
				return err
			}
		}
	}
	return nil
}

// end prints all that waits.
func (t *logTable) end() error {
	t.finishAll()
	if err := t.release(func(*run) bool { return true }); err != nil {
		return err
	}
	return t.print()
}

// print prints the lines that are ready. Columns never become narrower.
func (t *logTable) print() error {
	lines := t.ready
	if t.ready = nil; len(lines) > 0 && t.widths[0] == 0 {
		lines = append([]logLine{{"TIME", "ZXID", "SESSION", "CLIENT", "OP", "PATH\n"}}, lines...)
	}
	for _, line := range lines {
		for i := range t.widths {
			t.widths[i] = max(t.widths[i], utf8.RuneCountInString(line[i]))
		}
	}
	for _, line := range lines {
		for i, width := range t.widths {
			fmt.Fprintf(t.out, "%-*s  ", width, line[i])
		}
		if _, err := t.out.WriteString(line[5]); err != nil {
			return err
		}
	}
	return nil
}

func (t *logTable) lineOf(c past.Change) logLine {
	session, who := "-", "the servers"
	if c.Session != 0 {
		session, who = sessionText(int64(c.Session)), clientText(t.origin(c.Session))
	}
	rest := fmt.Sprintf("%s (%s)\n", t.out.text(c.Path), t.out.text(details(c)))
	if t.diff && c.Op != past.SetACL {
		rest += t.valueDiff(c)
	}
	return logLine{humanize.Zoned(c.Time.Local(), "2006-01-02 15:04:05.000"), c.Zxid.String(), session, who, string(c.Op), rest} //nolint:gosmopolitan // for a person
}

func clientText(o command.Origin) string {
	switch {
	case o.Address != "" && o.Login != "":
		return plaintext.Of(o.Login + "@" + o.Address)
	case o.Address == "" && o.Server != "":
		return "via " + o.Server
	}
	return cmp.Or(plaintext.Of(o.Address), "-")
}

// details says what a change did, in a few words.
func details(c past.Change) string {
	size := func(z *past.Znode) string { return humanize.Size(int64(len(z.Data))) }
	switch {
	case c.Op == past.SetData && c.Old != nil && c.New != nil:
		return fmt.Sprintf("%s -> %s, version %d", size(c.Old), size(c.New), c.New.Stat.Version)
	case c.Op == past.SetACL && c.Old != nil && c.New != nil:
		return strings.Join(acl.Texts(c.Old.ACL), ",") + " -> " + strings.Join(acl.Texts(c.New.ACL), ",")
	}
	z := cmp.Or(c.New, c.Old, &past.Znode{})
	text := size(z)
	if z.Kind != tree.Persistent {
		text += ", " + kindName(z.Kind)
	}
	return text + causeText(causeOf(c))
}

func causeText(cause string) string {
	if cause == "" {
		return ""
	}
	return ", " + strings.ReplaceAll(cause, "-", " ")
}

// valueDiff returns the lines that show how the data changed.
func (t *logTable) valueDiff(c past.Change) string {
	old, current := cmp.Or(c.Old, &past.Znode{}).Data, cmp.Or(c.New, &past.Znode{}).Data
	if bytes.Equal(old, current) {
		return ""
	}
	if !byLines(old, current) {
		return fmt.Sprintf("    %s -> %s\n", sideOf(&entry{data: old}), sideOf(&entry{data: current}))
	}
	if end := []byte("\n"); !bytes.HasSuffix(old, end) && !bytes.HasSuffix(current, end) {
		old, current = asLines(old), asLines(current)
	}
	var b strings.Builder
	for line := range strings.Lines(t.out.lines(changedLines(old, current))) {
		if b.Len() > 0 || !strings.HasPrefix(line, "@@ -1,") && !strings.HasPrefix(line, "@@ -0,") { // it begins at the top
			b.WriteString("    " + line)
		}
	}
	return b.String()
}

// asLines returns text with a newline at its end, unless it is empty.
func asLines(text []byte) []byte {
	if len(text) == 0 {
		return nil
	}
	return append(bytes.Clone(text), '\n')
}

// folded returns the line for the run that a row leads.
func (t *logTable) folded(row logRow) logLine {
	r, line := row.run, row.line
	what := fmt.Sprintf("%d znodes below it", r.count)
	switch {
	case r.steps:
		what = fmt.Sprintf("%d steps that raise counters of sequential znodes", r.count/2)
	case r.withTop:
		what = fmt.Sprintf("%d znodes at and below it", r.count)
	}
	top := r.top
	if r.steps && r.withTop {
		top = strings.TrimSuffix(top, "/"+stepName)
	}
	span := "one transaction"
	if r.last != r.first {
		span = fmt.Sprintf("%v up to %v", max(r.seen.Sub(r.began), 0), r.last)
	}
	line[5] = fmt.Sprintf("%s (%s%s, in %s)\n", t.out.text(cmp.Or(top, "/")), what, causeText(r.cause), span)
	return line
}
