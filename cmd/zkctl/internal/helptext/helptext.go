// Package helptext holds the descriptions and examples of zkctl's commands. --help, the manual pages, completion and
// docs/reference/commands.md are made from them.
//
// The file pages.txt has one page for each command:
//
//	== zkctl backup verify
//	flags: quiet output
//	hide: to keep
//
//	A paragraph that says what the command does in the usual case.
//
//	Paragraphs on rare cases.
//
//	# What the example does
//	zkctl backup verify FILE
//
// The lines below the title are optional; the fields of [Page] explain them. The lines of a paragraph are joined, unless
// they are indented. A paragraph "@name" stands for the text of the page with that title.
//
// TestExamples in cmd/zkctl runs every example.
package helptext

import (
	_ "embed"
	"path"
	"slices"
	"strings"
)

//go:embed pages.txt
var pages string

// titleMark begins a page.
const titleMark = "\n== "

// A Page is the help text of one command.
type Page struct {
	Text     string
	Examples []Example

	Usual     []string          // "flags:" has the flags that the help shows first; without it, all flags are usual
	Hidden    []string          // "hide:" has patterns for flags that are parsed, but mean nothing to this command
	FlagUsage map[string]string // "--name:" replaces the usage of a flag that has another meaning here

	// "usage:", "args:" and "aliases:" describe a subcommand that its command takes as an argument.
	Usage, Args string
	Aliases     []string
}

// An Example is a command line for a shell, and what it does.
type Example struct{ Comment, Command string }

// Of returns the page of a command such as "zkctl server start". It is empty if there is none.
func Of(command string) Page {
	_, text, _ := strings.Cut(pages, titleMark+command+"\n")
	text, _, _ = strings.Cut(text, titleMark)
	header, body, _ := strings.Cut("\n"+text, "\n\n")
	p := parseHeader(header)
	var paragraphs []string
	for paragraph := range strings.SplitSeq(strings.TrimSpace(body), "\n\n") {
		switch {
		case strings.HasPrefix(paragraph, "# "):
			comment, line, _ := strings.Cut(paragraph[2:], "\n")
			p.Examples = append(p.Examples, Example{comment, line})
		case strings.HasPrefix(paragraph, "@"):
			paragraphs = append(paragraphs, Of(paragraph).Text)
		case strings.HasPrefix(paragraph, " "):
			paragraphs = append(paragraphs, paragraph)
		default:
			paragraphs = append(paragraphs, strings.ReplaceAll(paragraph, "\n", " "))
		}
	}
	p.Text = strings.Join(paragraphs, "\n\n")
	return p
}

func parseHeader(header string) Page {
	p := Page{FlagUsage: make(map[string]string)}
	for line := range strings.Lines(strings.TrimSpace(header)) {
		switch key, value, _ := strings.Cut(strings.TrimSpace(line), ": "); key {
		case "flags":
			p.Usual = strings.Fields(value)
		case "hide":
			p.Hidden = strings.Fields(value)
		case "usage":
			p.Usage = value
		case "args":
			p.Args = value
		case "aliases":
			p.Aliases = strings.Fields(value)
		default:
			p.FlagUsage[strings.TrimPrefix(key, "--")] = value
		}
	}
	return p
}

// Hides reports whether the help leaves out a flag.
func (p Page) Hides(flag string) bool {
	return slices.ContainsFunc(p.Hidden, func(pattern string) bool {
		matches, _ := path.Match(pattern, flag) // a malformed pattern matches nothing
		return matches
	})
}

// Below returns the names of the subcommands of a command that have a page.
func Below(command string) (names []string) {
	for _, rest := range strings.Split(pages, titleMark+command+" ")[1:] {
		if name, _, _ := strings.Cut(rest, "\n"); !strings.Contains(name, " ") {
			names = append(names, name)
		}
	}
	return names
}
