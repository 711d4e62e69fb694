package transport

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/pkg/textfile"
)

// readLines returns the lines of one of ssh's text files, without line ends. Editors, especially on Windows, save such
// files in UTF-16, with a byte order mark or with other line ends, and text from web pages may have non-breaking
// spaces. readLines removes these differences. plain reports whether lines in UTF-8 can be appended to the file.
func readLines(file string) (lines []string, plain bool, err error) {
	data, err := limit.ReadFile(file, limit.SSH)
	if err != nil {
		return nil, false, err
	}
	if err := checkLines(file, data); err != nil {
		return nil, false, err
	}
	end := []byte("\x1a") // end-of-file character of DOS
	text := bytes.TrimSuffix(textfile.Decode(data), end)
	plain = bytes.HasSuffix(bytes.TrimSuffix(data, end), text)
	if !plain && len(data)%2 != 0 { // for example a UTF-16 file to which ssh has appended a line
		return nil, false, &os.PathError{Op: "read", Path: file, Err: errors.New("it is in UTF-16, but not all of it; save it as UTF-8")}
	}
	return splitLines(string(text)), plain, nil
}

// maxLines is the most lines in one of ssh's text files, and in a config with all that it includes.
const maxLines = 1_000_000

func checkLines(name string, text []byte) error {
	if n := max(bytes.Count(text, []byte("\n")), bytes.Count(text, []byte("\r"))); n > maxLines {
		return fmt.Errorf("%s has %d lines; the limit is %d; %s", name, n, maxLines, limit.Advice)
	}
	return nil
}

func splitLines(text string) []string {
	text = strings.ReplaceAll(text, "\r\n", "\n")
	if !strings.Contains(text, "\n") {
		text = strings.ReplaceAll(text, "\r", "\n")
	}
	text = strings.NewReplacer("\u00a0", " ", "\u200b", "", "\ufeff", "").Replace(text)
	return strings.Split(strings.TrimSuffix(text, "\n"), "\n")
}
