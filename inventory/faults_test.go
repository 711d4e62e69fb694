package inventory_test

import (
	"errors"
	"flag"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
)

var update = flag.Bool("update", false, "rewrite testdata/faults/*.golden")

// TestFaults compares the messages for each invalid file with its golden file.
func TestFaults(t *testing.T) {
	paths := testutil.Glob(t, "testdata/faults/*.yaml", 1)
	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) {
			text := testutil.ReadFile(t, path)
			_, err := inventory.Parse(options(), inventory.Source{Name: "hosts.yaml", Dir: "/inv", Text: text})
			var faults *inventory.Error
			if !errors.As(err, &faults) {
				t.Fatalf("got %v, want faults", err)
			}
			checkPlaces(t, string(text), faults)
			var all strings.Builder // Error shows only the first ones
			for _, p := range faults.Problems {
				all.WriteString(p.String() + "\n")
			}
			all.WriteString(err.Error()[strings.LastIndexByte(err.Error(), '\n')+1:] + "\n")
			golden(t, strings.TrimSuffix(path, ".yaml")+".golden", all.String())
		})
	}
}

// checkPlaces checks that every fault has a position in the file and shows that line.
func checkPlaces(t *testing.T, text string, faults *inventory.Error) {
	t.Helper()
	lines := strings.Split(text, "\n")
	for _, p := range faults.Problems {
		if p.Line < 1 || p.Line > len(lines) || p.Column < 1 || p.Source != lines[p.Line-1] {
			t.Errorf("no such place: %v", p)
		}
	}
}

func golden(t *testing.T, path, got string) {
	t.Helper()
	testutil.Golden(t, *update, path, got)
}
