package shell

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/plaintext"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

// maxUnpacked limits the size of data after gzip, in bytes. Znodes have at most one megabyte by default.
const maxUnpacked = 64 << 20

// valueOptions are the options that select how data is printed.
func valueOptions() []command.Option {
	return []command.Option{
		{Name: "b", Usage: "print the data in base64"},
		{Name: "x", Usage: "print the data in hexadecimal"},
		{Name: "indent", Usage: "print JSON data with indentation"},
		{Name: "gunzip", Usage: "unpack data that is compressed with gzip"},
		{Name: "raw", Usage: "print the data as it is, without a newline"},
	}
}

// formats counts the options that select a format.
func formats(a command.Args) (chosen int) {
	return lists.Count([]string{"b", "x", "indent", "raw"}, a.Has)
}

// printValue prints the data of a znode.
func printValue(s *command.Session, a command.Args, data []byte) error {
	chosen := formats(a)
	if chosen > 1 {
		return command.Usagef("choose one of -b, -x, --indent and --raw")
	}
	data, err := unpack(s, a, data, chosen == 0)
	if err != nil {
		return err
	}
	switch {
	case a.Has("b"):
		_, err = fmt.Fprintln(s.Out, base64.StdEncoding.EncodeToString(data))
	case a.Has("x"):
		_, err = io.WriteString(s.Out, hex.Dump(data))
	case a.Has("raw") && s.Terminal:
		_, err = io.WriteString(s.Out, text(s, string(data)))
	case a.Has("raw"):
		_, err = s.Out.Write(data)
	case a.Has("indent"):
		var b bytes.Buffer
		if err := json.Indent(&b, bytes.TrimSpace(data), "", "  "); err != nil {
			return fmt.Errorf("the data is not JSON: %w", err)
		}
		_, err = fmt.Fprintln(s.Out, text(s, b.String()))
	case data == nil:
		_, err = fmt.Fprintln(s.Out, "null")
	case s.Terminal || isText(data):
		_, err = fmt.Fprintln(s.Out, text(s, string(data)))
	default: // a newline would damage binary data in a file
		_, err = s.Out.Write(data)
	}
	return err
}

// unpack returns the content of data in gzip's format if --gunzip asks for it, or if auto is set and people read it.
func unpack(s *command.Session, a command.Args, data []byte, auto bool) ([]byte, error) {
	packed := bytes.HasPrefix(data, []byte{0x1f, 0x8b})
	if !a.Has("gunzip") && !(packed && auto && s.Terminal) {
		return data, nil
	}
	z, err := gzip.NewReader(bytes.NewReader(data))
	if err == nil {
		var out []byte
		out, err = limit.ReadAll(z, maxUnpacked)
		if err == nil {
			if !a.Has("gunzip") {
				fmt.Fprintf(s.Err, "(unpacked with gzip, from %d bytes)\n", len(data))
			}
			return out, nil
		}
	}
	if !a.Has("gunzip") {
		return data, nil // it only begins like gzip
	}
	if errors.Is(err, io.EOF) || errors.Is(err, gzip.ErrHeader) {
		return nil, errors.New("the data is not compressed with gzip")
	}
	return nil, fmt.Errorf("unpack the data: %w", err)
}

// text is text of several lines for the output of a session. On a terminal, control characters other than tabs and newlines are
// replaced.
func text(s *command.Session, data string) string {
	if !s.Terminal {
		return data
	}
	var b strings.Builder
	for line := range strings.Lines(data) {
		line, newline := strings.CutSuffix(line, "\n")
		if newline {
			line = strings.TrimSuffix(line, "\r")
		}
		for i, cell := range strings.Split(line, "\t") {
			if i > 0 {
				b.WriteByte('\t')
			}
			b.WriteString(plaintext.Of(cell))
		}
		if newline {
			b.WriteByte('\n')
		}
	}
	return b.String()
}

// isText reports whether data is text in UTF-8 without control characters other than those of lines.
func isText(data []byte) bool {
	return utf8.Valid(data) && !bytes.ContainsFunc(data, func(r rune) bool { return r < 0x20 && r != '\n' && r != '\r' && r != '\t' && r != '\f' })
}
