package kerberos

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Rules turn principals into the ids of the scheme sasl, as Apache's server does (KerberosName.java,
// SaslServerCallbackHandler.java).
type Rules struct {
	// RemoveHost and RemoveRealm keep these parts from being appended to the short name.
	RemoveHost, RemoveRealm bool

	realm string // of the rule DEFAULT
	list  []rule
}

// A rule is DEFAULT, or RULE:[components:format](match)s/from/to/g.
type rule struct {
	standard    bool
	components  int
	format      string
	match, from *regexp.Regexp // may be nil
	to          string         // as a template of package regexp
	all         bool
}

var (
	ruleSyntax = regexp.MustCompile(`^(?:DEFAULT|RULE:\[(\d{1,9}):([^\]]*)\](\([^)]*\))?(s/([^/]*)/([^/]*)/(g)?)?)`)
	parameter  = regexp.MustCompile(`\$\d*`)
	// replacementPart matches the pieces of a replacement in Java: an escaped character, a group, or one character.
	replacementPart = regexp.MustCompile(`(?s)\\.|\$\d+|.`)
)

// ParseRules parses the value of security.auth_to_local; "" means DEFAULT.
func ParseRules(text, defaultRealm string) (*Rules, error) {
	rules := &Rules{realm: defaultRealm}
	for text = cmp.Or(strings.TrimSpace(text), "DEFAULT"); text != ""; {
		m := ruleSyntax.FindStringSubmatch(text)
		if m == nil {
			return nil, fmt.Errorf("%q is not a rule: write DEFAULT or RULE:[n:format](pattern)s/from/to/", text)
		}
		r, err := parseRule(m)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", m[0], err)
		}
		rules.list = append(rules.list, r)
		text = strings.TrimSpace(text[len(m[0]):])
	}
	return rules, nil
}

func parseRule(m []string) (r rule, err error) {
	r = rule{standard: m[0] == "DEFAULT", format: m[2], all: m[7] != ""}
	r.components, _ = strconv.Atoi(m[1]) // 0 for DEFAULT
	for _, p := range parameter.FindAllString(r.format, -1) {
		if n, err := strconv.Atoi(p[1:]); err != nil || n > r.components {
			return r, fmt.Errorf("%s is not one of $0 to $%d", p, r.components)
		}
	}
	if m[3] != "" {
		if r.match, err = compile("^" + m[3] + "$"); err != nil {
			return r, err
		}
	}
	if m[4] != "" {
		if r.from, err = compile(m[5]); err != nil {
			return r, err
		}
		r.to, err = template(m[6], r.from.NumSubexp())
	}
	return r, err
}

// javaOnly matches the intersection and the union of classes, which Go would read as ordinary characters.
var javaOnly = regexp.MustCompile(`(^|[^\\])\[(\\.|[^\]\\])*(&&|\[)`)

func compile(pattern string) (*regexp.Regexp, error) {
	if javaOnly.MatchString(pattern) {
		return nil, fmt.Errorf("%s has a class within a class, which is not supported: write a single class", pattern)
	}
	return regexp.Compile(pattern)
}

// template translates a replacement of Java. There, a number ends where it would exceed the number of groups.
func template(replacement string, groups int) (string, error) {
	var out strings.Builder
	for _, part := range replacementPart.FindAllString(replacement, -1) {
		switch {
		case part == "$" || part == `\`:
			return "", fmt.Errorf(`the replacement has a single %s: write $1 for a group, or \%[1]s for the character`, part)
		case part[0] != '$':
			out.WriteString(strings.ReplaceAll(strings.TrimPrefix(part, `\`), "$", "$$"))
			continue
		}
		group, rest := int(part[1]-'0'), part[2:]
		for rest != "" && group*10+int(rest[0]-'0') <= groups {
			group, rest = group*10+int(rest[0]-'0'), rest[1:]
		}
		if group > groups {
			return "", fmt.Errorf("the pattern has no group %d", group)
		}
		fmt.Fprintf(&out, "${%d}%s", group, rest)
	}
	return out.String(), nil
}

// ID returns the id of a principal. If no rule gives a name without / and @, it is the principal itself.
func (r *Rules) ID(name string) (string, error) {
	local, realm, _ := strings.Cut(name, "@")
	parts := strings.Split(local, "/")
	if len(parts) > 2 || strings.ContainsAny(realm, "/@") {
		return "", fmt.Errorf("the principal %q is not of the form name@REALM or name/host@REALM", name)
	}
	for _, one := range r.list {
		id, applies := one.apply(parts, realm, r.realm)
		if !applies {
			continue
		}
		if strings.ContainsAny(id, "/@") {
			break
		}
		if len(parts) == 2 && !r.RemoveHost {
			id += "/" + parts[1]
		}
		if !r.RemoveRealm {
			id += "@" + realm
		}
		return id, nil
	}
	return name, nil
}

func (r rule) apply(parts []string, realm, defaultRealm string) (string, bool) {
	if r.standard {
		return parts[0], realm == defaultRealm
	}
	if len(parts) != r.components {
		return "", false
	}
	values := append([]string{realm}, parts...)
	name := parameter.ReplaceAllStringFunc(r.format, func(p string) string {
		n, _ := strconv.Atoi(p[1:]) // parseRule has checked it
		return values[n]
	})
	if r.match != nil && !r.match.MatchString(name) {
		return "", false
	}
	if r.from == nil {
		return name, true
	}
	return r.replace(name), true
}

// replace is replaceFirst or replaceAll of Java. Unlike Go, Java also finds an empty match right after another match.
func (r rule) replace(name string) string {
	var out []byte
	done := 0
	matches := r.from.FindAllStringSubmatchIndex(name, -1)
	for i, m := range matches {
		out = r.from.ExpandString(append(out, name[done:m[0]]...), r.to, name, m)
		done = m[1]
		if !r.all {
			break
		}
		if m[0] == m[1] || i+1 < len(matches) && matches[i+1][0] == done {
			continue
		}
		if empty := r.emptyMatch(name, done); empty != nil {
			out = r.from.ExpandString(out, r.to, name, empty)
		}
	}
	return string(out) + name[done:]
}

// emptyMatch returns the positions of an empty match at an offset, with the text before it as its context.
func (r rule) emptyMatch(name string, offset int) []int {
	at, err := regexp.Compile(`^` + regexp.QuoteMeta(name[:offset]) + `(?:` + r.from.String() + `)`)
	if err != nil {
		return nil
	}
	m := at.FindStringSubmatchIndex(name)
	if m == nil || m[1] != offset {
		return nil
	}
	m[0] = offset
	return m
}
