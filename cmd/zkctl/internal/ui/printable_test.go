package ui

import "testing"

func TestPrintable(t *testing.T) {
	for text, want := range map[string]string{
		"plain ü 漢 \t\n": "plain ü 漢 \t\n", "a\x1b[2Jb\r\x07": `a\x1b[2Jb\x0d\x07`, "\u009b31m": `\x9b31m`,
		"\u202eevil": `\u202eevil`, "bad \xff byte": `bad \xff byte`, "\ufffd": "\ufffd",
	} {
		if got := Printable(text); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

func TestPlainText(t *testing.T) {
	for in, want := range map[string]string{
		"/a b/ü": "/a b/ü", "/a\x1b[2J": `/a\x1b[2J`, "/a\u009b2J": `/a\u009b2J`, "/a\xff": `/a\xff`, "/\u202eb": `/\u202eb`, "/a\n": `/a\n`, "/\ufffd": "/\ufffd",
	} {
		if got := PlainText(in); got != want {
			t.Errorf("%q: %s, want %s", in, got, want)
		}
	}
}
