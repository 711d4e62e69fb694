package shell

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/pkg/client"
)

// firstPrompt is how long the first prompt waits for the session, so that it usually shows the connected server.
const firstPrompt = 30 * time.Millisecond

// Interactive runs the commands that a user types, until quit or Ctrl-D.
func Interactive(ctx context.Context, cfg Config) error {
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	s := newShell(cfg)
	past, err := openHistory(cfg.History)
	if err != nil {
		s.Report(fmt.Errorf("the history is not available: %w", err))
	}
	c := &completer{shell: s, history: past}
	s.link.wait(firstPrompt)
	s.editor = newEditor(cfg.In, s.Out, past, c.key)
	for {
		line, err := s.editor.read(ctx, s.prompt())
		switch {
		case errors.Is(err, errInterrupted):
			continue
		case errors.Is(err, io.EOF):
			fmt.Fprintln(s.Out)
			return s.link.close()
		case errors.Is(err, errTooLong):
			s.Report(err)
			continue
		case err != nil:
			return errors.Join(err, s.link.close())
		}
		if line = strings.TrimRight(line, " \t"); line == "" {
			continue
		}
		if err := past.keep(line); err != nil {
			s.Report(fmt.Errorf("the history was not written: %w", err))
			past.file = ""
		}
		if strings.HasPrefix(line, "#") {
			continue
		}
		if err := s.command(ctx, line); errors.Is(err, errQuit) {
			return s.link.close()
		} else if err != nil {
			s.Report(err)
		}
	}
}

// command runs a line. Ctrl-C ends it, but not the shell.
func (s *Shell) command(ctx context.Context, line string) error {
	ctx, cancel := signal.NotifyContext(ctx, os.Interrupt)
	defer cancel()
	err := s.run(ctx, line)
	if err != nil && ctx.Err() != nil {
		fmt.Fprintln(s.Err) // the terminal shows ^C
		if !errors.Is(err, client.ErrMaybeWritten) {
			return errInterrupted
		}
	}
	return err
}

// prompt shows the connected server and the state as they are now. It is not changed while the user types.
func (s *Shell) prompt() string {
	server, state := s.link.describe()
	server = cmp.Or(server, s.Servers)
	first, _, several := strings.Cut(server, ",")
	if several {
		first += ",..."
	}
	prompt := fmt.Sprintf("[%s %s] ", first, state)
	if first == "" {
		prompt = "[" + state + "] "
	}
	if len(prompt) > s.editor.resize()/2 {
		return "> "
	}
	return prompt
}
