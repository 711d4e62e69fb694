package transport

import (
	"cmp"
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
)

// expansion replaces ~, tokens and variables in values of the ssh config.
type expansion struct {
	home   string
	tokens map[byte]string
}

func (e expansion) setting(keyword string, s setting, word string) (string, error) {
	if e.home != "" {
		word = expandHome(word, e.home)
	}
	out, err := expandAll(word, e.tokens)
	if err != nil {
		return "", fmt.Errorf("%s: %s: %w", s.place, keyword, err)
	}
	return out, nil
}

// given expands a path of the inventory. It may contain a literal '%'.
func (e expansion) given(path string) string {
	path = expandHome(path, e.home)
	if out, err := expandTokens(path, e.tokens); err == nil {
		return out
	}
	return path
}

// tokens returns the values of %h and the other tokens: see TOKENS in ssh_config(5).
func tokens(q configQuery, host, port, user, keyAlias, jump string) map[byte]string {
	name, err := os.Hostname()
	if err != nil {
		name = "localhost"
	}
	short, _, _ := strings.Cut(name, ".")
	if jump != "" {
		jump = jump[strings.LastIndexByte(jump, ',')+1:]
		if t, err := ParseTarget(jump); err == nil {
			jump = t.Address
		}
	}
	sum := sha1.Sum([]byte(name + host + port + user + jump))
	return map[byte]string{
		'C': hex.EncodeToString(sum[:]), 'd': q.home, 'h': host, 'i': strconv.Itoa(os.Getuid()), 'j': jump, 'k': cmp.Or(keyAlias, q.alias),
		'L': short, 'l': name, 'n': q.alias, 'p': port, 'r': user, 'u': q.localUser,
	}
}

// expandTokens replaces tokens such as %h.
func expandTokens(s string, values map[byte]string) (string, error) {
	var out strings.Builder
	for i := 0; i < len(s); i++ {
		if s[i] != '%' {
			out.WriteByte(s[i])
			continue
		}
		if i++; i == len(s) {
			return "", fmt.Errorf("%q ends with %%; write %%%% for a percent sign", s)
		}
		v, ok := values[s[i]]
		switch {
		case s[i] == '%':
			v = "%"
		case !ok:
			return "", fmt.Errorf("%%%c in %q is not supported here; write %%%% for a percent sign", s[i], s)
		}
		out.WriteString(v)
	}
	return out.String(), nil
}

// expandAll replaces the tokens, and then ${NAME} with the value of the environment variable, which must be set.
func expandAll(s string, values map[byte]string) (string, error) {
	s, err := expandTokens(s, values)
	s = variable.ReplaceAllStringFunc(s, func(ref string) string {
		name, closed := strings.CutSuffix(ref[2:], "}")
		value, set := os.LookupEnv(name)
		if !closed || name == "" {
			err = fmt.Errorf("%q is not the name of an environment variable in ${}", ref)
		} else if !set {
			err = fmt.Errorf("the environment variable %s is not set", name)
		}
		return value
	})
	return s, err
}

var variable = regexp.MustCompile(`\$\{[^}]*\}?`)

// expandHome replaces ~ or ~name at the beginning of a path with the home directory of the user.
func expandHome(p, home string) string {
	name, rest, _ := strings.Cut(p, "/")
	name, ok := strings.CutPrefix(name, "~")
	if !ok {
		return p
	}
	if name != "" {
		u, err := user.Lookup(name)
		if err != nil {
			return p
		}
		home = u.HomeDir
	}
	return filepath.Join(home, rest)
}

// files expands the files of a setting. The word none stands for /dev/null.
func (e expansion) files(keyword string, s setting) (files []string, err error) {
	files = lists.Map(s.words, noneAsNull)
	for i := 0; i < len(files) && err == nil; i++ {
		files[i], err = e.setting(keyword, s, files[i])
	}
	return files, err
}

func noneAsNull(file string) string {
	if strings.EqualFold(file, "none") {
		return os.DevNull
	}
	return file
}
