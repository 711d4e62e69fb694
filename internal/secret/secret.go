// Package secret has the one rule for what is a secret, and masks secrets in texts. Everything that shows or stores
// settings or command lines uses it.
//
//	secret.go  which names stand for secrets
//	mask.go    finds them, and secrets without a name, in the lines of a text
package secret

import (
	"regexp"
	"strings"
)

// Masked replaces a secret.
const Masked = "********"

// words matches the part of a name that makes it the name of a secret.
const words = `(?:passw|passphrase|[_.]pass\b|storepass|keypass|pwd|secret|superdigest|token|credential|api[_\-.]?key|private[_\-.]?key)`

var (
	// hints has a part of each of words, for a quick test of a line.
	hints = []string{"pass", "pwd", "secret", "superdigest", "token", "credential", "api", "private"}

	hasWord = regexp.MustCompile(`(?i)` + words)
	// harmless matches the names of zkctl and ZooKeeper that have one of the words, but no secret: files with a password,
	// a flag without a value, and the token bucket that limits connections.
	harmless = regexp.MustCompile(`(?i)passwordpath$|^(?:zkctl_)?(?:tls.)?key.?password.?file$|^same-password$|` +
		`connection(?:_throttle_tokens|maxtokens|tokenfilltime|tokenfillcount)$`)
)

// Key reports whether the value of a setting, variable or flag with this name is a secret.
func Key(name string) bool {
	return hasHint(strings.ToLower(name)) && hasWord.MatchString(name) && !harmless.MatchString(name)
}

// In reports whether a setting is a secret or has one: the login in a URL.
func In(key, value string) bool { return Key(key) || inURL.MatchString(value) }

// Value returns Masked for the value of a secret, unless it is empty. In the values of other keys it masks the login in a URL.
func Value(key, value string) string {
	if value != "" && Key(key) {
		return Masked
	}
	return inURL.ReplaceAllString(value, "${1}"+Masked+"${3}")
}

// Text returns a text without secrets. It has the same number of lines.
func Text(form Form, text string) string {
	var out strings.Builder
	m := NewMasker(&out, form, nil)
	_, _ = m.Write([]byte(text)) // a strings.Builder does not fail
	_ = m.Close()
	return out.String()
}

// Args returns the words of a command line without secrets.
func Args(args []string) []string {
	out := make([]string, len(args))
	for i, a := range args {
		if i > 0 && takesSecret(args[i-1]) && !strings.HasPrefix(a, "-") {
			out[i] = Masked
			continue
		}
		out[i] = Text(Settings, a)
	}
	return out
}

// takesSecret reports whether a word is a flag whose value is a secret in the next word, such as --password.
func takesSecret(word string) bool {
	return strings.HasPrefix(word, "-") && !strings.Contains(word, "=") && Key(strings.TrimLeft(word, "-"))
}

// Scheme returns the scheme of a login for a message. It masks those that ZooKeeper does not have, because a password with a colon
// looks like SCHEME:DATA.
func Scheme(name string) string {
	switch name {
	case "digest", "sasl", "ip", "x509", "ensemble", "world", "auth", "super", "key":
		return name
	}
	return Masked
}
