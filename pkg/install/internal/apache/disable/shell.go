package disable

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/discover"
)

// A span is a part of a text.
type span struct{ start, end int }

func spanOf(n syntax.Node) span { return span{int(n.Pos().Offset()), int(n.End().Offset())} }

func (s span) meets(o span) bool { return s.start < o.end && o.start < s.end }

var (
	// grouped matches a command that is in a group already, and tests one that only asks.
	grouped = regexp.MustCompile(`^\{ : \w+ by zkctl-`)
	tests   = regexp.MustCompile(`^(\[|test\b)`)
	// innerScript captures the quoted script of su -c, sh -lc and the like.
	innerScript = regexp.MustCompile(`\s(?:-[a-z]*c\s+|--command[=\s]+)('[^']*'|"(?:[^"\\]|\\[^"])*")(?:\s|$)`)
	separator   = regexp.MustCompile(`[;\n]|&[&\s]|\|\|`)
)

// simple reports whether a command is a call or a test, or a pipeline of those.
func simple(command syntax.Command) bool {
	switch c := command.(type) {
	case *syntax.BinaryCmd:
		return (c.Op == syntax.Pipe || c.Op == syntax.PipeAll) && simple(c.X.Cmd) && simple(c.Y.Cmd)
	case *syntax.CallExpr, *syntax.DeclClause, *syntax.TestClause:
		return true
	}
	return false
}

// commandsOn returns the simple commands and the groups on a line of a script. A line in a here-document is a script of its own.
func commandsOn(text string, line span) (all []span) {
	file, err := discover.ParseScript(text)
	if err != nil {
		return nil
	}
	syntax.Walk(file, func(n syntax.Node) bool {
		st, ok := n.(*syntax.Stmt)
		if !ok || st.Cmd == nil {
			return true
		}
		s := spanOf(st.Cmd)
		for _, r := range st.Redirs {
			if s = (span{min(s.start, spanOf(r).start), max(s.end, spanOf(r.Word).end)}); r.Hdoc != nil && spanOf(r.Hdoc).meets(line) {
				for _, c := range commandsOn(text[line.start:line.end], span{0, len(text)}) {
					all = append(all, span{line.start + c.start, line.start + c.end})
				}
			}
		}
		_, block := st.Cmd.(*syntax.Block)
		found := s.meets(line) && s.end <= len(text) && (simple(st.Cmd) || block && grouped.MatchString(text[s.start:]))
		if found {
			all = append(all, span{s.start, len(strings.TrimRight(text[:s.end], "\r"))})
		}
		return !found
	})
	return all
}

// group puts the wanted commands on a line of a script into groups that skip them. Its other commands still run.
func (g goal) group(text string, line span, wanted func(string) bool, cleanup bool) (_ string, err error) {
	commands := commandsOn(text, line)
	for _, s := range slices.Backward(commands) {
		command := text[s.start:s.end]
		edited := g.opening(cleanup) + command + closing
		switch m := innerScript.FindStringSubmatchIndex(command); {
		case !wanted(command) || grouped.MatchString(command) || tests.MatchString(command):
			continue
		case m != nil && separator.MatchString(command[m[2]:m[3]]) && wanted(command[m[2]:m[3]]) && shellquote.Script(g.config) == g.config:
			s = span{s.start + m[2] + 1, s.start + m[3] - 1}
			if edited, err = g.group(text[s.start:s.end], span{max(line.start-s.start, 0), min(line.end, s.end) - s.start}, wanted, cleanup); err != nil {
				return "", err
			}
		case strings.Contains(strings.ReplaceAll(command, "\\\n", ""), "\n"):
			return "", errors.New("a command of the old server does not end on its line")
		}
		text = text[:s.start] + edited + text[s.end:]
	}
	if _, err := discover.ParseScript(text); err != nil || len(commands) == 0 {
		return "", errors.New("zkctl does not understand the line of the old server, and an edit would break the script")
	}
	return text, nil
}

// groupEnd returns where [closing] follows the commands at the start of text, or -1.
func groupEnd(text string) int {
	for _, m := range regexp.MustCompile(regexp.QuoteMeta(closing)).FindAllStringIndex(text, -1) {
		if _, err := discover.ParseScript(text[:m[0]]); err == nil {
			return m[0]
		}
	}
	return strings.Index(text, closing) // a command with a here-document is not complete
}
