package main

import (
	"strings"
	"testing"
)

func TestLongTableLooksLikeShortOne(t *testing.T) {
	grid := &table{columns: []column{{title: "WATCHES", right: true}, {title: "PATH"}, {title: "N", right: true}, {title: "SERVER"}}}
	grid.add(toneNone, "1", "/ü/世界", "123", "")
	grid.add(toneNone, "123456789", "/a", "1", "zk1.example.com")
	var short, long strings.Builder
	if _, err := grid.write(&short, screen{}); err != nil {
		t.Fatal(err)
	}
	if err := grid.writeLong(&long, screen{}, []int{0, 1, 2, 3}); err != nil || long.String() != short.String() {
		t.Errorf("%v:\n%s\nwant\n%s", err, long.String(), short.String())
	}
}
