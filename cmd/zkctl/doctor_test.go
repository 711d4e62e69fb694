package main

import (
	"regexp"
	"slices"
	"testing"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/securityscan"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/doctor"
)

// Each code of a finding has an entry in docs/reference/findings.md, and each entry has a code.
func TestFindingsAreDocumented(t *testing.T) {
	text := testutil.ReadFile(t, "../../docs/reference/findings.md")
	var entries []doctor.Code
	for _, m := range regexp.MustCompile(`(?m)^### (\S+)\n\n\S`).FindAllSubmatch(text, -1) {
		entries = append(entries, doctor.Code(m[1]))
	}
	slices.Sort(entries)
	if codes := slices.Sorted(slices.Values(append(doctor.Codes(), securityscan.Codes()...))); !slices.Equal(entries, codes) {
		t.Errorf("docs/reference/findings.md has\n%s\nand the codes are\n%s", entries, codes)
	}
}

// The commands of zkctl that findings suggest exist.
func TestSuggestedCommandsExist(t *testing.T) {
	text := testutil.ReadFile(t, "../../pkg/doctor/testdata/commands.txt") // a test of that package writes it
	app := newApp(cmdutil.Environment{Getenv: func(string) string { return "" }})
	checked := 0
	for _, m := range regexp.MustCompile(`(?m)^(?:ssh \S+ sudo /usr/local/bin/)?zkctl( .*)$`).FindAllSubmatch(text, -1) {
		checked++
		if err := checkCommand(app, string(m[1])); err != nil {
			t.Errorf("%v: %s", err, m[0])
		}
	}
	if checked < 10 {
		t.Errorf("only %d commands were found", checked)
	}
}
