package monitoring

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// TestJMXTable checks that servers show each metric in the column "zkctl".
func TestJMXTable(t *testing.T) {
	text := testutil.ReadFile(t, filepath.Join(docs, "jmx.md"))
	names, rows := shown(t), 0
	for line := range strings.Lines(string(text)) {
		if cells := strings.Split(line, "|"); len(cells) == 6 && strings.Contains(cells[1], "`") {
			check(t, cells[1], cells[3], names)
			rows++
		}
	}
	if rows < 30 {
		t.Errorf("only %d rows were found", rows)
	}
}
