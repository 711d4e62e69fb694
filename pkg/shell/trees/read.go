package trees

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

var maxSizeOption = command.Option{Name: "max-size", Value: "SIZE", Usage: "read a file of up to this size (default 1GiB)"}

// readExport reads an exported tree: a JSON or tar file, also compressed, or the directory into which a tar file was extracted.
func readExport(stdin io.Reader, name string, a command.Args) (list []*entry, err error) {
	most := int64(limit.Export)
	if text, ok := a.Options[maxSizeOption.Name]; ok {
		if most, err = humanize.ParseSize(text); err != nil {
			return nil, command.Usagef("--max-size %s: %w", text, err)
		}
	}
	if list, err = readUpTo(stdin, name, most); errors.Is(err, limit.ErrExceeded) {
		err = fmt.Errorf("%w; --max-size raises it, and zkctl then needs several times as much memory", err)
	}
	return list, err
}

func readUpTo(stdin io.Reader, name string, most int64) ([]*entry, error) {
	if name == "-" && stdin == nil {
		return nil, command.Usagef("standard input has the commands; name a file")
	}
	if info, err := os.Stat(name); err == nil && info.IsDir() && name != "-" {
		return readDirectory(name, most)
	}
	f, err := openExport(stdin, name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it is only read
	name = input.Name(name)
	r, err := refuseZeros(f)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	data, err := limit.ReadAll(r, most)
	if err == nil && bytes.HasPrefix(data, []byte{0x1f, 0x8b}) {
		data, err = unpack(data, most)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return parseExport(name, data, most)
}

func openExport(stdin io.Reader, name string) (io.ReadCloser, error) {
	if name != "-" {
		return input.Data.Open(name)
	}
	r, err := input.Data.From(stdin)
	return io.NopCloser(r), err
}

// refuseZeros returns a reader with the same content, or an error for a stream such as /dev/zero. A regular file is
// refused by its size.
func refuseZeros(r io.Reader) (io.Reader, error) {
	if f, ok := r.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			return r, nil
		}
	}
	const probe = 64 << 10 // more than the zeros of an empty tar file
	head, err := io.ReadAll(io.LimitReader(r, probe))
	switch {
	case err != nil || len(head) < probe:
		return bytes.NewReader(head), err
	case bytes.Count(head, []byte{0}) == probe:
		return nil, errors.New("it begins with zeros, so it is no export; check that it is the right file")
	}
	return io.MultiReader(bytes.NewReader(head), r), nil
}

func parseExport(name string, data []byte, most int64) ([]*entry, error) {
	if len(data) > 262 && string(data[257:262]) == "ustar" {
		return parseTar(name, bytes.NewReader(data), most)
	}
	if len(bytes.TrimSpace(data)) == 0 {
		return nil, fmt.Errorf("%s is empty", name)
	}
	return parseJSON(name, data)
}

func unpack(data []byte, most int64) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	return limit.ReadAll(r, most)
}

func readDirectory(root string, most int64) ([]*entry, error) {
	s := &fileSet{name: root, left: most}
	// With a slash at its end, root may be a symbolic link.
	err := filepath.WalkDir(strings.TrimSuffix(root, "/")+"/", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && d.Name() == ".git" {
			return fs.SkipDir
		}
		if !d.IsDir() && !d.Type().IsRegular() {
			return fmt.Errorf("%s is neither a file nor a directory", name)
		}
		var data []byte
		if !d.IsDir() {
			if data, err = limit.ReadFile(name, s.left); errors.Is(err, limit.ErrExceeded) {
				return fmt.Errorf("%s is %w", root, limit.Exceeded(most))
			} else if err != nil {
				return err
			}
			s.left -= int64(len(data))
		}
		relative, err := filepath.Rel(root, name)
		if err == nil {
			err = s.add(filepath.ToSlash(relative), d.IsDir(), data)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return s.entries()
}

// hintFile adds to the error for a missing znode that there is a file with this name.
func hintFile(err error, typed string) error {
	if _, missing := os.Stat(typed); missing != nil || !strings.HasPrefix(typed, "/") {
		return err
	}
	return errors.Join(err, fmt.Errorf("for the file %s, write %s", typed, shellquote.Word("/"+typed)))
}
