package observe

import (
	"bytes"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

func TestRedrawLeavesNothingOfTheOldScreen(t *testing.T) {
	var out bytes.Buffer
	testutil.Must(t, redraw(&out, "a\nb\n"))
	if got, want := out.String(), "\x1b[Ha\x1b[K\nb\x1b[K\n\x1b[J"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
