package top

import (
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/rivo/uniseg"

	"github.com/zkctl/zkctl/internal/humanize"
)

// tone is how a text is emphasized. It only repeats what the text says.
type tone int

const (
	toneNone tone = iota
	toneGood
	toneWarn
	toneBad
	toneBold     // titles and keys
	toneSelected // the selected row
)

// span is a text without control characters, and its tone.
type span struct {
	text string
	tone tone
}

// line is one line of the screen.
type line []span

// String returns the text of the line.
func (l line) String() string {
	var b strings.Builder
	for _, s := range l {
		b.WriteString(s.text)
	}
	return b.String()
}

func (l line) width() int {
	n := 0
	for _, s := range l {
		n += width(s.text)
	}
	return n
}

// clip shortens a line that is wider than the screen.
func (l line) clip(room int) line {
	for i, s := range l {
		w := width(s.text)
		if w > room {
			return append(l[:i:i], span{clip(s.text, room), s.tone})
		}
		room -= w
	}
	return l
}

// width is the number of columns that a text needs on a terminal.
func width(s string) int {
	for i := range len(s) {
		if s[i] >= utf8.RuneSelf {
			return uniseg.StringWidth(s)
		}
	}
	return len(s) // there are no control characters in it
}

// cut returns the first columns of a text.
func cut(s string, columns int) string {
	end, state := 0, -1
	for rest := s; rest != ""; {
		var cluster string
		var w int
		cluster, rest, w, state = uniseg.FirstGraphemeClusterInString(rest, state)
		if columns -= w; columns < 0 {
			break
		}
		end += len(cluster)
	}
	return s[:end]
}

const ellipsis = "..."

// clip shortens a text to a number of columns.
func clip(s string, columns int) string {
	switch {
	case width(s) <= columns:
		return s
	case columns <= 2*len(ellipsis):
		return cut(s, max(columns, 0))
	}
	return cut(s, columns-len(ellipsis)) + ellipsis
}

// clipMiddle shortens a text, and keeps its beginning and its end, which tell most about a path.
func clipMiddle(s string, columns int) string {
	if width(s) <= columns || columns <= 3*len(ellipsis) {
		return clip(s, columns)
	}
	head := cut(s, (columns-len(ellipsis))/3)
	tail := s
	for room := columns - len(ellipsis) - width(head); width(tail) > room; {
		_, rest, _, _ := uniseg.FirstGraphemeClusterInString(tail, -1)
		tail = rest
	}
	return head + ellipsis + tail
}

// pad fills a text with spaces.
func pad(s string, columns int, right bool) string {
	fill := strings.Repeat(" ", max(columns-width(s), 0))
	if right {
		return fill + s
	}
	return s + fill
}

// wrap breaks a text into lines at spaces. Following lines are indented.
func wrap(s string, columns, indent int) []string {
	var out []string
	for width(s) > columns && columns > indent+10 {
		head := cut(s, columns+1)
		end := strings.LastIndexByte(head, ' ')
		if end <= indent {
			end = len(cut(s, columns))
		}
		out = append(out, s[:end])
		s = strings.Repeat(" ", indent) + strings.TrimPrefix(s[end:], " ")
	}
	return append(out, s)
}

const unknown = "-"

// number formats a count or a rate in at most four characters up to 999k: 0.5, 12, 4.1k, 34k.
func number(f float64) string {
	switch {
	case f < 0:
		return unknown
	case f > 0 && f < 0.05:
		return "<0.1"
	}
	for _, unit := range []string{"", "k", "M", "G"} {
		switch {
		case f < 9.95 && (unit != "" || f != math.Trunc(f)):
			return strconv.FormatFloat(f, 'f', 1, 64) + unit
		case f < 999.5:
			return strconv.FormatFloat(f, 'f', 0, 64) + unit
		}
		f /= 1000
	}
	return strconv.FormatFloat(f, 'f', 0, 64) + "T"
}

// count formats a whole number; those below 0 are not known. Up to 99999 it is exact.
func count(n int64) string {
	switch {
	case n < 0:
		return unknown
	case n < 100000:
		return strconv.FormatInt(n, 10)
	}
	return number(float64(n))
}

// millis formats a time in ms without the unit.
func millis(ms float64) string {
	switch {
	case ms < 0:
		return unknown
	case ms < 9.95 && ms != math.Trunc(ms):
		return strconv.FormatFloat(ms, 'f', 1, 64)
	}
	return strconv.FormatFloat(ms, 'f', 0, 64)
}

// size formats bytes, or bytes per second. Those below 0 are not known.
func size(n float64) string {
	switch {
	case n < 0:
		return unknown
	case n > 0 && n < 1:
		return "<1B"
	}
	return humanize.Size(int64(math.RoundToEven(n)))
}
