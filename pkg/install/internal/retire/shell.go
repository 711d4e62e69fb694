package retire

import (
	"regexp"
	"strings"
)

// logicalLines splits a script or a unit into lines with their line breaks. A line that ends with a backslash includes the next.
func logicalLines(text string) []string {
	var all []string
	continued := false
	for line := range strings.Lines(text) {
		comment := !continued && strings.HasPrefix(strings.TrimSpace(line), "#")
		if continued {
			all[len(all)-1] += line
		} else {
			all = append(all, line)
		}
		continued = !comment && strings.HasSuffix(strings.TrimRight(line, "\r\n"), `\`)
	}
	return all
}

// A span is a part of a line.
type span struct{ start, end int }

// keywords matches what may stand before a command.
var keywords = regexp.MustCompile(`^(\s|\\\n|(if|then|elif|else|while|until|do|!|\{)\s)*`)

// commandsIn returns the pipelines of a line of shell, and false if a quotation does not end. For cron, % ends the line.
func commandsIn(line string, cron bool) ([]span, bool) {
	var all []span
	start := 0
	cut := func(end int) {
		from := start + len(keywords.FindString(line[start:end]))
		if text := strings.TrimRight(line[from:end], " \t"); text != "" {
			all = append(all, span{from, from + len(text)})
		}
		start = end + 1
	}
	for i := 0; i < len(line); i++ {
		if end := skip(line, i); end < 0 {
			return nil, false
		} else if end > i {
			i = end
			continue
		}
		switch c := line[i]; {
		case c == '%' && cron, c == '#' && (i == start || line[i-1] == ' ' || line[i-1] == '\t'):
			cut(i)
			return all, true
		case strings.HasPrefix(line[i:], "||"):
			cut(i)
			i++
			start++
		case separates(line, i):
			cut(i)
		}
	}
	cut(len(line))
	return all, true
}

// separates reports whether the character at i ends a command. The & of a redirection does not.
func separates(line string, i int) bool {
	if line[i] == '&' {
		return !strings.HasPrefix(line[i:], "&>") && (i == 0 || !strings.Contains("<>|", line[i-1:i]))
	}
	return strings.Contains(";()", line[i:i+1])
}

// skip returns the last index of the quotation, escape or substitution that begins at i. It returns i if none begins there, and
// -1 if it does not end.
func skip(line string, i int) int {
	var closer byte
	from := i + 1
	switch c := line[i]; {
	case c == '\\':
		return min(i+1, len(line)-1)
	case c == '\'' || c == '"' || c == '`':
		closer = c
	case strings.HasPrefix(line[i:], "$("):
		closer, from = ')', i+2
	case strings.HasPrefix(line[i:], "${"):
		closer, from = '}', i+2
	default:
		return i
	}
	for j := from; j < len(line); j++ {
		switch c := line[j]; {
		case c == closer:
			return j
		case closer == '\'', closer == '"' && c == '\'':
		default:
			if j = skip(line, j); j < 0 {
				return -1
			}
		}
	}
	return -1
}

// groupEnd returns where [closing] follows the commands at the start of text, or -1.
func groupEnd(text string) int {
	for i := 0; i < len(text); i++ {
		if strings.HasPrefix(text[i:], closing) {
			return i
		}
		if i = skip(text, i); i < 0 {
			break
		}
	}
	return -1
}

// shellOption matches the end of su -c, sh -lc and the like.
var shellOption = regexp.MustCompile(`\s(-[a-z]*c\s+|--command[=\s]+)$`)

// nested returns the quoted script that a command gives to a shell, if it has a wanted command among others.
func (s span) nested(line string, wanted func(string) bool) (span, bool) {
	for i := s.start; i < s.end; i++ {
		end := skip(line, i)
		if end < 0 {
			break
		}
		if (line[i] == '\'' || line[i] == '"') && shellOption.MatchString(line[s.start:i]) {
			inner, _ := commandsIn(line[i+1:end], false)
			return span{i + 1, end}, len(inner) > 1 && wanted(line[i+1:end]) && !strings.Contains(line[i:end], `\"`)
		}
		i = end
	}
	return span{}, false
}
