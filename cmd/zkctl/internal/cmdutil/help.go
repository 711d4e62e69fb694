package cmdutil

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/helptext"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
)

// FlagGroupPast is the category of the flags for reading earlier states.
const FlagGroupPast = "Flags for earlier states"

// FlagGroupTLS is the category of the flags for TLS, which the help shows last.
const FlagGroupTLS = "TLS flags (PEM files; or set $ZKCTL_TLS, $ZKCTL_TLS_CA and so on)"

// The help of zkctl is text. urfave/cli would execute it as a template, which examples with braces are not.
func init() {
	standard := cli.HelpPrinter
	cli.HelpPrinter = func(w io.Writer, text string, data any) {
		if strings.Contains(text, `{{template "`) { // one of its own
			standard(w, text, data)
			return
		}
		_, _ = io.WriteString(w, text) // as it does
	}
}

// appHelp returns the text of zkctl --help.
func appHelp(app *cli.App) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n\nUsage: %s\n", Sentence(app.Usage), app.UsageText)
	for i, c := range app.Commands {
		if i == 0 || c.Category != app.Commands[i-1].Category {
			fmt.Fprintf(&b, "\n%s:\n", c.Category)
		}
		fmt.Fprintf(&b, "  %-10s  %s\n", c.Name, c.Usage)
	}
	b.WriteString("\nzkctl COMMAND --help describes a command, and zkctl help TOPIC one of these:\n")
	for _, topic := range Topics() {
		fmt.Fprintf(&b, "  %-13s  %s\n", topic.Name, topic.Usage)
	}
	return b.String()
}

// Help is what --help, the manual pages and the reference say about a command.
type Help struct {
	Synopsis    string
	Description string
	Examples    []helptext.Example
	Flags       []FlagGroup // nil for a command that only groups others
}

// Describe returns the help of a command; path is the command as it is typed, "zkctl server start". The text comes from
// package helptext. The Description of the command follows it, and is for text that the code generates.
func Describe(path string, c *cli.Command) Help {
	page := helptext.Of(path)
	parts := []string{page.Text, strings.TrimSpace(c.Description), waysBackHint(path)}
	h := Help{
		Synopsis:    path + " COMMAND",
		Description: strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), "\n\n"),
		Examples:    page.Examples,
	}
	if len(c.Subcommands) == 0 {
		h.Synopsis, h.Flags = strings.TrimSpace(path+" [flags] "+c.ArgsUsage), flagGroups(page, c)
	}
	return h
}

// ExampleText returns the examples as lines for a shell, each after indent.
func (h Help) ExampleText(indent string) string {
	return strings.Join(lists.Map(h.Examples, func(e helptext.Example) string {
		return indent + "# " + e.Comment + "\n" + indent + e.Command + "\n"
	}), "\n")
}

// Subcommands returns the commands that the help lists below a command.
func Subcommands(path string, c *cli.Command) []*cli.Command {
	// urfave/cli adds help to every command that runs.
	if list := slices.DeleteFunc(c.VisibleCommands(), func(sub *cli.Command) bool { return sub.Name == "help" }); len(list) > 0 {
		return list
	}
	return verbs(path, c)
}

// verbs returns the subcommands that a command takes as its first argument, such as verify of zkctl backup. They exist
// only for the help and for completion: the command itself parses their flags and runs them.
func verbs(path string, c *cli.Command) []*cli.Command {
	return lists.Map(helptext.Below(path), func(name string) *cli.Command {
		page := helptext.Of(path + " " + name)
		return &cli.Command{Name: name, Aliases: page.Aliases, Usage: page.Usage, ArgsUsage: page.Args, Flags: c.Flags}
	})
}

// commandHelp returns the text of --help for a command.
func commandHelp(path string, c *cli.Command) string {
	var b strings.Builder
	h := Describe(path, c)
	fmt.Fprintf(&b, "%s\n\nUsage: %s\n", Sentence(c.Usage), h.Synopsis)
	if h.Description != "" {
		fmt.Fprintf(&b, "\n%s\n", Wrap(h.Description))
	}
	if len(h.Examples) > 0 {
		fmt.Fprintf(&b, "\nExamples:\n%s", h.ExampleText("  "))
	}
	if below := Subcommands(path, c); len(below) > 0 {
		b.WriteString("\nCommands:\n")
		width := 0
		for _, sub := range below {
			width = max(width, len(sub.Name))
		}
		for _, sub := range below {
			fmt.Fprintf(&b, "  %-*s  %s\n", width, sub.Name, sub.Usage)
		}
		fmt.Fprintf(&b, "\n%s COMMAND --help describes a command.\n", path)
	}
	for _, g := range h.Flags {
		fmt.Fprintf(&b, "\n%s:\n", g.Title)
		width := 0
		for _, f := range g.Flags {
			width = max(width, len(f.Names))
		}
		for _, f := range g.Flags {
			// Only the help of -i is too long for one line.
			usage := strings.Replace(f.Usage, InventoryEnv+", ", InventoryEnv+",\n"+strings.Repeat(" ", width+4), 1)
			usage = strings.Replace(usage, InventoryEnv+"; ", InventoryEnv+";\n"+strings.Repeat(" ", width+4), 1)
			fmt.Fprintf(&b, "  %-*s  %s\n", width, f.Names, usage)
		}
	}
	return b.String()
}

// HelpWidth is the width of the descriptions in the help.
const HelpWidth = 80

// Wrap breaks the lines of text that are longer than HelpWidth.
func Wrap(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		for len(line) > HelpWidth {
			end := strings.LastIndexByte(line[:HelpWidth+1], ' ')
			if end <= 0 {
				break
			}
			b.WriteString(line[:end] + "\n")
			line = line[end+1:]
		}
		b.WriteString(line)
	}
	return b.String()
}

// Sentence makes a sentence of a command's usage.
func Sentence(usage string) string { return strings.ToUpper(usage[:1]) + usage[1:] + "." }

type FlagGroup struct {
	Title string
	Flags []FlagHelp
}

// FlagHelp is one line of the help: "-i, --inventory FILE" and what the flag does.
type FlagHelp struct{ Names, Usage string }

// shownFlags returns the flags that mean something to a command: the usual ones in the order of its page, then the others.
func shownFlags(page helptext.Page, c *cli.Command) []cli.Flag {
	flags := slices.DeleteFunc(c.VisibleFlags(), func(f cli.Flag) bool { return page.Hides(f.Names()[0]) })
	rank := func(f cli.Flag) int {
		if i := slices.Index(page.Usual, f.Names()[0]); i >= 0 {
			return i
		}
		return len(page.Usual)
	}
	slices.SortStableFunc(flags, func(a, b cli.Flag) int { return rank(a) - rank(b) })
	return flags
}

// flagGroups returns the flags of a command as the help shows them.
func flagGroups(page helptext.Page, c *cli.Command) []FlagGroup {
	const usual, other = "Flags", "Other flags"
	byTitle, last := make(map[string][]FlagHelp), usual
	for _, f := range shownFlags(page, c) {
		name, title := f.Names()[0], usual
		switch g, ok := f.(cli.CategorizableFlag); {
		case slices.Contains(page.Usual, name):
		case ok && g.GetCategory() != "":
			title = g.GetCategory()
		case len(page.Usual) > 0:
			title, last = other, other
		}
		h := newFlagHelp(f)
		h.Usage = cmp.Or(page.FlagUsage[name], h.Usage)
		byTitle[title] = append(byTitle[title], h)
	}
	byTitle[last] = append(byTitle[last], FlagHelp{"-h, --help", "show this help"})
	groups := lists.Map([]string{usual, FlagGroupPast, other, FlagGroupTLS}, func(title string) FlagGroup { return FlagGroup{title, byTitle[title]} })
	return slices.DeleteFunc(groups, func(g FlagGroup) bool { return g.Flags == nil })
}

// newFlagHelp describes a flag. Its usage begins with the name of its value in backquotes.
func newFlagHelp(f cli.Flag) FlagHelp {
	doc := f.(cli.DocGenerationFlag)
	names := slices.Clone(f.Names())
	slices.SortFunc(names, func(a, b string) int { return len(a) - len(b) })
	for i, name := range names {
		names[i] = "--" + name
		if len(name) == 1 {
			names[i] = "-" + name
		}
	}
	h := FlagHelp{Names: strings.Join(names, ", "), Usage: doc.GetUsage()}
	if len(f.Names()[0]) > 1 && len(names) == 1 {
		h.Names = "    " + h.Names // below the long names of flags that have a short one, too
	}
	if value, usage, ok := strings.Cut(strings.TrimPrefix(h.Usage, "`"), "` "); ok {
		h.Names, h.Usage = h.Names+" "+value, usage
	}
	if text := defaultText(f); text != "" {
		h.Usage += " (default " + text + ")"
	}
	return h
}

// defaultText returns the default of a flag, "" if it is the zero value.
func defaultText(f cli.Flag) string {
	switch f := f.(type) {
	case *cli.StringFlag:
		return cmp.Or(f.DefaultText, f.Value)
	case *cli.IntFlag:
		if f.Value != 0 {
			return fmt.Sprint(f.Value)
		}
	case *cli.DurationFlag:
		if f.Value != 0 {
			return humanize.Duration(f.Value)
		}
	}
	return ""
}
