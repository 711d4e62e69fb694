package shell

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/pkg/spelling"
)

// keptLines is how many lines the file of the history keeps. It is shortened when it has twice as many.
const keptLines = 1000

// history has the lines of earlier shells and of this one, in a file that only the user can read. It implements
// [term.History].
type history struct {
	file  string   // empty if there is none
	lines []string // oldest first
}

// openHistory reads the file. Without it, the history is empty.
func openHistory(file string) (*history, error) {
	h := &history{file: file}
	if file == "" {
		return h, nil
	}
	data, err := limit.ReadFile(file, limit.Data)
	if errors.Is(err, fs.ErrNotExist) {
		return h, nil
	}
	if err != nil {
		h.file = ""
		return h, err
	}
	for line := range bytes.Lines(data) {
		h.lines = append(h.lines, string(bytes.TrimRight(line, "\n")))
	}
	if len(h.lines) > 2*keptLines {
		h.lines = h.lines[len(h.lines)-keptLines:]
		err = h.replace([]byte(strings.Join(h.lines, "\n") + "\n"))
	}
	return h, err
}

// replace writes the whole file.
func (h *history) replace(data []byte) error {
	f, err := os.CreateTemp(filepath.Dir(h.file), filepath.Base(h.file)+"-*") // with mode 0600
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.Write(data)
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), h.file)
}

// Add does nothing: the shell calls [history.keep] for the lines that are commands.
func (h *history) Add(string) {}

// Len returns the number of lines.
func (h *history) Len() int { return len(h.lines) }

// At returns a line; 0 is the newest one.
func (h *history) At(i int) string { return h.lines[len(h.lines)-1-i] }

// keep adds a line, unless it repeats the last one, begins with a space, or may have a password.
func (h *history) keep(line string) error {
	if strings.HasPrefix(line, " ") || secret(line) || len(h.lines) > 0 && h.At(0) == line {
		return nil
	}
	h.lines = append(h.lines, line)
	if h.file == "" {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(h.file), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(h.file, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(line + "\n")
	return errors.Join(err, f.Close())
}

// secret reports whether a line is the command addauth, perhaps misspelled.
func secret(line string) bool {
	words := strings.FieldsFunc(line, func(r rune) bool { return r == ' ' || r == '\t' || r == '"' || r == '\'' })
	return len(words) > 0 && spelling.Nearest(words[0], []string{"addauth"}, 2) != ""
}
