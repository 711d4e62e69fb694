// Package limit refuses input that is far larger than any in real use, before it fills the memory. docs/reference/limits.md lists the limits.
package limit

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
)

const (
	// Settings is the most bytes of a file that people edit, such as zoo.cfg, an inventory or krb5.conf.
	Settings = 1 << 20
	// Template is the most bytes in the text of a template.
	Template = 4 << 20
	// Keys is the most bytes of a file with keys, certificates, tickets or logins.
	Keys = 16 << 20
	// Data is the most bytes of one znode, transaction, rendered file, line of a script or file on a host.
	Data = 64 << 20
	// SSH is the most bytes of one of ssh's text files, such as known_hosts.
	SSH = 128 << 20
	// Script is the most bytes of a script that has to be decoded as a whole.
	Script = 256 << 20
	// Program is the most bytes of an executable.
	Program = 1 << 30
	// Export is the default for the most bytes of an exported tree, after it is unpacked.
	Export = 1 << 30
	// Depth is the most levels in the path of a new znode.
	Depth = 1000
	// PathLength is the most bytes in the path of a new znode.
	PathLength = 64 << 10
)

// ErrExceeded is wrapped by the errors for input that is too large.
var ErrExceeded = errors.New("too large")

// Exceeded returns the error for input with more than most bytes.
func Exceeded(most int64) error {
	if most%(1<<20) == 0 {
		return fmt.Errorf("%w: the limit is %d MiB", ErrExceeded, most>>20)
	}
	return fmt.Errorf("%w: the limit is %d bytes", ErrExceeded, most)
}

// Advice tells what to do about a file that is too large.
const Advice = "check that it is the right file"

// TooLarge returns the error for a file with more than most bytes.
func TooLarge(name string, most int64) error {
	return fmt.Errorf("%s is %w; %s", name, Exceeded(most), Advice)
}

// ReadAll reads r to its end, unless it has more than most bytes. A regular file is refused before it is read.
func ReadAll(r io.Reader, most int64) ([]byte, error) {
	var b bytes.Buffer
	if f, ok := r.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			if info.Size() > most {
				return nil, Exceeded(most)
			}
			b.Grow(int(info.Size()) + bytes.MinRead)
		}
	}
	// The rest is read in pieces, because a buffer that doubles would need three times the limit.
	var pieces [][]byte
	for left := most + 1; left > 0; b = (bytes.Buffer{}) {
		want := min(left, max(int64(b.Cap()), 4<<20-bytes.MinRead))
		n, err := b.ReadFrom(io.LimitReader(r, want))
		if err != nil {
			return nil, err
		}
		switch pieces, left = append(pieces, b.Bytes()), left-n; {
		case n < want && len(pieces) == 1:
			return pieces[0], nil
		case n < want:
			return bytes.Join(pieces, nil), nil
		}
	}
	return nil, Exceeded(most)
}

// ReadFile returns the content of a file, unless it has more than most bytes.
func ReadFile(name string, most int64) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return Read(name, f, most)
}

// Read is [ReadFile] for a file that is open.
func Read(name string, r io.Reader, most int64) ([]byte, error) {
	data, err := ReadAll(r, most)
	if errors.Is(err, ErrExceeded) {
		err = TooLarge(name, most)
	}
	return data, err
}

// CheckPath returns an error if the path of a new znode is too deep or too long.
func CheckPath(path string) error {
	if depth := strings.Count(path, "/"); depth > Depth {
		return fmt.Errorf("the path %.40q... has %d levels; the limit is %d", path, depth, Depth)
	}
	if len(path) > PathLength {
		return fmt.Errorf("the path %.40q... has %d bytes; the limit is %d", path, len(path), PathLength)
	}
	return nil
}
