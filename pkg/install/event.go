package install

import (
	"context"
	"log/slog"
	"time"

	"github.com/zkctl/zkctl/pkg/install/internal/spec"
)

// An Event is something that happened during a run.
type Event struct {
	Time  time.Time `json:"time"`
	Phase Phase     `json:"phase"`
	Host  string    `json:"host,omitempty"` // the machine, or one server of it; empty for the run as a whole
	Kind  Kind      `json:"kind"`
	What  string    `json:"what,omitempty"`  // one line
	Error string    `json:"error,omitempty"` // the reason, if Kind is Failed
	Sent  int64     `json:"sent,omitempty"`  // bytes sent, if Kind is Progress
	Size  int64     `json:"size,omitempty"`  // bytes to send, if Kind is Progress

	Risk     Risk      `json:"risk,omitempty"`    // of the change that is made
	Deadline time.Time `json:"deadline,omitzero"` // when the step gives up, if Kind is Begin; zero if there is no limit
}

// A Reporter receives the events of a run. It is never called concurrently.
type Reporter interface{ Report(Event) }

// Reporters passes each event to several reporters. Entries may be nil.
type Reporters []Reporter

// Report implements [Reporter].
func (rs Reporters) Report(e Event) {
	for _, r := range rs {
		if r != nil {
			r.Report(e)
		}
	}
}

// LogReporter logs all events except Progress and Waiting.
type LogReporter struct{ Logger *slog.Logger }

// Report implements [Reporter].
func (l LogReporter) Report(e Event) {
	if l.Logger == nil || e.Kind == Progress || e.Kind == Waiting {
		return
	}
	level := slog.LevelInfo
	attrs := []slog.Attr{slog.String("phase", string(e.Phase)), slog.String("kind", string(e.Kind))}
	if e.Host != "" {
		attrs = append(attrs, slog.String("host", e.Host))
	}
	if e.Error != "" {
		level = slog.LevelError
		attrs = append(attrs, slog.String("error", e.Error))
	}
	l.Logger.LogAttrs(context.Background(), level, e.What, attrs...)
}

// senderTo returns the sender of a run's events. r may be nil.
func senderTo(r Reporter) *spec.Sender {
	return &spec.Sender{To: func(e spec.Event) { Reporters{r}.Report(Event(e)) }, Now: time.Now}
}
