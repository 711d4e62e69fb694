package ui

import (
	"bufio"
	"io"
	"strings"

	"github.com/olekukonko/tablewriter/pkg/twwidth"
)

// longTable is the number of rows above which a table is written by writeLong. The library needs 50 seconds and 1.5 GB for
// a million rows.
const longTable = 1000

// writeLong prints the same lines as [table.render] does for cells of one line, without keeping them in memory.
func (t *Table) writeLong(w io.Writer, s Screen, shown []int) error {
	titles, widths := make([]string, len(t.Columns)), make([]int, len(t.Columns))
	for _, c := range shown {
		titles[c], widths[c] = t.Columns[c].Title, cellWidth(t.Columns[c].Title)
		for _, row := range t.Rows {
			widths[c] = max(widths[c], cellWidth(row[c]))
		}
	}
	var b []byte
	line := func(row []string) string {
		b = b[:0]
		for _, c := range shown {
			before, after := 0, widths[c]-cellWidth(row[c])
			if t.Columns[c].Right {
				before, after = after, before
			}
			b = appendSpaces(append(appendSpaces(b, before), row[c]...), after+columnGap)
		}
		return strings.TrimRight(string(b), " ")
	}
	out := bufio.NewWriter(w)
	_, _ = out.WriteString(line(titles) + "\n") // Flush returns the same error
	for i, row := range t.Rows {
		_, _ = out.WriteString(s.Paint(t.tones[i], line(row)))
		_ = out.WriteByte('\n')
	}
	return out.Flush()
}

func appendSpaces(b []byte, n int) []byte {
	for range n {
		b = append(b, ' ')
	}
	return b
}

// cellWidth returns the columns that a text needs on a terminal.
func cellWidth(text string) int {
	for i := range len(text) {
		if text[i] < ' ' || text[i] > '~' {
			return twwidth.Width(text)
		}
	}
	return len(text)
}
