package transport

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/testutil"
)

func TestFilesBeyondLimits(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		file := testutil.WriteFile(t, filepath.Join(dir, name), text, 0o600)
		return file
	}
	huge := write("huge", "")
	must(t, os.Truncate(huge, 3<<30))
	errs := make(map[string]error)
	_, _, errs["known_hosts"] = readLines(huge)
	_, errs["key"] = new(login).identity(huge)
	_, errs["local file"] = nativeStore{}.readFile(t.Context(), huge)
	h, _ := withKeptShell(t)
	_, errs["file on a host"] = h.ReadFile(testContext(t), huge)
	for kind, err := range errs {
		if !errors.Is(err, limit.ErrExceeded) {
			t.Errorf("%s: %v", kind, err)
		}
	}
	if _, _, err := readLines(write("lines", strings.Repeat("\n", maxLines+1))); !strings.Contains(fmt.Sprint(err), "has 1000001 lines") {
		t.Errorf("many lines: %v", err)
	}
	config := write("0", "")
	for i := range 10 {
		config = write(fmt.Sprint(i+1), "Include"+strings.Repeat(" "+config, 10)+"\n")
	}
	if _, err := readConfig(t.Context(), configQuery{files: []string{config}}); !strings.Contains(fmt.Sprint(err), "includes too much") {
		t.Errorf("files that each include the next ten times: %v", err)
	}
}
