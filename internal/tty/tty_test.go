package tty

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

func TestWriter(t *testing.T) {
	for text, want := range map[string]string{
		"plain ü 漢 😀 \ufffd\t\n":    "plain ü 漢 😀 \ufffd\t\n",
		"\x1b[2J\x1b]0;title\a":     `\x1b[2J\x1b]0;title\a`,
		"\x1b[1mbold\x1b[1;8m":      "\x1b[1mbold" + `\x1b[1;8m`,
		"one\r\ntwo\rthree\b\r":     "one\r\n" + `two\rthree\b\r`,
		"\u009b2J\x9b2J\u202e\x7f":  `\u009b2J\x9b2J\u202e\u007f`,
		"\u2028\U000e0041 \xe6\xbc": `\u2028\udb40\udc41 \xe6\xbc`,
		"\x1b[1":                    `\x1b[1`,
	} {
		for cut := range len(text) + 1 {
			var out strings.Builder
			w := NewWriter(&out, "\x1b[1m")
			for _, part := range []string{text[:cut], text[cut:]} {
				if n, err := w.Write([]byte(part)); n != len(part) || err != nil {
					t.Fatalf("%q: wrote %d bytes: %v", part, n, err)
				}
			}
			if w.Flush(); out.String() != want {
				t.Errorf("%q, cut at %d, becomes %q, want %q", text, cut, out.String(), want)
			}
		}
	}
}

func TestJSONKeepsItsMeaning(t *testing.T) {
	const value = "\x00\x1b\r\x7f\u0085\u009b\u00a0\u00ad\u202e\ufeff\ufffd\U000e0041\U0010ffff😀\\"
	text, err := json.Marshal(value)
	testutil.Must(t, err)
	var got string
	if err := json.Unmarshal([]byte(Escape(string(text))), &got); err != nil || got != value {
		t.Errorf("%s is read as %q: %v", Escape(string(text)), got, err)
	}
}
