package shell

import (
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/zkctl/zkctl/internal/testutil"
)

func TestScriptLines(t *testing.T) {
	for text, want := range map[string][]string{
		"":                                  nil,
		"a":                                 {"a"},
		"a\nb\n":                            {"a", "b"},
		"a\r\n\r\nb\r\n":                    {"a", "", "b"},
		"# a\rb\r":                          {"# a", "b"},
		"a\r\nb\x1a":                        {"a", "b"},
		"\xef\xbb\xbfa\n":                   {"a"},
		"\xff\xfea\x00\r\x00\n\x00\xe9\x00": {"a", "é"},
		"\x00a\x00\n\x00b":                  {"a", "b"},
	} {
		for _, r := range []io.Reader{strings.NewReader(text), iotest.OneByteReader(strings.NewReader(text))} {
			lines, err := scriptLines(r)
			testutil.Must(t, err)
			var got []string
			for lines.Scan() {
				got = append(got, lines.Text())
			}
			if !slices.Equal(got, want) || lines.Err() != nil {
				t.Errorf("%q: %q, %v", text, got, lines.Err())
			}
		}
	}
}
