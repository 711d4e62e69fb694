package transport

import (
	"fmt"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/shellquote"
)

// Quote quotes s as one word for /bin/sh. s must not contain NUL bytes, which are impossible in arguments. Words that
// need no quotes are returned unchanged.
func Quote(s string) string { return shellquote.Sh(s, "%") }

// QuoteAll quotes the words and joins them with spaces.
func QuoteAll(words ...string) string { return strings.Join(lists.Map(words, Quote), " ") }

// commandLine returns a command line with which any login shell replaces itself with /bin/sh and runs the script. It
// works in sh, bash, zsh, csh, tcsh and fish. These differ in the meaning of quotes, backslashes, exclamation marks and
// newlines, so such characters of the script are escaped for printf. The script is split into several words, because
// BSD's csh does not accept words of 8 kB.
func commandLine(script string) string {
	const longest = 4000
	var b strings.Builder
	b.WriteString(`exec /bin/sh -c `)
	if !strings.HasPrefix(script, asLogin) {
		b.WriteString(`'` + cleanShell() + `' sh `)
	}
	b.WriteString(`'eval "$(printf %b "$@")"' sh '`)
	for word, i := b.Len(), 0; i < len(script); i++ {
		if b.Len()-word >= longest {
			b.WriteString(`' '`)
			word = b.Len()
		}
		escapeByte(&b, script[i])
	}
	b.WriteByte('\'')
	return b.String()
}

// escape returns s as one line of printable characters that printf %b converts back.
func escape(s string) string {
	var b strings.Builder
	for i := range len(s) {
		escapeByte(&b, s[i])
	}
	return b.String()
}

func escapeByte(b *strings.Builder, c byte) {
	switch {
	case c == '\n':
		b.WriteString(`\n`)
	case c < ' ' || c > '~' || strings.IndexByte(`'\!`, c) >= 0:
		fmt.Fprintf(b, `\0%03o`, c)
	default:
		b.WriteByte(c)
	}
}
