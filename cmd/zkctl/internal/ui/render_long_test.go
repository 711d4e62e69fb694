package ui

import (
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

func TestLongTableLooksLikeShortOne(t *testing.T) {
	grid := &Table{Columns: []Column{{Title: "WATCHES", Right: true}, {Title: "PATH"}, {Title: "N", Right: true}, {Title: "SERVER"}}}
	grid.Add(ToneNone, "1", "/ü/世界", "123", "")
	grid.Add(ToneNone, "123456789", "/a", "1", "zk1.example.com")
	var short, long strings.Builder
	_, err := grid.Write(&short, Screen{})
	testutil.Must(t, err)
	if err := grid.writeLong(&long, Screen{}, []int{0, 1, 2, 3}); err != nil || long.String() != short.String() {
		t.Errorf("%v:\n%s\nwant\n%s", err, long.String(), short.String())
	}
}
