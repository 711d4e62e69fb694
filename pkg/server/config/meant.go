package config

import (
	"cmp"
	"fmt"
	"regexp"
	"unicode/utf8"

	"github.com/zkctl/zkctl/pkg/textfile"
)

// asTyped returns text of a properties file as its author sees it. Java reads such a file as
// ISO-8859-1, but most editors write UTF-8.
func asTyped(text string) string {
	raw := make([]byte, 0, len(text))
	for _, r := range text {
		if r > 0xff {
			return text
		}
		raw = append(raw, byte(r))
	}
	if !utf8.Valid(raw) {
		return text
	}
	return string(raw)
}

// A mistake is a part of a value that its author did not intend.
type mistake struct {
	cause string // a clause without a full stop
	plain string // the value without it; "" if unknown
	extra string // an addition to the remedy
}

// findMistake finds the first mistake in a value as typed.
func findMistake(value string) (mistake, bool) {
	var found mistake
	note := func(cause, extra string) {
		found.cause = cmp.Or(found.cause, cause)
		found.extra = cmp.Or(found.extra, extra)
	}
	plain := value
	if at := trailingComment.FindStringIndex(plain); at != nil {
		note("this file has no comments after a value, so the comment is a part of it", ", and the comment in a line of its own")
		plain = plain[:at[0]]
	}
	if sign, odd := textfile.Lookalike(plain); odd {
		note("it has "+sign.String(), "")
		plain = trim(textfile.Plain(plain))
	}
	if n := len(plain); n > 1 && (plain[0] == '"' || plain[0] == '\'') && plain[n-1] == plain[0] {
		note("this file has no quotes, so they are a part of the value", "")
		plain = trim(plain[1 : n-1])
	}
	if variable.MatchString(plain) {
		note("variables are not expanded in this file", "")
		found.plain = ""
		return found, true
	}
	found.plain = plain
	return found, found.cause != ""
}

var (
	trailingComment = regexp.MustCompile(`(^|[\s\x{a0}\x{3000}]+)#.*$|[\s\x{a0}\x{3000}]+//.*$`)
	variable        = regexp.MustCompile(`\$[A-Za-z_]|\$[{(]|\{\{|^%[A-Za-z_]+%$`)
)

// do returns the remedy for a value of key.
func (s mistake) do(key string) string {
	if s.plain == "" {
		return "write the value itself"
	}
	return fmt.Sprintf("write %s=%s%s", key, s.plain, s.extra)
}

// addCause adds the apparent cause to a complaint about a value. try checks a value. It is called
// with the value as typed, which the message has to show, and with the intended value, so that the
// remedy does not lead to another complaint.
func addCause(p Property, bad complaint, try func(value string) *complaint) complaint {
	if p.Line == 0 { // not from a file
		return bad
	}
	typed := asTyped(p.Value)
	if again := try(typed); again != nil {
		bad = *again
	}
	s, found := findMistake(typed)
	if !found {
		return bad
	}
	bad.problem += ": " + s.cause
	if s.plain == "" || try(s.plain) == nil {
		bad.do = s.do(p.Key)
	}
	return bad
}

// checkText warns of a text value that is used as written but is probably a mistake.
func (r *reader) checkText(p Property) {
	if Secret(p.Key) || p.Line == 0 {
		return
	}
	typed := asTyped(p.Value)
	if s, found := findMistake(typed); found {
		r.warn(p.Line, p.Key, fmt.Sprintf("%q is used as written: %s", typed, s.cause), s.do(p.Key))
		return
	}
	if typed != p.Value {
		r.warn(p.Line, p.Key, fmt.Sprintf("%q is read as %q: this file is ISO-8859-1, as for Apache ZooKeeper", typed, p.Value),
			fmt.Sprintf("write %s=%s for what you see, or leave it where files have the other name already", p.Key, escapeValue(typed)))
	}
}
