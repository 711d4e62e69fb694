// Package shellquote writes the words of commands that zkctl runs or suggests, so that a shell reads them as they are.
package shellquote

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/zkctl/zkctl/internal/lists"
)

const (
	neverSpecial = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./:@,+"
	plain        = neverSpecial + "="
)

// Word quotes text as one word, if it needs quotes. Characters that a terminal would not show are written as in $'\n',
// which bash, zsh and ksh read.
func Word(text string) string {
	if utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return Sh(text, "=")
	}
	var b strings.Builder
	for _, c := range []byte(text) {
		if c == ' ' || strings.IndexByte(plain, c) >= 0 {
			b.WriteByte(c)
		} else { // all other characters, so that a shell without $'' finds nothing to expand
			fmt.Fprintf(&b, `\%03o`, c)
		}
	}
	return "$'" + b.String() + "'"
}

// Words quotes each word, and joins them with spaces.
func Words(words ...string) string { return join(words, Word) }

// Path is [Word] for the name of a file that is not the value of a flag. A name that would be read as a flag gets "./".
func Path(name string) string {
	if strings.HasPrefix(name, "-") {
		name = "./" + name
	}
	return Word(name)
}

// Paths quotes each name with [Path], and joins them with spaces.
func Paths(names ...string) string { return join(names, Path) }

// Operand is [Word] for a word that no flags follow, such as the host of ssh. If it would be read as a flag, "--" comes
// before it.
func Operand(text string) string {
	if strings.HasPrefix(text, "-") {
		return "-- " + Word(text)
	}
	return Word(text)
}

// Remote is [Words] for the command of ssh, which two shells read: the user's, and that of the host.
func Remote(words ...string) string {
	return join(words, func(w string) string { return Word(Word(w)) })
}

// Script is [Words] for text that /bin/sh may run. Not every sh reads $'\n', so all characters stay as they are.
func Script(words ...string) string {
	return join(words, func(w string) string { return Sh(w, "=") })
}

// Sh quotes text as one word for /bin/sh, if it needs quotes. "=" needs them in the first word of a command, and "%" in
// some other shells. bare lists which of the two may stay without.
func Sh(text, bare string) string {
	if text != "" && strings.Trim(text, neverSpecial+bare) == "" {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

func join(words []string, quote func(string) string) string {
	return strings.Join(lists.Map(words, quote), " ")
}

// field matches a word that begins with quotes as [Word] writes them, or any other word.
var field = regexp.MustCompile(`\$?'[^'\pC\p{Zl}\p{Zp}]*'(?:\\''[^'\pC\p{Zl}\p{Zp}]*')*[^\s\v\x{85}\pZ]*|[^\s\v\x{85}\pZ]+`)

// Fields is like [strings.Fields], but does not split the words that [Word] has quoted. It is for wrapping sentences that
// contain commands. An apostrophe inside a word begins no quotation.
func Fields(text string) []string { return field.FindAllString(text, -1) }
