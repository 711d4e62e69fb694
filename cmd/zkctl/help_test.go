package main

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
)

// TestHelpFitsTheTerminal checks that no line of any help is wider than a terminal of 80 columns.
func TestHelpFitsTheTerminal(t *testing.T) {
	app := newApp(cmdutil.Environment{Getenv: func(string) string { return "" }})
	check := func(name, help string) {
		for line := range strings.Lines(help) {
			if n := utf8.RuneCountInString(strings.TrimSuffix(line, "\n")); n > cmdutil.HelpWidth {
				t.Errorf("%s: %d columns: %s", name, n, line)
			}
		}
	}
	var walk func(string, []*cli.Command)
	walk = func(parent string, commands []*cli.Command) {
		for _, c := range commands {
			check(parent+" "+c.Name, c.CustomHelpTemplate)
			walk(parent+" "+c.Name, c.Subcommands)
		}
	}
	check(app.Name, app.CustomAppHelpTemplate)
	walk(app.Name, app.Commands)
}
