package cmdutil

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/internal/humanize"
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

// commandHelp returns the help of a command; path is the command as it is typed.
func commandHelp(path string, c *cli.Command) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n\nUsage: %s\n", Sentence(c.Usage), synopsis(path, c))
	if c.Description != "" {
		fmt.Fprintf(&b, "\n%s\n", Wrap(c.Description))
	}
	if len(c.Subcommands) > 0 {
		b.WriteString("\nCommands:\n")
		width := 0
		for _, sub := range c.VisibleCommands() {
			width = max(width, len(sub.Name))
		}
		for _, sub := range c.VisibleCommands() {
			fmt.Fprintf(&b, "  %-*s  %s\n", width, sub.Name, sub.Usage)
		}
		fmt.Fprintf(&b, "\n%s COMMAND --help describes a command.\n", path)
		return b.String()
	}
	for _, g := range FlagGroups(c) {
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

func synopsis(path string, c *cli.Command) string {
	if len(c.Subcommands) > 0 {
		return path + " COMMAND"
	}
	return strings.TrimSpace(path + " [flags] " + c.ArgsUsage)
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

// FlagGroups returns the flags of a command, those for TLS last.
func FlagGroups(c *cli.Command) []FlagGroup {
	groups := []FlagGroup{{Title: "Flags"}, {Title: FlagGroupPast}, {Title: FlagGroupTLS}}
	for _, f := range c.Flags {
		i := 0
		if g, ok := f.(cli.CategorizableFlag); ok {
			i = max(0, slices.IndexFunc(groups, func(group FlagGroup) bool { return group.Title == g.GetCategory() }))
		}
		groups[i].Flags = append(groups[i].Flags, newFlagHelp(f))
	}
	groups[0].Flags = append(groups[0].Flags, FlagHelp{"-h, --help", "show this help"})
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
