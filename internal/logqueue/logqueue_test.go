package logqueue

import (
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
)

// While the output hangs, every message is queued, counted, or waits because it must be kept.
func TestOutputHangs(t *testing.T) {
	for size, fit := range map[int]int{maxBytes / 4: 4, maxBytes: 1} {
		synctest.Test(t, func(t *testing.T) {
			var lines []string
			repaired := make(chan struct{})
			log, q := New(writer(func(b []byte) {
				<-repaired
				lines = append(lines, string(b[max(0, len(b)-30):]))
			}), func(w io.Writer) slog.Handler { return slog.NewTextHandler(w, nil) })
			for i := range fit + 2 {
				log.Info(strings.Repeat("x", size), "n", i)
				synctest.Wait()
			}
			go log.With("user", "ann").InfoContext(Keep(t.Context()), "audit")
			if q.Flush() {
				t.Error("Flush says that all is written")
			}
			log.Info("does not wait for the audit record")
			close(repaired)
			synctest.Wait()
			log.Info("last")
			if !q.Flush() || len(lines) != fit+3 {
				t.Fatalf("written: %q", lines)
			}
			for i, end := range []string{fmt.Sprint("n=", fit-1), "dropped=3", "msg=audit user=ann", "msg=last"} {
				if !strings.HasSuffix(lines[fit-1+i], end+"\n") {
					t.Errorf("no %s at its place in %q", end, lines)
				}
			}
		})
	}
}
