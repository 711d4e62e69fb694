package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/golden"
	"github.com/zkctl/zkctl/test/manual"
)

// commandsPage writes the reference of the commands, with the same texts as --help.
type commandsPage struct {
	*manual.Page
	tls []cmdutil.FlagHelp // the page has these flags once, at its end
}

// index lists commands with links to their sections.
func (p *commandsPage) index(parent string, commands []*cli.Command) {
	var rows [][]string
	for _, c := range commands {
		path := parent + " " + c.Name
		rows = append(rows, []string{fmt.Sprintf("[`%s`](#%s)", c.Name, strings.ReplaceAll(strings.ToLower(path), " ", "-")), manual.Escape(c.Usage)})
	}
	p.Table([]string{"command", "purpose"}, rows)
}

// command describes a command, then each of those below it.
func (p *commandsPage) command(parent string, c *cli.Command) {
	path := parent + " " + c.Name
	p.Block(strings.Repeat("#", len(strings.Fields(path))) + " " + path)
	p.Block(manual.Escape(cmdutil.Sentence(c.Usage)))
	h := cmdutil.Describe(path, c)
	p.Block("```\n" + h.Synopsis + "\n```")
	if len(c.Aliases) > 0 {
		p.Block("Also called " + manual.Code(strings.Join(c.Aliases, "`, `")) + ".")
	}
	for paragraph := range strings.SplitSeq(h.Description, "\n\n") {
		switch {
		case strings.Contains(strings.TrimSpace(paragraph), "\n") || strings.HasPrefix(paragraph, " "): // an example or a list
			p.Block("```\n" + strings.Trim(paragraph, "\n") + "\n```")
		case paragraph != "":
			p.Block(manual.Escape(strings.TrimSpace(paragraph)))
		}
	}
	if len(h.Examples) > 0 {
		p.Block("Examples:")
		p.Block(strings.TrimSuffix(h.ExampleText("    "), "\n"))
	}
	p.flagGroups(h.Flags)
	below := cmdutil.Subcommands(path, c)
	if len(below) > 0 {
		p.index(path, below)
	}
	for _, sub := range below {
		p.command(path, sub)
	}
}

func (p *commandsPage) flagGroups(groups []cmdutil.FlagGroup) {
	for _, g := range groups {
		flags := slices.DeleteFunc(g.Flags, func(f cmdutil.FlagHelp) bool { return strings.HasSuffix(f.Names, "--help") })
		switch {
		case g.Title == cmdutil.FlagGroupTLS && (p.tls == nil || slices.Equal(p.tls, flags)):
			p.tls = flags
			p.Block("It also takes the [TLS flags](#tls-flags).")
		case len(flags) > 0:
			p.Block(g.Title + ":")
			p.flags(flags)
		}
	}
}

func (p *commandsPage) flags(flags []cmdutil.FlagHelp) {
	var rows [][]string
	for _, f := range flags {
		rows = append(rows, []string{manual.Code(strings.TrimSpace(f.Names)), manual.Escape(f.Usage)})
	}
	if rows != nil {
		p.Table([]string{"flag", "meaning"}, rows)
	}
}

func shownCommands(commands []*cli.Command) []*cli.Command {
	return slices.DeleteFunc(slices.Clone(commands), func(c *cli.Command) bool { return c.Hidden })
}

func TestCommandsPage(t *testing.T) {
	app := newApp(cmdutil.Environment{Getenv: func(string) string { return "" }})
	p := &commandsPage{Page: manual.NewPage("Commands", "the help of the commands")}
	p.Block("`zkctl COMMAND --help` and the manual pages have the same texts. See also the [exit statuses](exit-statuses.md) and the\n" +
		"[environment variables](environment.md).")
	p.Block(cmdutil.Wrap(cmdutil.Conventions))
	all := shownCommands(app.Commands)
	for rest := all; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].Category == rest[0].Category {
			n++
		}
		p.Block("**" + rest[0].Category + "**")
		p.index(app.Name, rest[:n])
		rest = rest[n:]
	}
	for _, c := range all {
		p.command(app.Name, c)
	}
	p.Block("## TLS flags")
	p.Block("The files are PEM files. Each flag has an [environment variable](environment.md#find-and-reach-the-servers).")
	p.flags(p.tls)
	p.Check(t, "../../docs/reference/commands.md", *golden.Update)
}
