package quote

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
