package main

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/helptext"
	"github.com/zkctl/zkctl/internal/testutil"
)

// eachCommand calls visit for every command and subcommand that the help lists. name is without zkctl.
func eachCommand(visit func(name string, c *cli.Command)) {
	var walk func(string, []*cli.Command)
	walk = func(parent string, list []*cli.Command) {
		for _, c := range list {
			name := parent + c.Name
			visit(name, c)
			walk(name+" ", cmdutil.Subcommands("zkctl "+name, c))
		}
	}
	walk("", commands(cmdutil.Environment{Getenv: func(string) string { return "" }}))
}

func helpOf(t *testing.T, name string) string {
	return typeLine(t, true, "", strings.Fields(name+" --help")...).output
}

// TestHelpFitsTheTerminal checks that no line of any help is wider than a terminal of 80 columns.
func TestHelpFitsTheTerminal(t *testing.T) {
	check := func(name string) {
		for line := range strings.Lines(helpOf(t, name)) {
			if n := utf8.RuneCountInString(strings.TrimSuffix(line, "\n")); n > cmdutil.HelpWidth {
				t.Errorf("zkctl %s: %d columns: %s", name, n, line)
			}
		}
	}
	check("")
	eachCommand(func(name string, c *cli.Command) {
		check(name)
		for _, sub := range c.Subcommands {
			if sub.Hidden {
				check(name + " " + sub.Name)
			}
		}
	})
}

func TestEveryCommandHasItsOwnHelp(t *testing.T) {
	eachCommand(func(name string, c *cli.Command) {
		help, h := helpOf(t, name), cmdutil.Describe("zkctl "+name, c)
		testutil.Contains(t, help, "\nUsage: "+h.Synopsis+"\n", "\nExamples:\n")
		testutil.Lacks(t, help, "\n\n\n") // as from a shared paragraph that does not exist
		if h.Description == "" {
			t.Errorf("zkctl %s has no description", name)
		}
		for _, alias := range c.Names() {
			line := "help " + strings.TrimSuffix(name, c.Name) + alias
			if r := typeLine(t, true, "", strings.Fields(line)...); r.status != cmdutil.ExitOK || r.output != help {
				t.Errorf("zkctl %s: exit status %d: %s", line, r.status, r.output)
			}
		}
		page := helptext.Of("zkctl " + name)
		for _, pattern := range slices.Concat(page.Usual, page.Hidden, slices.Collect(maps.Keys(page.FlagUsage))) {
			one := helptext.Page{Hidden: []string{pattern}}
			if !slices.ContainsFunc(c.VisibleFlags(), func(f cli.Flag) bool { return one.Hides(f.Names()[0]) }) {
				t.Errorf("the page of zkctl %s lists the flag %q, which the command does not have", name, pattern)
			}
		}
	})
}
