package observe

import (
	"bytes"
	"testing"
)

func TestRedrawLeavesNothingOfTheOldScreen(t *testing.T) {
	var out bytes.Buffer
	if err := redraw(&out, "a\nb\n"); err != nil {
		t.Fatal(err)
	}
	if got, want := out.String(), "\x1b[Ha\x1b[K\nb\x1b[K\n\x1b[J"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
