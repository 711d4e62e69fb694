package hostrun

import (
	"slices"
	"testing"

	"github.com/zkctl/zkctl/inventory"
)

func TestWarningsKeepTheLinesOfTheFile(t *testing.T) {
	at := func(line int, message string) inventory.Problem {
		return inventory.Problem{Position: inventory.Position{File: "hosts.yaml", Line: line}, Message: message}
	}
	file := &inventory.Inventory{Warnings: []inventory.Problem{at(3, "gone"), at(70, "stays")}}
	edited := &inventory.Inventory{Warnings: []inventory.Problem{at(56, "stays"), at(57, "new")}}
	if got := warningsOf(edited, file); !slices.Equal(got, []inventory.Problem{at(70, "stays"), at(57, "new")}) {
		t.Error(got)
	}
}
