package install

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/zkctl/zkctl/pkg/install/transport"
)

// journalScript runs journalctl with its arguments. A host without systemd has no journal.
const journalScript = `command -v journalctl >/dev/null || exit 0; exec journalctl -q --no-pager "$@"`

// journal returns entries of a host's journal in the format short-unix. systemd 219 lacks that format, so there it converts
// short-iso, which has whole seconds.
func journal(ctx context.Context, host transport.Host, reads bool, args ...string) ([]byte, error) {
	run := func(format string) (transport.Result, error) {
		return host.Run(ctx, transport.Command{Argv: append([]string{"/bin/sh", "-c", journalScript, "sh", "-o", format}, args...), Reads: reads})
	}
	res, err := run("short-unix")
	if exit, ok := errors.AsType[*transport.ExitError](err); !ok || !bytes.Contains(exit.Stderr, []byte("short-unix")) {
		return res.Stdout, err
	}
	res, err = run("short-iso")
	var text []byte
	for line := range bytes.Lines(res.Stdout) {
		first, rest, _ := bytes.Cut(line, []byte(" "))
		if t, err := time.Parse("2006-01-02T15:04:05-0700", string(first)); err == nil {
			line = fmt.Appendf(nil, "%d.000000 %s", t.Unix(), rest)
		}
		text = append(text, line...)
	}
	return text, err
}
