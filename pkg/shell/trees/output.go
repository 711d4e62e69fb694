package trees

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/jsontext"
	"github.com/zkctl/zkctl/pkg/plaintext"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

// printer writes the output of a command.
type printer struct {
	*bufio.Writer
	terminal bool
	list     *array // nil unless the output is JSON
}

func newPrinter(s *command.Session) printer {
	p := printer{Writer: bufio.NewWriterSize(s.Out, 32<<10), terminal: s.Terminal}
	if s.JSON {
		p.list = &array{w: p.Writer}
	}
	return p
}

// end completes the output of a command that lists something, unless it has failed with err.
func (p printer) end(err error) error {
	if err == nil && p.list != nil {
		err = p.list.end()
	}
	if err != nil {
		return err
	}
	return p.Flush()
}

// printList prints values as a JSON array.
func printList[T any](out printer, values []T) error {
	for _, v := range values {
		if err := out.list.add(v); err != nil {
			return err
		}
	}
	return out.end(nil)
}

// text returns a string from a server as it may be printed. Only terminals get a changed one: programs need the real path.
func (p printer) text(s string) string {
	if p.terminal {
		return plaintext.Of(s)
	}
	return s
}

// lines is text for several lines, which may have tabs.
func (p printer) lines(s string) string {
	if !p.terminal {
		return s
	}
	var b strings.Builder
	for part := range strings.SplitAfterSeq(s, "\n") {
		line, end := strings.CutSuffix(part, "\n")
		for i, word := range strings.Split(line, "\t") {
			if i > 0 {
				b.WriteByte('\t')
			}
			b.WriteString(plaintext.Of(word))
		}
		if end {
			b.WriteByte('\n')
		}
	}
	return b.String()
}

// An array writes a JSON array with one element on each line.
type array struct {
	w     io.Writer
	begun bool
}

func (a *array) add(v any) error {
	b, err := marshal(v)
	if err != nil {
		return err
	}
	start := ",\n"
	if !a.begun {
		a.begun, start = true, "[\n"
	}
	_, err = fmt.Fprintf(a.w, "%s%s", start, b)
	return err
}

func (a *array) end() error {
	text := "\n]\n"
	if !a.begun {
		text = "[]\n"
	}
	_, err := io.WriteString(a.w, text)
	return err
}

// marshal returns JSON on one line, in which <, > and & stay readable.
func marshal(v any) ([]byte, error) {
	b, err := jsontext.Line(v)
	return bytes.TrimSuffix(b, []byte("\n")), err
}

// progress writes a line when a command takes long, and then less and less often.
type progress struct {
	w    io.Writer
	verb string // such as "read"
	n    int
	next time.Time
	wait time.Duration
}

const firstProgress = 3 * time.Second

func newProgress(w io.Writer, verb string) *progress {
	return &progress{w: w, verb: verb, wait: firstProgress, next: time.Now().Add(firstProgress)}
}

func (p *progress) add(n int) {
	p.n += n
	if now := time.Now(); now.After(p.next) {
		fmt.Fprintf(p.w, "%s so far: %s\n", p.verb, humanize.Count(p.n, "znode"))
		p.wait = min(2*p.wait, time.Minute)
		p.next = now.Add(p.wait)
	}
}
