package discover

import (
	"slices"
	"testing"
)

func TestScriptsInOtherEncodings(t *testing.T) {
	for text, want := range map[string][]string{
		"# \xc6\xf4\xb6\xaf\nrun a+b":          {"run", "a+b"},
		"D=/caf\xe9\nrun $D '\xe9' \"\xe9 é\"": {"run", "/caf\xe9", "\xe9", "\xe9 é"},
		"# \x95\\\nrun":                        {"run"},
		"run \"\x95\\\" \x83`":                 {"run", "\x95\\", "\x83`"},
	} {
		if s := parseShell(text); !s.valid || !slices.Equal(s.calls[len(s.calls)-1], want) {
			t.Errorf("%q has the commands %q", text, s.calls)
		}
	}
}
