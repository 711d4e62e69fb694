package server

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// TestPauseMonitor: every pause is measured, and long ones are logged if zoo.cfg says so.
func TestPauseMonitor(t *testing.T) {
	const on = "jvm.pause.monitor=true\n"
	for _, c := range []struct {
		name, config string
		pause        time.Duration
		want         string // in the log
	}{
		{"off", "", time.Minute, ""},
		{"short", on, time.Second, ""},
		{"long", on, 1001 * time.Millisecond, "level=INFO"},
		{"very long", on, 10001 * time.Millisecond, "level=WARN"},
		{"thresholds", on + "jvm.pause.info-threshold.ms=20\njvm.pause.warn-threshold.ms=30\n", 25 * time.Millisecond, "level=INFO"},
		{"invalid value", on + "jvm.pause.info-threshold.ms=1s\n", 2 * time.Second, "level=INFO"},
	} {
		t.Run(c.name, func(t *testing.T) {
			cfg, _, err := config.Parse("zoo.cfg", strings.NewReader("dataDir=/d\nclientPort=2181\n"+c.config))
			testutil.Must(t, err)
			var log bytes.Buffer
			s := New(cfg, Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
			s.paused(c.pause)
			if got := log.String(); !strings.Contains(got, c.want) || (c.want == "") != (got == "") {
				t.Errorf("the log has %q", got)
			}
			if got := s.metrics.PauseTime.Max(); got != c.pause.Milliseconds() {
				t.Errorf("measured %d ms", got)
			}
		})
	}
}
