package shellquote

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestBashReadsTheWords(t *testing.T) {
	words := []string{"/plain-1.yaml", "", "a b", "$(echo x)", "`echo x`", "it's", `a\b"c`, "~", "*", "{a,b}", "a;b", "!x", "#", "你好",
		"a\nb'$(echo x)", "\x1b[2J1", "\xff", "\u202egpj"}
	line := Words(words...)
	out, err := exec.Command("bash", "-c", `printf '%s\0' `+line).Output()
	if got := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00"); err != nil || !slices.Equal(got, words) {
		t.Errorf("bash reads %s as %q: %v", line, got, err)
	}
	if !strings.HasPrefix(line, "/plain-1.yaml '' 'a b' ") || strings.ContainsAny(line, "\n\x1b\u202e") {
		t.Errorf("the line is %q", line)
	}
}

func TestWordsThatLookLikeFlags(t *testing.T) {
	got := []string{Paths("-rf", "-a b", "a-b"), Operand("-oProxyCommand=x"), Operand("ops@zk1")}
	if want := []string{"./-rf './-a b' a-b", "-- -oProxyCommand=x", "ops@zk1"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOtherShellsReadTheWords(t *testing.T) {
	words := []string{"/plain", "", "a  b", "$(echo x)", "`echo x`", `it's "so"`, "a;b", "a\n\tb"}
	for _, argv := range [][]string{
		{"sh", "-c", `printf '%s\0' ` + Script(words...)},
		{"bash", "-c", `eval "printf '%s\0'" ` + Remote(words...)}, // eval joins its words as ssh does
	} {
		out, err := exec.Command(argv[0], argv[1:]...).Output()
		if got := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00"); err != nil || !slices.Equal(got, words) {
			t.Errorf("%q prints %q: %v", argv, got, err)
		}
	}
}

func TestFields(t *testing.T) {
	want := []string{"the", "server's", "and", "others'", "logs:", Word("a  b") + ",", Word("it's  so"), Remote("a b"), Word("a b\n"), Word("a\u00a0b"), "'open", "end"}
	if got := Fields(" " + strings.Join(want, " \t") + "\n"); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := Fields("'a\nb'"); len(got) != 2 {
		t.Errorf("a line break stays in %q", got)
	}
}
