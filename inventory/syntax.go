package inventory

import (
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/pkg/textfile"
)

// reportSyntaxError reports that the text is not valid YAML, with a hint if the cause is a common mistake.
func (d *document) reportSyntaxError(err error, r *report) {
	at, hint := d.findMistake(err)
	if at == nil {
		at = d.syntaxPosition(err)
	}
	if d.invalidUTF8 && hint == "" {
		hint = "save the file as UTF-8"
	}
	r.fault(at, hint, "not valid YAML: %s", d.withoutSecretAnchor(syntaxMessage(err)))
}

// withoutSecretAnchor masks the name of an unknown anchor if it is a secret that begins with a star.
func (d *document) withoutSecretAnchor(message string) string {
	m := regexp.MustCompile(`^unknown anchor '(.+)' referenced`).FindStringSubmatch(message)
	if m == nil {
		return message
	}
	for i, line := range d.lines {
		if alias := "*" + m[1]; strings.Contains(withoutComment(line), alias) && !strings.Contains(d.masked(i+1), alias) {
			return strings.Replace(message, "'"+m[1]+"'", "'"+secret.Masked+"'", 1)
		}
	}
	return message
}

// mistake is a common mistake: text that has a special meaning in YAML.
type mistake struct {
	message string // part of the parser's error
	pattern string // pattern for the line; its group marks the position
	hint    string // hint; %s is replaced with the text of the group
}

// mistakes returns the mistakes in the order in which they are searched. A value without quotes begins after a colon,
// a dash or a bracket.
func mistakes() []mistake {
	const begin = `^[^#"']*?(?:^\s*-|:|[\[{,])\s+`
	return []mistake{
		{"expected ',' or", `^[^#"']*[{\[,][^#"']*(\$\{)`, "between { } or [ ], put ${NAME} in quotes"},
		{"alphabetic or numeric", begin + `([*&][^\s,\]}]*)`, `write it in quotes: "%s"`},
		{"unknown anchor", begin + `(\*[^\s,\]}]+)`, `write it in quotes: "%s"`},
		{"cannot start any token", "^(```)", "remove this line and the closing ```"},
		{"cannot start any token", begin + "([@`%][^\\s,\\]}]*)", `write it in quotes: "%s"`},
		{"cannot start any token", `^ *(\t)`, "indent with spaces, not with tabs"},
		{"control characters", `([^\t\x20-\x7e\x{85}\x{a0}-\x{d7ff}\x{e000}-\x{fefe}\x{ff00}-\x{fffd}\x{10000}-\x{10ffff}])`, "remove the invisible character here"},
		{"tab character", `^ *(\t)`, "indent with spaces, not with tabs"},
		{"mapping values", `^\s*(?:- )?[^\s:#"']+:\s+([^\s"'#][^"'#]*:(?:\s|$))`, "put a value that contains a colon and a space in quotes"},
	}
}

// findMistake looks for a common mistake near the line of the parser's error. It may return a hint without a position.
func (d *document) findMistake(err error) (at *node, hint string) {
	line, hasLine := syntaxLine(err)
	for _, m := range mistakes() {
		if !strings.Contains(err.Error(), m.message) {
			continue
		}
		pattern := regexp.MustCompile(m.pattern)
		for i := line; i <= len(d.lines); i++ {
			text := d.lines[i-1]
			if found := pattern.FindStringSubmatchIndex(text); found != nil {
				value := text[found[2]:found[3]]
				if !strings.Contains(d.masked(i), value) {
					value = secret.Masked
				}
				return d.at(i, utf8.RuneCountInString(text[:found[2]])+1), strings.ReplaceAll(m.hint, "%s", value)
			}
		}
	}
	last := len(d.lines)
	if hasLine {
		last = min(line, last)
	}
	for i := max(line-1, 1); i <= last; i++ {
		if text := withoutComment(d.lines[i-1]); textfile.Plain(text) != text {
			sign, _ := textfile.Lookalike(text)
			return d.at(i, utf8.RuneCountInString(text[:strings.IndexRune(text, sign.Rune)])+1), "this is " + sign.String()
		}
	}
	if strings.Contains(err.Error(), "mapping values") {
		return nil, "check that the indentation matches the keys above"
	}
	return nil, ""
}

var trailingComment = regexp.MustCompile(`(^|\s)#.*`)

func withoutComment(line string) string {
	return trailingComment.ReplaceAllString(line, "")
}

// syntaxLine returns the line number in the YAML parser's error, if it has one.
func syntaxLine(err error) (line int, ok bool) {
	m := regexp.MustCompile(`line (\d+)`).FindStringSubmatch(err.Error())
	if m == nil {
		return 1, false
	}
	line, _ = strconv.Atoi(m[1])
	return line, true
}

// syntaxPosition returns the position of a syntax error. The YAML parser reports at most a line, so the position is
// the first character of that line that is not white space.
func (d *document) syntaxPosition(err error) *node {
	line, _ := syntaxLine(err)
	line = min(max(line, 1), len(d.lines))
	text := d.lines[line-1]
	return d.at(line, len(text)-len(strings.TrimLeft(text, " \t"))+1)
}

// syntaxMessage returns a YAML error without the position.
func syntaxMessage(err error) string {
	return regexp.MustCompile(`^yaml: (line \d+: )?`).ReplaceAllString(err.Error(), "")
}
