// Package input opens the files that a user names. Each may be a pipe: "-", /dev/stdin, the /dev/fd/N of a shell's <(...), or
// a FIFO. A pipe gives its content only once, so the package keeps it in memory for the next reader in this process.
package input

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/tty"
)

// Stdin is the name for standard input.
const Stdin = "-"

// A Kind is what a file has, in the words of a message. One pipe cannot have two kinds.
type Kind string

// The kinds of input.
const (
	Inventory Kind = "the inventory"
	Config    Kind = "zoo.cfg"
	Login     Kind = "the credentials"
	Password  Kind = "a password"
	Keys      Kind = "keys or certificates"
	Template  Kind = "a template"
	Backup    Kind = "the backup"
	// Data and Commands are not kept, and a second reader gets an error: the same name may stand for other content by then.
	Data     Kind = "the data"
	Commands Kind = "the commands"
)

// ErrTerminal is the error for a backup that would have to be typed.
var ErrTerminal = errors.New("standard input is a terminal; add a pipe, or < FILE")

// IsStdin reports whether a name stands for standard input.
func IsStdin(name string) bool {
	return name == Stdin || slices.Contains([]string{"/dev/stdin", "/dev/fd/0", "/proc/self/fd/0"}, filepath.Clean(name))
}

// IsNameless reports whether a name stands for something that this process has open. It is in no directory, and other
// processes cannot use the name.
func IsNameless(name string) bool {
	return IsStdin(name) || slices.Contains([]string{"/dev/fd", "/proc/self/fd"}, filepath.Dir(name))
}

// IsPipe reports whether a name cannot be opened again for the same content.
func IsPipe(name string) bool {
	info, err := os.Stat(name)
	return IsStdin(name) || err == nil && (IsNameless(name) || info.Mode()&fs.ModeNamedPipe != 0)
}

// Name returns what messages call a file.
func Name(name string) string {
	if name == Stdin {
		return "standard input"
	}
	return name
}

// Path returns a name for a file that means the same after it was made absolute.
func Path(name string) string {
	if name == Stdin {
		return "/dev/stdin"
	}
	return name
}

// NeedFile returns an error for a pipe, without opening it. why is the reason that a file is needed.
func NeedFile(name, why string) error {
	if !IsPipe(name) {
		return nil
	}
	return fmt.Errorf("%s is not a file; save it as one first, because %s", Name(name), why)
}

// Open opens a file, or a pipe from its beginning.
func (k Kind) Open(name string) (io.ReadCloser, error) {
	if !IsPipe(name) {
		return os.Open(name)
	}
	if IsStdin(name) && tty.Is(os.Stdin) {
		switch k {
		case Backup:
			return nil, ErrTerminal
		case Data, Commands: // they can be typed again
			return io.NopCloser(os.Stdin), nil
		}
	}
	p, err := take(k, name)
	if err != nil {
		return nil, err
	}
	return io.NopCloser(&reader{pipe: p}), nil
}

// Read returns the content of a file or a pipe, unless it has more than most bytes.
func (k Kind) Read(name string, most int64) ([]byte, error) {
	r, err := k.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }() // it is only read
	return limit.Read(Name(name), r, most)
}

// From returns the reader to use for a stream that a caller has handed in. If that is the standard input of this process,
// it is shared like the name "-".
func (k Kind) From(r io.Reader) (io.Reader, error) {
	if r != io.Reader(os.Stdin) {
		return r, nil
	}
	return k.Open(Stdin)
}
