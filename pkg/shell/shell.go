package shell

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/shell/command"
	"github.com/zkctl/zkctl/pkg/spelling"
)

// Config describes a shell.
type Config struct {
	// Open opens a session with the ensemble that servers names, see [command.Session.Open], or with the shell's own one if it
	// is empty. It has a time limit of its own.
	Open func(ctx context.Context, servers string, onState func(client.State)) (*client.Client, error)
	// Timeout is how long a command waits for a connection.
	Timeout  time.Duration
	Servers  string // of the own ensemble, for the prompt
	Commands []command.Command
	Version  string
	In       *os.File
	Out, Err io.Writer
	Terminal bool            // Out is a terminal
	History  string          // the file for it; may be empty
	Report   func(err error) // prints the error of a command
	// CheckACL warns of mistakes in an ACL that the user has typed. It may be nil.
	CheckACL func([]client.ACL)
	// Past returns the history of the ensemble that servers names, as for Open. It may be nil.
	Past func(servers string) (command.History, error)
	// KeepGoing lets a script go on after a failure, as zkCli.sh does.
	KeepGoing bool
}

// A Shell runs commands in one session.
type Shell struct {
	Config
	commands []command.Command // also those that only a shell has
	link     connection
	watches  watches
	typed    []string // the commands of this shell, for redo
	editor   *editor  // nil in a script
}

// errQuit ends the shell.
var errQuit = errors.New("quit")

func newShell(cfg Config) *Shell {
	if cfg.Open == nil {
		cfg.Open = func(context.Context, string, func(client.State)) (*client.Client, error) {
			return nil, errors.New("shell: Config.Open is not set")
		}
	}
	cfg.Out, cfg.Err = cmp.Or(cfg.Out, io.Discard), cmp.Or(cfg.Err, io.Discard)
	s := &Shell{Config: cfg}
	if s.Report == nil {
		s.Report = func(err error) { s.say("%v", err) }
	}
	s.commands = slices.Concat(cfg.Commands, s.builtins())
	slices.SortFunc(s.commands, func(a, b command.Command) int {
		return strings.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name))
	})
	s.link = connection{open: cfg.Open, say: s.say}
	s.watches.say = s.say
	s.link.start("")
	return s
}

// say prints a message that is not the output of a command.
func (s *Shell) say(format string, args ...any) {
	w := s.Err
	if s.editor != nil {
		w = s.editor
	}
	fmt.Fprintf(w, format+"\n", args...)
}

// RunScript runs the commands of cfg.In until one fails. Empty lines and those that begin with # are skipped. With
// cfg.KeepGoing, it reports errors and goes on while there is a connection, and returns the first one.
func RunScript(ctx context.Context, cfg Config) (err error) {
	s := newShell(cfg)
	defer func() { err = errors.Join(err, s.link.close()) }()
	lines, err := scriptLines(cfg.In)
	if err != nil {
		return err
	}
	var first error
	number := 1
	for ; lines.Scan(); number++ {
		if line := strings.TrimFunc(lines.Text(), isSpace); line != "" && line[0] != '#' {
			switch err := s.run(ctx, line); {
			case errors.Is(err, errQuit):
				return first
			case err != nil && (!cfg.KeepGoing || ctx.Err() != nil || errors.Is(err, client.ErrNotConnected)):
				return &LineError{number, err, false}
			case err != nil:
				s.Report(&LineError{number, err, false})
				if first == nil {
					first = &LineError{number, err, true}
				}
			}
		}
	}
	switch err := lines.Err(); {
	case errors.Is(err, bufio.ErrTooLong):
		return &LineError{Line: number, Err: limit.TooLarge("the line", limit.Data)}
	case err != nil:
		return &LineError{Line: number, Err: err}
	}
	return first
}

// RunCommand runs the one command that words hold.
func RunCommand(ctx context.Context, cfg Config, words []string) error {
	s := newShell(cfg)
	err := s.runWords(ctx, "", words)
	if errors.Is(err, errQuit) {
		err = nil
	}
	return errors.Join(err, s.link.close())
}

// A LineError is the error of a command in a script.
type LineError struct {
	Line     int
	Err      error
	Reported bool // it was reported when it happened
}

func (e *LineError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }

// Unwrap returns the error of the command.
func (e *LineError) Unwrap() error { return e.Err }

// run runs one line.
func (s *Shell) run(ctx context.Context, line string) error {
	words, err := Split(line)
	if err != nil || len(words) == 0 {
		return err
	}
	return s.runWords(ctx, line, words)
}

// runWords runs the words of a line.
func (s *Shell) runWords(ctx context.Context, line string, words []string) error {
	c, ok := find(s.commands, words[0])
	if !ok {
		return s.unknown(words[0])
	}
	if !strings.EqualFold(c.Name, "redo") {
		s.typed = append(s.typed, line)
	}
	a, err := Parse(c, words[1:])
	if err != nil {
		return err
	}
	if s.editor != nil && a.Options["from"] == "-" {
		return command.Usagef("--from -: the shell reads commands from standard input; name a file")
	}
	session := &command.Session{
		Out: s.Out, Err: s.Err, Terminal: s.Terminal, Confirm: s.confirm, Watch: s.watches.add, Unwatch: s.watches.remove,
		Open: s.link.another, CheckACL: s.CheckACL,
	}
	if s.editor != nil {
		session.In = s.In
	}
	if !offline(c.Name) {
		if session.Client, err = s.link.client(ctx); err != nil {
			return err
		}
		if !c.Patient {
			limited, stop := WhileConnected(ctx, session.Client, s.Timeout)
			defer stop()
			ctx = limited
		}
	}
	if s.Past == nil || !slices.ContainsFunc(c.Options, func(o command.Option) bool { return o.Past }) {
		return c.Run(ctx, session, a)
	}
	if session.History, err = s.Past(s.link.ensemble()); err != nil {
		return err
	}
	err = c.Run(ctx, session, a)
	return errors.Join(err, session.History.Close())
}

func (s *Shell) unknown(name string) error {
	var names []string
	for _, c := range s.commands {
		names = append(append(names, c.Name), c.Aliases...)
	}
	if near := spelling.Nearest(name, names, 2); near != "" {
		return command.Usagef("Command not found: %q; did you mean %s? (help lists all)", name, near)
	}
	return command.Usagef("Command not found: %q (help lists all)", name)
}

// confirm asks before something is deleted.
func (s *Shell) confirm(ctx context.Context, question string) error {
	if s.editor == nil {
		return fmt.Errorf("nothing was changed: nobody can answer in a script; add --yes to go ahead: %s", question)
	}
	answer, err := s.editor.ask(ctx, question+" [y/N] ")
	if err != nil {
		return err
	}
	if answer = strings.ToLower(strings.TrimSpace(answer)); answer != "y" && answer != "yes" {
		return errors.New("nothing was changed: the answer was not yes")
	}
	return nil
}
