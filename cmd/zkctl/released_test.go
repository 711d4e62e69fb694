package main

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/test/released"
)

// releasedLists is the directory with the interfaces of released versions, see test/released.
const releasedLists = "../../test/released/testdata"

// commandLines returns all forms in which the commands below path can be called.
func commandLines(path string, list []*cli.Command) (all []string) {
	for _, c := range list {
		for _, name := range c.Names() {
			all = append(all, path+" "+name)
		}
		at, required := path+" "+c.Name, false
		for _, f := range c.Flags {
			for _, name := range f.Names() {
				all = append(all, flagLines(at, name, f)...)
			}
			if r, ok := f.(cli.RequiredFlag); ok && r.IsRequired() {
				required = true
			}
		}
		if !required {
			all = append(all, at+": no flag is required")
		}
		all = append(all, commandLines(at, c.Subcommands)...)
	}
	return all
}

func flagLines(at, name string, f cli.Flag) []string {
	dashes := "--"
	if len(name) == 1 {
		dashes = "-"
	}
	line := at + " " + dashes + name
	doc, ok := f.(cli.DocGenerationFlag)
	if !ok || !doc.TakesValue() {
		return []string{line}
	}
	all := []string{line + " VALUE"}
	if s, ok := f.(cli.DocGenerationSliceFlag); ok && s.IsSliceFlag() {
		all = append(all, line+" VALUE, repeated")
	}
	if f, ok := f.(*cli.StringFlag); ok && f.Name == "output" {
		for _, form := range []string{"table", "text", "json", "yaml"} {
			if f.Action(nil, form) == nil {
				all = append(all, line+" "+form)
			}
		}
	}
	return all
}

func TestReleasedCommands(t *testing.T) {
	app := newApp(cmdutil.Environment{Stdin: os.Stdin, Stdout: io.Discard, Stderr: io.Discard, Getenv: func(string) string { return "" }})
	released.Check(t, releasedLists, "commands", "scripts and units that call zkctl", commandLines("zkctl", app.Commands))
}

// TestReleasedExitStatuses runs commands with each possible exit status.
func TestReleasedExitStatuses(t *testing.T) {
	dir := t.TempDir()
	older, newer := "../../pkg/server/storage/testdata/apache-3.8", "../../pkg/server/storage/testdata/apache-3.9"
	nobody := deadAddress(t)
	var today []string
	for _, c := range []struct {
		what string
		args []string
	}{
		{"version", []string{"version"}},
		{"an unknown command", []string{"instal"}},
		{"an unknown flag", []string{"status", "--nonesuch"}},
		{"a missing argument", []string{"txnlog", "dump"}},
		{"inventory check of a missing file", []string{"inventory", "check", filepath.Join(dir, "none.yaml")}},
		{"4lw to nobody", []string{"4lw", "--servers", nobody, "ruok"}},
		{"status of nobody", []string{"status", "--servers", nobody}},
		{"leader of nobody", []string{"leader", "--servers", nobody}},
		{"snapshot diff of two that are equal", []string{"snapshot", "diff", older, older}},
		{"snapshot diff of two that differ", []string{"snapshot", "diff", older, newer}},
	} {
		code := run(t.Context(), append([]string{"zkctl"}, c.args...), cmdutil.Environment{
			Stdin: os.Stdin, Stdout: io.Discard, Stderr: io.Discard, Getenv: func(string) string { return "" },
		})
		today = append(today, c.what+": "+strconv.Itoa(code))
	}
	slices.Sort(today)
	released.Check(t, releasedLists, "exit-statuses", "scripts that look at the exit status", today)
}
