package shell

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"

	"golang.org/x/term"

	"github.com/zkctl/zkctl/internal/tty"
)

// errInterrupted is returned for a line that Ctrl-C has ended.
var errInterrupted = errors.New("interrupted")

// maxTyped is the length at which [term.Terminal] ignores further characters.
const maxTyped = 4096

// editor reads lines from a terminal. Messages that are written to it while the user types appear above the line.
type editor struct {
	in   *os.File
	keys *keys
	term *term.Terminal
}

func newEditor(in *os.File, out io.Writer, h *history, complete func(line string, pos int, key rune) (string, int, bool)) *editor {
	e := &editor{in: in, keys: &keys{in: in}}
	e.term = term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{e.keys, tty.Direct(out)}, "")
	e.term.History = h
	e.term.AutoCompleteCallback = complete
	return e
}

// Write prints a message.
func (e *editor) Write(text []byte) (int, error) {
	if _, err := io.WriteString(e.term, tty.Escape(string(text))); err != nil {
		return 0, err
	}
	return len(text), nil
}

// resize tells the editor the width of the terminal, and returns it.
func (e *editor) resize() int {
	width, height, err := term.GetSize(int(e.in.Fd()))
	if err != nil || width <= 0 {
		return 80
	}
	_ = e.term.SetSize(width, height) // it writes to the terminal, which the next line does, too
	return width
}

// read returns the next line. The terminal is in raw mode only in the meantime, so that Ctrl-C is a signal during commands.
func (e *editor) read(ctx context.Context, prompt string) (string, error) {
	before, err := term.MakeRaw(int(e.in.Fd()))
	if err != nil {
		return "", err
	}
	defer func() { _ = term.Restore(int(e.in.Fd()), before) }() // there is nothing else to do
	resized := make(chan os.Signal, 1)
	signal.Notify(resized, syscall.SIGWINCH)
	defer signal.Stop(resized)

	e.resize()
	e.term.SetPrompt(prompt)
	e.term.SetBracketedPasteMode(true)
	defer e.term.SetBracketedPasteMode(false)
	type answer struct {
		line string
		err  error
	}
	got := make(chan answer, 1)
	go func() {
		line, err := e.term.ReadLine()
		got <- answer{line, err}
	}()
	for {
		select {
		case <-ctx.Done(): // the program ends, so the goroutine may stay
			return "", context.Cause(ctx)
		case <-resized:
			e.resize()
		case a := <-got:
			if e.keys.interrupted.Swap(false) {
				return "", errInterrupted
			}
			if errors.Is(a.err, term.ErrPasteIndicator) {
				a.err = nil
			} else if a.err == nil && len([]rune(a.line)) == maxTyped {
				a.err = errTooLong
			}
			return a.line, a.err
		}
	}
}

var errTooLong = errors.New("the line is too long, and was cut off: nothing was done. Give long data with --from FILE")

// ask reads the answer to a question.
func (e *editor) ask(ctx context.Context, question string) (string, error) {
	answer, err := e.read(ctx, question)
	if errors.Is(err, io.EOF) || errors.Is(err, errInterrupted) {
		return "", errors.New("nothing was changed")
	}
	return answer, err
}

// keys are the bytes that the user types. Ctrl-C, which [term.Terminal] cannot distinguish from the end of the input, ends the
// line with a visible ^C.
type keys struct {
	in          io.Reader
	rest        []byte
	interrupted atomic.Bool
}

const ctrlC, ctrlE = "\x03", "\x05"

func (k *keys) Read(p []byte) (int, error) {
	if len(k.rest) == 0 {
		n, err := k.in.Read(p)
		if err != nil || !bytes.Contains(p[:n], []byte(ctrlC)) {
			return n, err
		}
		// What was typed before the last Ctrl-C is dropped.
		typed := string(p[:n])
		k.rest = []byte(ctrlE + "^C\r" + typed[strings.LastIndex(typed, ctrlC)+1:])
		k.interrupted.Store(true)
	}
	n := copy(p, k.rest)
	k.rest = k.rest[n:]
	return n, nil
}
