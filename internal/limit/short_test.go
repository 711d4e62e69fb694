package limit

import (
	"errors"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestList(t *testing.T) {
	full := slices.Repeat([]string{"a"}, Listed)
	if got := List(full); !slices.Equal(got, full) {
		t.Errorf("a full list became %q", got)
	}
	if got := List(append(full, "b", "c")); !slices.Equal(got, append(full, "and 2 more")) {
		t.Errorf("a longer list became %q", got)
	}
	if err := Join(slices.Repeat([]error{ErrExceeded}, Listed+3)); !errors.Is(err, ErrExceeded) || !strings.HasSuffix(err.Error(), "\nand 3 more") {
		t.Errorf("many errors became %v", err)
	}
	got := Cut("first\nfile: " + strings.Repeat("ä", Line) + "; remedy")
	if len(got) > 500 || !strings.HasPrefix(got, "first\nfile: ä") || !strings.HasSuffix(got, "ä; remedy") {
		t.Errorf("a long line became %q", got)
	}
}

func TestOutput(t *testing.T) {
	out, said, err := Output(exec.Command("sh", "-c", "printf 1234; printf why >&2"), 4)
	if string(out) != "1234" || string(said) != "why" || err != nil {
		t.Errorf("output at the limit: %q, %q, %v", out, said, err)
	}
	for _, script := range []string{"printf 12345", "yes", "yes >&2", "trap '' PIPE; while :; do echo a; done"} {
		if _, _, err := Output(exec.Command("sh", "-c", script), 4); !errors.Is(err, ErrExceeded) {
			t.Errorf("%s: %v", script, err)
		}
	}
}
