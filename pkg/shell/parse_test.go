package shell

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

func TestSplit(t *testing.T) {
	for _, test := range []struct {
		line string
		want []string // nil for an error
	}{
		{`ls /`, []string{"ls", "/"}},
		{`  set   /a	b  `, []string{"set", "/a", "b"}},
		{`set /a "two words" x`, []string{"set", "/a", "two words", "x"}},
		{`set /a 'say "hi"'`, []string{"set", "/a", `say "hi"`}},
		{`set /a ""`, []string{"set", "/a", ""}},
		{`set /a C:\new\`, []string{"set", "/a", `C:\new\`}},
		{`set /a "a\"b`, []string{"set", "/a", `a\`, "b"}},
		{`set /a x"y z"`, []string{"set", "/a", `x"y`, `z"`}},
		{`set /a {"k":"v"}`, []string{"set", "/a", `{"k":"v"}`}},
		{`set /a "abc"def`, []string{"set", "/a", "abc", "def"}},
		{`set /a "not closed`, nil},
		{`set /a "a" 'b`, nil},
	} {
		got, err := Split(test.line)
		if (err != nil) != (test.want == nil) || !slices.Equal(got, test.want) {
			t.Errorf("%s: %q, %v; want %q", test.line, got, err, test.want)
		}
	}
}

func TestParse(t *testing.T) {
	c := command.Command{
		Name: "try", MinArgs: 1, MaxArgs: 2,
		Options: []command.Option{{Name: "s"}, {Name: "e"}, {Name: "v", Value: "VERSION"}, {Name: "from", Value: "FILE"}, {Name: "yes"}},
	}
	for _, test := range []struct {
		line    string
		options map[string]string
		rest    string // joined by |
		fault   string // part of the error
	}{
		{"/a", map[string]string{}, "/a", ""},
		{"-s -e /a x", map[string]string{"s": "", "e": ""}, "/a|x", ""},
		{"-se /a", map[string]string{"s": "", "e": ""}, "/a", ""},
		{"/a -s x", map[string]string{"s": ""}, "/a|x", ""},
		{"-v 3 /a", map[string]string{"v": "3"}, "/a", ""},
		{"-v3 /a", map[string]string{"v": "3"}, "/a", ""},
		{"-v=3 /a", map[string]string{"v": "3"}, "/a", ""},
		{"-sv -1 /a", map[string]string{"s": "", "v": "-1"}, "/a", ""},
		{"-from f /a", map[string]string{"from": "f"}, "/a", ""},
		{"-y /a", map[string]string{"yes": ""}, "/a", ""},
		{"--from=f --yes /a", map[string]string{"from": "f", "yes": ""}, "/a", ""},
		{"/a -", map[string]string{}, "/a|-", ""},
		{"/a -5", map[string]string{}, "/a|-5", ""},
		{"/a -0.5", map[string]string{}, "/a|-0.5", ""},
		{"/a -- -s", map[string]string{}, "/a|-s", ""},
		{"/a -q", nil, "", "write -- before data that begins with a dash"},
		{"-q /a", nil, "", "no option -q"},
		{"/a -v", nil, "", "-v needs a value"},
		{"--yes=no /a", nil, "", "-yes has no value"},
		{"-s", nil, "", "needs more arguments"},
		{"/a b c", nil, "", `too many arguments, from "c" on`},
	} {
		words, err := Split(test.line)
		testutil.Must(t, err)
		a, err := Parse(c, words)
		switch {
		case test.fault != "":
			if err == nil || !strings.Contains(err.Error(), test.fault) {
				t.Errorf("%s: error %v, want %q", test.line, err, test.fault)
			}
		case err != nil || !maps.Equal(a.Options, test.options) || strings.Join(a.Rest, "|") != test.rest:
			t.Errorf("%s: %q %q %v", test.line, a.Options, a.Rest, err)
		}
	}
}

// The flags of zkctl znode and the commands' options must not have the same names.
func TestOptionNames(t *testing.T) {
	for _, c := range Commands() {
		seen := map[string]bool{"i": true, "o": true, "h": true, "help": true, "inventory": true, "output": true, "servers": true, "timeout": true, "auth-file": true, "chroot": true}
		for _, o := range c.Options {
			if seen[o.Name] || strings.HasPrefix(o.Name, "tls") {
				t.Errorf("%s: option %s is also a flag of zkctl, or listed twice", c.Name, o.Name)
			}
			seen[o.Name] = true
		}
		if c.Example == "" || !strings.HasPrefix(c.Example, c.Name) {
			t.Errorf("%s has no example", c.Name)
		}
		words, err := Split(c.Example)
		if err != nil {
			t.Errorf("%s: %v", c.Example, err)
		} else if _, err := Parse(c, words[1:]); err != nil {
			t.Errorf("%s: %v", c.Example, err)
		}
	}
}

// The help of zkctl znode puts the names of the flags into 31 columns of 80, and those of the commands into 24.
func TestUsageFitsTheTerminal(t *testing.T) {
	for _, c := range Commands() {
		if n := len(c.Usage); n > 80-24 {
			t.Errorf("%s: %d characters too many: %s", c.Name, n-(80-24), c.Usage)
		}
		for _, o := range c.Options {
			if n := len(o.Usage); n > 80-31 {
				t.Errorf("%s -%s: %d characters too many: %s", c.Name, o.Name, n-(80-31), o.Usage)
			}
		}
	}
}
