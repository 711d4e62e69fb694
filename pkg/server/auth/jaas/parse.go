package jaas

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/zkctl/zkctl/pkg/textfile"
)

// Parse parses a login configuration. Errors begin with name:line:column.
func Parse(name string, text []byte) (*File, error) {
	f := &File{Name: name, sections: make(map[string]Section)}
	lines := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(textfile.Decode(text)))
	p := &parser{scanner: scanner{file: name, text: lines, line: 1, column: 1}}
	if err := p.next(); err != nil {
		return nil, err
	}
	for p.tok.kind != end {
		at := p.tok
		s, err := p.section()
		if err != nil {
			return nil, err
		}
		if _, twice := f.sections[s.Name]; twice {
			return nil, p.fault(at, fmt.Sprintf("duplicate section %s", s.Name))
		}
		f.sections[s.Name] = s
	}
	return f, nil
}

type parser struct {
	scanner

	tok token
}

func (p *parser) next() error {
	t, err := p.scan()
	p.tok = t
	return err
}

// word expects a word or a quoted text.
func (p *parser) word(what string) (token, error) {
	t := p.tok
	if t.kind != word {
		return t, p.fault(t, fmt.Sprintf("%s expected, found %s", what, t))
	}
	return t, p.next()
}

// symbol expects one of { } ; =.
func (p *parser) symbol(kind tokenKind, after string) error {
	if p.tok.kind != kind {
		return p.fault(p.tok, fmt.Sprintf("'%c' expected after %s, found %s", kind, after, p.tok))
	}
	return p.next()
}

func (p *parser) section() (Section, error) {
	name, err := p.word("the name of a section")
	if err != nil {
		return Section{}, err
	}
	s := Section{Name: name.text, file: p.file}
	if err := p.symbol('{', "the section's name "+s.Name); err != nil {
		return s, err
	}
	for p.tok.kind != '}' {
		m, err := p.module()
		if err != nil {
			return s, err
		}
		s.Modules = append(s.Modules, m)
	}
	if err := p.next(); err != nil {
		return s, err
	}
	return s, p.symbol(';', "the section "+s.Name)
}

func (p *parser) module() (Module, error) {
	class, err := p.word("the class of a login module, or '}',")
	if err != nil {
		return Module{}, err
	}
	flag, err := p.word("required, requisite, sufficient or optional")
	if err != nil {
		return Module{}, err
	}
	m := Module{Class: class.text, Flag: strings.ToLower(flag.text), Line: class.line, Column: class.column}
	if !slices.Contains([]string{"required", "requisite", "sufficient", "optional"}, m.Flag) {
		return m, p.fault(flag, fmt.Sprintf("required, requisite, sufficient or optional expected, found %s", flag))
	}
	for p.tok.kind != ';' {
		o, err := p.option()
		if err != nil {
			return m, err
		}
		m.Options = append(m.Options, o)
	}
	return m, p.next()
}

func (p *parser) option() (Option, error) {
	key, err := p.word("an option, or ';' after the last one,")
	if err != nil {
		return Option{}, err
	}
	if err := p.symbol('=', key.option()); err != nil {
		return Option{}, err
	}
	value, err := p.word("a value after " + key.option())
	return Option{Key: key.text, Value: value.text, Line: key.line, Column: key.column}, err
}

// A tokenKind is word, end, or the symbol itself.
type tokenKind rune

const (
	end  tokenKind = -1
	word tokenKind = 0
)

type token struct {
	kind         tokenKind
	text         string // of a word
	line, column int
}

func (t token) String() string {
	switch t.kind {
	case end:
		return "the end of the file"
	case word:
		if keyword.MatchString(t.text) {
			return fmt.Sprintf("%q", t.text)
		}
		return "a word"
	}
	return fmt.Sprintf("'%c'", rune(t.kind))
}

// keyword matches the words that messages may repeat. After a mistake, any other word may be a part of a password.
var keyword = regexp.MustCompile(`(?i)^(?:(?:requi|suffi|optio)\pL*(?:\p{Zs}\pL*)?|(?:user_|previous_|org\.apache\.|com\.sun\.)[\w.-]*|` +
	`username|password|principal|keyTab|useKeyTab|storeKey|useTicketCache|debug|Server|Client|Quorum(?:Server|Learner))$`)

// option names the option with this key in a message.
func (t token) option() string {
	if keyword.MatchString(t.text) {
		return "the option " + t.text
	}
	return "the name of an option"
}

// A scanner splits the text into tokens.
type scanner struct {
	file, text   string
	line, column int // of the next character, from 1
}

func (s *scanner) fault(t token, problem string) error {
	if sign, odd := textfile.Lookalike(t.text); odd {
		problem += ": it has " + sign.String()
	}
	return fmt.Errorf("%s:%d:%d: %s", s.file, t.line, t.column, problem)
}

// take advances by n bytes.
func (s *scanner) take(n int) string {
	taken := s.text[:n]
	s.text = s.text[n:]
	if i := strings.LastIndexByte(taken, '\n'); i >= 0 {
		s.line += strings.Count(taken, "\n")
		s.column = 1
		taken = taken[i+1:]
		s.column += utf8.RuneCountInString(taken)
		return taken
	}
	s.column += utf8.RuneCountInString(taken)
	return taken
}

// blank skips white space and comments.
func (s *scanner) blank() error {
	for {
		s.take(len(s.text) - len(strings.TrimLeftFunc(s.text, func(r rune) bool { return r <= ' ' })))
		switch {
		case strings.HasPrefix(s.text, "//"):
			n := strings.IndexByte(s.text, '\n')
			if n < 0 {
				n = len(s.text)
			}
			s.take(n)
		case strings.HasPrefix(s.text, "/*"):
			n := strings.Index(s.text, "*/")
			if n < 2 {
				n = strings.Index(s.text[2:], "*/") + 2
			}
			if n < 2 {
				return s.fault(token{line: s.line, column: s.column}, "comment without end")
			}
			s.take(n + len("*/"))
		default:
			return nil
		}
	}
}

func (s *scanner) scan() (token, error) {
	if err := s.blank(); err != nil {
		return token{}, err
	}
	t := token{line: s.line, column: s.column}
	if s.text == "" {
		t.kind = end
		return t, nil
	}
	r, size := utf8.DecodeRuneInString(s.text)
	switch {
	case strings.ContainsRune("{};=", r):
		t.kind = tokenKind(r)
		s.take(size)
		return t, nil
	case r == '"':
		return s.quoted(t)
	case isWord(r) && !isNumber(r):
		n := strings.IndexFunc(s.text, func(r rune) bool { return !isWord(r) })
		if n < 0 {
			n = len(s.text)
		}
		t.text = s.take(n)
		return t, nil
	}
	return t, s.fault(t, fmt.Sprintf("%q must be inside double quotes", r))
}

// isWord reports whether an unquoted word may contain r.
func isWord(r rune) bool {
	return isNumber(r) || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= 0xa0 && r != utf8.RuneError || strings.ContainsRune("$_*", r)
}

// isNumber reports whether r cannot begin a word: Java would parse a number and refuse it.
func isNumber(r rune) bool { return r >= '0' && r <= '9' || r == '.' || r == '-' }

// quoted scans a quoted text, which must end on the same line.
func (s *scanner) quoted(t token) (token, error) {
	var b strings.Builder
	for i := 1; i < len(s.text) && s.text[i] != '\n' && s.text[i] != '\r'; i++ {
		switch c := s.text[i]; {
		case c == '"':
			t.text = b.String()
			s.take(i + 1)
			return t, nil
		case c == '\\' && i+1 < len(s.text):
			text, n := unescape(s.text[i+1:])
			b.WriteString(text)
			i += n
		default:
			b.WriteByte(c)
		}
	}
	return t, s.fault(t, "missing closing quote on this line")
}

// unescape decodes the escape sequence after a backslash, and returns its length in bytes:
// \a \b \f \n \r \t \v, up to three octal digits, or the character itself.
func unescape(s string) (string, int) {
	if i := strings.IndexByte("abfnrtv", s[0]); i >= 0 {
		return "\a\b\f\n\r\t\v"[i : i+1], 1
	}
	n, code := 0, rune(0)
	for n < len(s) && n < 3 && s[n] >= '0' && s[n] <= '7' && (n < 2 || s[0] <= '3') {
		code = code*8 + rune(s[n]-'0')
		n++
	}
	if n > 0 {
		return string(code), n
	}
	_, size := utf8.DecodeRuneInString(s)
	return s[:size], size
}
