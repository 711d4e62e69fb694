package main

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/test/freeport"
)

// stopAfter cancels a context after mark was written n times.
type stopAfter struct {
	bytes.Buffer
	mark string
	n    int
	stop func()
}

func (s *stopAfter) Write(p []byte) (int, error) {
	defer func() {
		if strings.Count(s.String(), s.mark) >= s.n {
			s.stop()
		}
	}()
	return s.Buffer.Write(p)
}

// TestWatch checks the output of --watch without a terminal: one block follows the other until it
// is interrupted. The exit status is that of the last result.
func TestWatch(t *testing.T) {
	for _, c := range []struct{ form, mark string }{
		{"table", "NOT SERVING (0 of 1"}, {"json", `"verdict":"not_serving"`}, {"yaml", "---\nensemble:"},
	} {
		t.Run(c.form, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			out := &stopAfter{mark: c.mark, n: 3, stop: cancel}
			code := run(ctx, []string{"zkctl", "status", "--watch", "100ms", "--servers", deadAddress(t), "-o", c.form},
				cmdutil.Environment{Stdout: out, Stderr: io.Discard, Getenv: func(string) string { return "" }})
			if code != cmdutil.ExitNotServing {
				t.Errorf("exit status %d", code)
			}
			if n := strings.Count(out.String(), c.mark); n != 3 {
				t.Errorf("%d blocks:\n%s", n, out.String())
			}
			if c.form == "json" && strings.Count(out.String(), "\n") != 3 {
				t.Errorf("not one line a look:\n%s", out.String())
			}
		})
	}
}

// deadAddress returns an address of this machine at which no server listens.
var deadAddress = freeport.Address
