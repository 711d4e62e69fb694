package config

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"

	"github.com/zkctl/zkctl/pkg/textfile"
)

// Property is a key of a properties file with its value and line (from 1). Key and value are
// unescaped but not trimmed.
type Property struct {
	Key, Value string
	Line       int
}

// SyntaxError is an invalid line of a properties file.
type SyntaxError struct {
	Line    int // from 1
	Problem string
}

func (e *SyntaxError) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Problem) }

// ParseProperties parses text like java.util.Properties.load(InputStream): ISO-8859-1, "#" and "!"
// comments, a key ends at "=", ":" or a blank, a backslash at the end of a line joins the next one,
// and the escapes \t, \n, \r, \f and \uXXXX. Before that, [textfile.Decode] removes byte order
// marks and decodes UTF-16. The properties are in file order, including repeated keys (Java uses
// the last one). Invalid lines are reported, and the others are still returned.
func ParseProperties(text []byte) ([]Property, []*SyntaxError) {
	var props []Property
	var bad []*SyntaxError
	s := scanner{text: textfile.Decode(text), line: 1}
	for {
		logical, line, ok := s.next()
		if !ok {
			return props, bad
		}
		rawKey, rawValue := splitProperty(logical)
		key, errKey := unescape(rawKey)
		value, errValue := unescape(rawValue)
		if errKey != nil || errValue != nil {
			bad = append(bad, &SyntaxError{Line: line, Problem: `\u is not followed by four hexadecimal digits`})
			continue
		}
		props = append(props, Property{Key: key, Value: value, Line: line})
	}
}

// scanner returns logical lines. A natural line that ends in an odd number of backslashes continues
// in the next one.
type scanner struct {
	text  []byte
	pos   int
	line  int // number of the natural line at pos
	start int // start of the last logical line; it ends at pos
}

func (s *scanner) next() (logical []byte, line int, ok bool) {
	for s.pos < len(s.text) {
		s.start = s.pos
		part := bytes.TrimLeft(s.natural(), " \t\f")
		line = s.line - 1
		if len(part) == 0 || part[0] == '#' || part[0] == '!' {
			continue
		}
		var joined []byte
		for continues(part) && s.pos <= len(s.text) {
			joined = append(joined, part[:len(part)-1]...)
			if s.pos == len(s.text) {
				part = nil
				break
			}
			part = bytes.TrimLeft(s.natural(), " \t\f")
			// The logical line is still empty, so this line may be a comment.
			if len(joined) == 0 && (len(part) == 0 || part[0] == '#' || part[0] == '!') {
				part = nil
				break
			}
		}
		if joined = append(joined, part...); len(joined) > 0 {
			return joined, line, true
		}
	}
	return nil, 0, false
}

// natural returns the line at pos without its terminator (\n, \r or \r\n).
func (s *scanner) natural() []byte {
	rest := s.text[s.pos:]
	s.line++
	end := bytes.IndexAny(rest, "\r\n")
	if end < 0 {
		s.pos = len(s.text)
		return rest
	}
	s.pos += end + 1
	if rest[end] == '\r' && end+1 < len(rest) && rest[end+1] == '\n' {
		s.pos++
	}
	return rest[:end]
}

// continues reports whether the line ends in an odd number of backslashes.
func continues(line []byte) bool {
	return (len(line)-len(bytes.TrimRight(line, `\`)))%2 == 1
}

// splitProperty splits a logical line at the first unescaped separator.
func splitProperty(line []byte) (key, value []byte) {
	end, escaped := 0, false
	for end < len(line) && (escaped || !isSeparator(line[end])) {
		escaped = line[end] == '\\' && !escaped
		end++
	}
	key, value = line[:end], bytes.TrimLeft(line[end:], " \t\f")
	if len(value) > 0 && (value[0] == '=' || value[0] == ':') {
		value = bytes.TrimLeft(value[1:], " \t\f")
	}
	return key, value
}

func isSeparator(c byte) bool { return strings.IndexByte("=: \t\f", c) >= 0 }

// unescape resolves escapes and converts ISO-8859-1 to UTF-8.
func unescape(raw []byte) (string, error) {
	if !slices.ContainsFunc(raw, func(c byte) bool { return c == '\\' || c >= 0x80 }) {
		return string(raw), nil
	}
	units := make([]uint16, 0, len(raw))
	for i := 0; i < len(raw); i++ {
		if raw[i] != '\\' || i+1 == len(raw) {
			units = append(units, uint16(raw[i]))
			continue
		}
		i++
		if raw[i] != 'u' {
			units = append(units, uint16(unescapeByte(raw[i])))
			continue
		}
		if i+4 >= len(raw) {
			return "", strconv.ErrSyntax
		}
		unit, err := strconv.ParseUint(string(raw[i+1:i+5]), 16, 16)
		if err != nil {
			return "", err
		}
		units = append(units, uint16(unit))
		i += 4
	}
	return string(utf16.Decode(units)), nil
}

func unescapeByte(c byte) byte {
	switch c {
	case 't':
		return '\t'
	case 'n':
		return '\n'
	case 'r':
		return '\r'
	case 'f':
		return '\f'
	}
	return c
}

// trim is Java's String.trim: it removes every character up to U+0020 from both ends.
func trim(s string) string { return strings.TrimFunc(s, func(r rune) bool { return r <= ' ' }) }
