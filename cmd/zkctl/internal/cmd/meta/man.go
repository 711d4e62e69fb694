package meta

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
)

// ManCommand returns zkctl man.
func ManCommand(env cmdutil.Environment, newApp func(cmdutil.Environment) *cli.App) *cli.Command {
	return &cli.Command{
		Name: "man", Usage: "write the manual pages to a directory", ArgsUsage: "DIRECTORY",
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 || c.Args().First() == "" {
				return cmdutil.Usagef("man takes one argument, the directory to write to")
			}
			dir := c.Args().First()
			if err := os.MkdirAll(dir, 0o755); err != nil {
				return err
			}
			var errs []error
			for name, page := range manPages(env, newApp(env)) {
				errs = append(errs, os.WriteFile(filepath.Join(dir, name+".1"), []byte(page), 0o644))
			}
			return errors.Join(errs...)
		},
	}
}

// manPages returns the manual pages by name, with the same texts as --help.
func manPages(env cmdutil.Environment, app *cli.App) map[string]string {
	pages := make(map[string]string)
	top := newManPage(env, "zkctl", app.Usage)
	top.section("SYNOPSIS")
	top.text(app.UsageText)
	top.section("DESCRIPTION")
	top.text(cmdutil.Sentence(app.Usage))
	top.section("COMMANDS")
	group := ""
	for _, c := range app.Commands {
		if c.Hidden {
			continue
		}
		if c.Category != group {
			group = c.Category
			top.macro("SS", group)
		}
		top.item("zkctl-"+c.Name+"(1)", c.Usage)

		name := "zkctl-" + c.Name
		page := newManPage(env, name, c.Usage)
		page.section("SYNOPSIS")
		page.synopses("zkctl", c)
		page.section("DESCRIPTION")
		page.command("zkctl", c)
		page.section("SEE ALSO")
		page.bold("zkctl(1)")
		pages[name] = page.String()
	}
	for _, topic := range cmdutil.Topics() {
		top.section(strings.ToUpper(strings.ReplaceAll(topic.Name, "-", " ")))
		top.text(topic.Text)
	}
	pages["zkctl"] = top.String()
	return pages
}

// A manPage is text for man, in the macros of man(7).
type manPage struct{ strings.Builder }

func newManPage(env cmdutil.Environment, name, usage string) *manPage {
	p := &manPage{}
	date, _, _ := strings.Cut(env.Build.Date, " ")
	fmt.Fprintf(p, ".TH \"%s\" 1 \"%s\" \"%s\"\n", roff(strings.ToUpper(name)), roff(date), roff("zkctl "+env.Build.Version))
	p.section("NAME")
	fmt.Fprintf(p, "%s \\- %s\n", roff(name), roff(usage))
	return p
}

// command describes a command, then each of those below it.
func (p *manPage) command(parent string, c *cli.Command) {
	path := parent + " " + c.Name
	p.text(cmdutil.Sentence(c.Usage))
	h := cmdutil.Describe(path, c)
	p.text(h.Description)
	if len(h.Examples) > 0 {
		p.text("Examples:")
		fmt.Fprintf(p, ".PP\n.RS\n.nf\n%s.fi\n.RE\n", roff(h.ExampleText("")))
	}
	for _, g := range h.Flags {
		p.text(g.Title + ":")
		for _, f := range g.Flags {
			p.item(strings.TrimSpace(f.Names), f.Usage)
		}
	}
	for _, sub := range cmdutil.Subcommands(path, c) {
		p.macro("SS", path+" "+sub.Name)
		p.command(path, sub)
	}
}

// synopses are the ways to call a command, a line each.
func (p *manPage) synopses(parent string, c *cli.Command) {
	path := parent + " " + c.Name
	for _, sub := range c.Subcommands {
		if !sub.Hidden {
			p.synopses(path, sub)
		}
	}
	if len(c.Subcommands) == 0 {
		p.bold(path)
		fmt.Fprintf(p, "%s\n.br\n", roff(strings.TrimSpace("[flags] "+c.ArgsUsage)))
	}
}

func (p *manPage) section(title string) { p.macro("SH", title) }

func (p *manPage) macro(name, title string) {
	fmt.Fprintf(p, ".%s %s\n", name, roff(title))
}

func (p *manPage) bold(text string) { fmt.Fprintf(p, "\\fB%s\\fR\n", roff(text)) }

// item writes a term and, indented below it, its meaning.
func (p *manPage) item(term, meaning string) {
	p.WriteString(".TP\n")
	p.bold(term)
	fmt.Fprintf(p, "%s\n", roff(meaning))
}

// text is a paragraph for each run of lines.
func (p *manPage) text(text string) {
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		if paragraph != "" {
			fmt.Fprintf(p, ".PP\n%s\n", roff(paragraph))
		}
	}
}

// roff escapes the characters that are special to troff.
func roff(text string) string {
	text = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "^", `\(ha`, "~", `\(ti`, `"`, `\(dq`).Replace(text)
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if strings.HasPrefix(line, ".") {
			lines[i] = `\&` + line
		}
	}
	return strings.Join(lines, "\n")
}
