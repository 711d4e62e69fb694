package ui

import (
	"fmt"
	"io"
	"strings"
	"unicode"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/tty"
	"github.com/zkctl/zkctl/pkg/plaintext"
)

// Printable escapes the characters of a text from a server or its log that could control the terminal or change the
// order of what it shows. Tabs and newlines stay.
func Printable(text string) string {
	unsafe := func(r rune) bool {
		return r != '\t' && r != '\n' && (unicode.IsControl(r) || unicode.Is(unicode.Cf, r) || r == unicode.ReplacementChar)
	}
	if strings.IndexFunc(text, unsafe) < 0 {
		return text
	}
	var b strings.Builder
	for i, r := range text {
		switch {
		case r == unicode.ReplacementChar && !strings.HasPrefix(text[i:], string(r)): // a byte that is not UTF-8
			fmt.Fprintf(&b, `\x%02x`, text[i])
		case r < 0x100 && unsafe(r):
			fmt.Fprintf(&b, `\x%02x`, r)
		case unsafe(r) && r != unicode.ReplacementChar:
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}

func OneLine(text string) string { return strings.ReplaceAll(text, "\n", "; ") }

// PlainText makes a string from a client or a server safe for a terminal: what is not printable is shown with its number.
func PlainText(s string) string { return plaintext.Of(s) }

// ProtectTerminals puts a [tty.Writer] before each output that is a terminal. The caller calls flush at the end.
func ProtectTerminals(e cmdutil.Environment) (_ cmdutil.Environment, flush func()) {
	var writers []*tty.Writer
	for _, out := range []*io.Writer{&e.Stdout, &e.Stderr} {
		if tty.Is(*out) {
			w := tty.NewWriter(*out, colors(e)...)
			*out, writers = w, append(writers, w)
		}
	}
	return e, func() {
		for _, w := range writers {
			w.Flush()
		}
	}
}

// colors returns the sequences of [Screen.Paint], if the user wants colors. None of them hides or moves text.
func colors(e cmdutil.Environment) []string {
	if e.Getenv("TERM") == "dumb" || e.Getenv("NO_COLOR") != "" {
		return nil
	}
	return []string{string(ToneGood), string(ToneWarn), string(ToneBad), string(ToneLead), toneEnd}
}
