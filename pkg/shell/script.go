package shell

import (
	"bufio"
	"bytes"
	"fmt"
	"io"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/pkg/textfile"
)

// scriptLines returns the lines of a script. They end with CR, LF or both. A line is returned as soon as it has arrived,
// unless the script starts with a byte order mark or is in UTF-16.
func scriptLines(r io.Reader) (*bufio.Scanner, error) {
	buffered := bufio.NewReader(r)
	r = buffered
	if start, _ := buffered.Peek(2); len(start) == 2 && (start[0] >= 0xef || start[0] == 0 || start[1] == 0) {
		raw, err := limit.Read("standard input", r, limit.Script)
		if err != nil {
			return nil, fmt.Errorf("read the script: %w", err)
		}
		r = bytes.NewReader(textfile.Decode(raw))
	}
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, limit.Data)
	afterCR, searched := false, 0
	lines.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		start := 0
		if afterCR && len(data) > 0 && data[0] == '\n' {
			start = 1
		}
		from := max(start, searched)
		if i := bytes.IndexAny(data[from:], "\r\n"); i >= 0 {
			afterCR, searched = data[from+i] == '\r', 0
			return from + i + 1, data[start : from+i], nil
		}
		if searched = len(data); !atEOF || len(data) == start {
			return 0, nil, nil
		}
		searched = 0
		return len(data), bytes.TrimSuffix(data[start:], []byte("\x1a")), nil // the end of a DOS file
	})
	return lines, nil
}
