package migrate

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// TestReleasedRecord reads the records of released versions, and writes them without a loss.
func TestReleasedRecord(t *testing.T) {
	dirs, err := filepath.Glob("../../../../../test/released/testdata/files/*/migrated*")
	if err != nil || len(dirs) == 0 {
		t.Fatal(dirs, err)
	}
	text := func(v inventory.Server) string {
		b, err := os.ReadFile(File(v))
		says(t, err)
		return string(b)
	}
	h := transport.Local("host", nil)
	for _, dir := range dirs {
		var old, now inventory.Server
		old.Paths.ConfDir, now.Paths.ConfDir = t.TempDir(), t.TempDir()
		says(t, os.CopyFS(old.Paths.ConfDir, os.DirFS(dir)))
		r, err := Read(t.Context(), h, old)
		says(t, err)
		says(t, r.Write(t.Context(), h, now))
		written := text(now)
		for line := range strings.Lines(text(old)) {
			if !strings.Contains(written, strings.TrimRight(line, ",\n")) {
				t.Errorf("%s: lost %s", dir, line)
			}
		}
	}
}
