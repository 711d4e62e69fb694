package secret

import (
	"bytes"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/zkctl/zkctl/internal/lists"
)

// Known holds values that are masked wherever they appear. It is safe for concurrent use. A nil Known learns nothing.
type Known struct {
	mu   sync.Mutex
	list []string // the longest first
}

// Learn adds a value. Short and simple ones are not added: a password like "zookeeper" also appears as a word.
func (s *Known) Learn(value string) {
	value = strings.Trim(strings.TrimSpace(value), `"'`)
	simple := !strings.ContainsFunc(value, func(r rune) bool { return (r < 'a' || r > 'z') && r != '-' && r != '/' })
	if s == nil || len(value) < 8 || simple || strings.HasPrefix(value, "/") || strings.HasPrefix(value, "${") || value == Masked {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Contains(s.list, value) {
		s.list = append(slices.Clone(s.list), value)
		slices.SortStableFunc(s.list, func(a, b string) int { return len(b) - len(a) })
	}
}

// learnSetting adds the value of a setting. The rest of the line may follow it.
func (s *Known) learnSetting(value string) {
	s.Learn(value)
	value = strings.TrimLeft(value, `\`)
	if value != "" && (value[0] == '"' || value[0] == '\'') {
		value, _, _ = strings.Cut(value[1:], value[:1])
		s.Learn(strings.TrimSuffix(value, `\`))
		return
	}
	if end := strings.IndexAny(value, " \t,;\"'}"); end >= 0 {
		s.Learn(value[:end])
	}
}

func (s *Known) values() []string {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.list
}

// A Form says how a text is masked.
type Form int

const (
	// Settings have one setting per line. Everything after the name of a secret is masked.
	Settings Form = iota
	// YAML is like Settings, and values may continue in lines with a greater indent.
	YAML
	// Prose has secrets anywhere in a line, as logs do. Only the value is masked.
	Prose
)

// secretName matches the names that have one of the words.
const secretName = `[\w.\-]*` + words + `[\w.\-]*`

var (
	setting = regexp.MustCompile(`(?i)(` + secretName + `)(\\?["']?\s*[=:]\s*)(\S.*)`)
	// A key of zoo.cfg may have any characters, and the separator may be a space.
	leading = regexp.MustCompile(`(?i)^(\s*(?:[^\s=:#!][^\s=:]*)?` + words + `[^\s=:]*)(\s*[=:]\s*|\s+)([^\s=:].*)`)
	openKey = regexp.MustCompile(`(?i)` + secretName + `["']?\s*:\s*(#.*)?$`) // the value follows in the next lines
	inProse = regexp.MustCompile(`(?i)(` + secretName + `)(\\?["']?(?:\s*=\s*|:\s*|[ ]+(?:\\?["'])))(\\"(?:[^"\\]|\\[^"])*\\"|"(?:[^"\\]|\\.)*"|'[^']*'|[^\s,;&"'}\]]+)`)
	option  = regexp.MustCompile(`(?i)((?:^|[\s"'\[])--?` + secretName + `)( +)([^\s-]\S*)`)
	// The users of a JAAS file.
	jaasUser = regexp.MustCompile(`\b(user_[^\s=]+)(\s*=\s*)(\\?"[^"]*"|\S+)`)
	// user:hash of the scheme digest, in ACLs and in superDigest.
	digest  = regexp.MustCompile(`([^\s:'",=/]+:)([A-Za-z0-9+/]{27}=)`)
	inURL   = regexp.MustCompile(`(://)([^\s/:@]*:[^\s/@]*)(@)`) // the user may be a token
	keyTop  = regexp.MustCompile(`-----BEGIN [A-Z ]*PRIVATE KEY-----`)
	keyText = regexp.MustCompile(`^\s*[A-Za-z0-9+/=]*\s*$`)
	keyHead = regexp.MustCompile(`\b(Proc-Type|DEK-Info): `)
	keyEnd  = regexp.MustCompile(`-----END [A-Z ]*PRIVATE KEY-----`)
	// Credentials in a header, and in a command of zkCli.
	login = regexp.MustCompile(`(?i)(authorization:?\s*\S+\s+|addauth\s+\S+\s+)(\S+)`)
	// digest:user:password, also as a mistake in an ACL.
	digestLogin = regexp.MustCompile(`(\bdigest:[^\s:]+:)([^\s:,"'*][^\s:,"']*)`)
)

// maxLine limits the length of a line. The rest of a longer one is left out.
const maxLine = 1 << 20

// A Masker writes a text without secrets. Close writes the last line.
type Masker struct {
	w       io.Writer
	form    Form
	secrets *Known
	line    []byte // not complete yet
	cut     bool   // the line is longer than maxLine
	count   int
	names   []string // of the masked settings

	inKey     bool // inside of a private key
	counted   bool // that key is in count
	continues bool // the value of a secret goes on in the next line
	deeper    int  // lines with a greater indent belong to a masked value of YAML; -1 if there is none
}

// NewMasker returns a Masker that writes to w. It masks the values in secrets too, and adds those that it finds.
func NewMasker(w io.Writer, form Form, secrets *Known) *Masker {
	return &Masker{w: w, form: form, secrets: secrets, deeper: -1}
}

// Count returns how many secrets were masked.
func (m *Masker) Count() int { return m.count }

// Names returns the names of the masked settings, without duplicates.
func (m *Masker) Names() []string { return m.names }

// Write masks complete lines and writes them.
func (m *Masker) Write(b []byte) (int, error) {
	n := len(b)
	for len(b) > 0 {
		part, rest, whole := bytes.Cut(b, []byte("\n"))
		if room := maxLine - len(m.line); len(part) > room {
			part, m.cut = part[:room], true
		}
		m.line, b = append(m.line, part...), rest
		if whole {
			if err := m.flush("\n"); err != nil {
				return 0, err
			}
		}
	}
	return n, nil
}

// Close writes the last line if it has no end.
func (m *Masker) Close() error {
	if len(m.line) == 0 {
		return nil
	}
	return m.flush("")
}

func (m *Masker) flush(end string) error {
	line, windows := strings.CutSuffix(string(m.line), "\r")
	if line = m.mask(line); m.cut {
		line += " ... (the line is longer)"
	}
	if windows {
		line += "\r"
	}
	m.line, m.cut = m.line[:0], false
	_, err := io.WriteString(m.w, line+end)
	return err
}

// mask returns a line without secrets.
func (m *Masker) mask(line string) string {
	if m.inKey {
		if at := keyEnd.FindStringIndex(line); at != nil {
			m.inKey = false
			return m.key() + m.mask(line[at[1]:])
		}
		// The journal writes its own words and a colon before each line. Without an end, other text ends the key.
		if text := line[strings.LastIndex(line, ": ")+1:]; keyText.MatchString(text) || keyHead.MatchString(line) {
			return m.key()
		}
		m.inKey = false
	}
	top := keyTop.FindStringIndex(line)
	if top == nil {
		return m.outside(line)
	}
	before, rest := m.outside(line[:top[0]])+line[top[0]:top[1]], line[top[1]:]
	m.inKey, m.counted = true, false
	if at := keyEnd.FindStringIndex(rest); at != nil {
		m.inKey = false
		return before + m.key() + m.mask(rest[at[1]:])
	}
	if rest != "" {
		rest = m.key()
	}
	return before + rest
}

// key replaces a part of a private key, and counts the key once.
func (m *Masker) key() string {
	if !m.counted {
		m.counted = true
		m.count++
	}
	return Masked
}

// outside masks what is not a private key.
func (m *Masker) outside(line string) string {
	if m.form != Prose && m.settings(&line) {
		return line
	}
	// A regular expression is slow, and most lines of a log have no secret.
	lower := strings.ToLower(line)
	if hasHint(lower) {
		if m.form == Prose {
			line = m.replace(inProse, line)
		}
		line = m.replace(option, line)
	}
	if strings.Contains(line, "user_") {
		line = m.replace(jaasUser, line)
	}
	for _, c := range []struct {
		pattern *regexp.Regexp
		may     bool
	}{
		{digest, hasDigest(line)}, {inURL, strings.Contains(line, "://") && strings.Contains(line, "@")},
		{digestLogin, strings.Contains(line, "digest:")}, {login, strings.Contains(lower, "authorization") || strings.Contains(lower, "addauth")},
	} {
		if !c.may {
			continue
		}
		line = c.pattern.ReplaceAllStringFunc(line, func(found string) string {
			m.count++
			return c.pattern.ReplaceAllString(found, "${1}"+Masked+"${3}")
		})
	}
	for _, secret := range m.secrets.values() {
		if n := strings.Count(line, secret); n > 0 {
			m.count += n
			line = strings.ReplaceAll(line, secret, Masked)
		}
	}
	return line
}

// hasHint reports whether a text in lower case may have the name of a secret.
func hasHint(lower string) bool {
	return slices.ContainsFunc(hints, func(word string) bool { return strings.Contains(lower, word) })
}

// hasDigest reports whether a line may have the hash of a password, which is 27 characters and "=".
func hasDigest(line string) bool {
	run := 0
	for i := range len(line) {
		switch c := line[i]; {
		case c == '=' && run >= 27:
			return true
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', c == '+', c == '/':
			run++
		default:
			run = 0
		}
	}
	return false
}

// settings masks a line of settings. all means that the whole line belongs to a secret.
func (m *Masker) settings(line *string) (all bool) {
	text := *line
	indent := len(text) - len(strings.TrimLeft(text, " \t"))
	if m.continues {
		m.continues, *line = strings.HasSuffix(text, `\`), Masked
		return true
	}
	if m.deeper >= 0 {
		if strings.TrimSpace(text) == "" {
			return true
		}
		if indent > m.deeper {
			*line = text[:indent] + Masked
			return true
		}
		m.deeper = -1
	}
	if !hasHint(strings.ToLower(text)) {
		return false
	}
	masked := m.replace(leading, m.replace(setting, text))
	if masked != text {
		m.continues = strings.HasSuffix(text, `\`)
	}
	if m.form == YAML && (masked != text || openKey.MatchString(text)) {
		// A key in a list begins after the dash.
		m.deeper = len(text) - len(strings.TrimLeft(text, " -"))
	}
	*line = masked
	return false
}

// replace masks the values that a pattern finds. Its groups are the name, the separator and the value.
func (m *Masker) replace(pattern *regexp.Regexp, line string) string {
	var out strings.Builder
	for {
		at := pattern.FindStringSubmatchIndex(line)
		if at == nil {
			return out.String() + line
		}
		name, value := strings.Trim(line[at[2]:at[3]], "- \t\"'[{"), line[at[6]:at[7]]
		if harmless.MatchString(name) || strings.HasPrefix(value, Masked) {
			out.WriteString(line[:at[6]]) // the value may have a secret
			line = line[at[6]:]
			continue
		}
		out.WriteString(line[:at[6]] + Masked)
		line = line[at[7]:]
		m.secrets.learnSetting(value)
		m.count++
		m.names = lists.Add(m.names, name)
	}
}
