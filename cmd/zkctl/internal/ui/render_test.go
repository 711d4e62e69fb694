package ui

import (
	"bytes"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// TestTable checks that the words in a table are unchanged, that nothing is wrapped, and that no
// line ends with spaces.
func TestTable(t *testing.T) {
	grid := &Table{Columns: []Column{{Title: "Name"}, {Title: "n", Right: true}, {Title: "rest", Drop: 1}}}
	grid.Add(ToneNone, "a_b.c", "1", "")
	grid.Add(ToneBad, "zürich-1", "1000", strings.Repeat("long words ", 20)+"end")
	var out bytes.Buffer
	dropped, err := grid.Write(&out, Screen{})
	if err != nil || dropped != nil {
		t.Fatal(dropped, err)
	}
	want := "Name         n  rest\na_b.c        1  -\nzürich-1  1000  " + strings.Repeat("long words ", 20) + "end\n"
	if out.String() != want {
		t.Errorf("got:\n%s\nwant:\n%s", out.String(), want)
	}
	out.Reset()
	if dropped, err = grid.Write(&out, Screen{Width: 20, Color: true}); err != nil || len(dropped) != 1 || dropped[0] != "rest" {
		t.Fatal(dropped, err)
	}
	if want := "Name         n\na_b.c        1\n\x1b[31mzürich-1  1000\x1b[0m\n"; out.String() != want {
		t.Errorf("got:\n%q\nwant:\n%q", out.String(), want)
	}
}

func TestTableKeepsSpaces(t *testing.T) {
	grid := &Table{Columns: []Column{{Title: "A"}, {Title: "B"}}}
	grid.Add(ToneNone, "  x", " y")
	grid.Add(ToneNone, " ", " ")
	grid.Add(ToneNone, "x", "y")
	var out bytes.Buffer
	if _, err := grid.Write(&out, Screen{}); err != nil || out.String() != "A    B\n  x   y\n\nx    y\n" {
		t.Errorf("%q, %v", out.String(), err)
	}
}

func TestEmptyTableShowsItsTitles(t *testing.T) {
	var out bytes.Buffer
	if _, err := (&Table{Columns: []Column{{Title: "A"}, {Title: "B"}}}).Write(&out, Screen{}); err != nil || out.String() != "A  B\n" {
		t.Errorf("%q, %v", out.String(), err)
	}
}

// TestYAMLHasTheFieldsOfJSON also checks that strings are quoted if they look like other types.
func TestYAMLHasTheFieldsOfJSON(t *testing.T) {
	var out bytes.Buffer
	value := struct {
		A string   `json:"a_b"`
		N *int     `json:"n"`
		L []string `json:"l"`
	}{A: "0x10", L: []string{"true", "x: y"}}
	testutil.Must(t, OutputYAML.Print(&out, value, nil))
	if want := "a_b: \"0x10\"\nn: null\nl:\n  - \"true\"\n  - 'x: y'\n"; out.String() != want {
		t.Errorf("got:\n%s\nwant:\n%s", out.String(), want)
	}
}
