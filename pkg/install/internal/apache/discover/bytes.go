package discover

import (
	"strings"
	"unicode/utf8"

	"mvdan.cc/sh/v3/syntax"
)

// ParseScript parses a script in any encoding that extends ASCII. Positions and words are those of text.
func ParseScript(text string) (*syntax.File, error) {
	masked := mask(text, false)
	file, err := syntax.NewParser().Parse(strings.NewReader(masked), "")
	if err != nil && masked != text { // its shell may run in a locale with two bytes for a character
		masked = mask(text, true)
		file, err = syntax.NewParser().Parse(strings.NewReader(masked), "")
	}
	if err != nil {
		return nil, err
	}
	unmask := func(value *string, from syntax.Pos) {
		start := min(int(from.Offset()), len(text))
		if at := strings.Index(masked[start:], *value); at >= 0 && masked != text {
			*value = text[start+at:][:len(*value)]
		}
	}
	syntax.Walk(file, func(node syntax.Node) bool {
		switch n := node.(type) {
		case *syntax.Lit:
			unmask(&n.Value, n.Pos())
		case *syntax.SglQuoted:
			unmask(&n.Value, n.Pos())
		}
		return true
	})
	return file, nil
}

// mask replaces each byte that is not UTF-8, which the parser refuses, by one without a meaning. With pairs it replaces
// the characters of Shift JIS, GBK and Big5, whose second byte may look like a backslash or a backquote.
func mask(text string, pairs bool) string {
	const harmless = '+'
	b := []byte(text)
	for i := 0; i < len(b); {
		r, size := utf8.DecodeRune(b[i:])
		switch {
		case pairs && b[i] >= utf8.RuneSelf && i+1 < len(b) && b[i+1] >= '@':
			b[i], b[i+1], size = harmless, harmless, 2
		case r == utf8.RuneError && size == 1:
			b[i] = harmless
		}
		i += size
	}
	return string(b)
}
