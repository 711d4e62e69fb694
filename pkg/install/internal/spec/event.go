package spec

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// A Phase is a part of a run.
type Phase string

// The phases in their order.
const (
	PhaseConnect   Phase = "connect"
	PhasePreflight Phase = "preflight"
	PhasePlan      Phase = "plan"
	PhaseApply     Phase = "apply"
	PhaseStart     Phase = "start"
	PhaseVerify    Phase = "verify"

	PhaseCopy Phase = "copy" // at any time: a snapshot is copied from or to a host
)

// A Kind is the type of an [Event].
type Kind string

// A Begin event is followed by Done or Failed. In between, Waiting says what the step waits for, and Progress reports how
// much of an upload was sent. Note is a message on its own.
const (
	Begin    Kind = "begin"
	Done     Kind = "done"
	Failed   Kind = "failed"
	Note     Kind = "note"
	Progress Kind = "progress"
	Waiting  Kind = "waiting"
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

// Report passes an event on.
func (t *Sender) Report(e Event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.To == nil {
		return
	}
	e.Time = t.Now()
	t.To.Report(e)
}

// ReportFailure reports that work on a host failed.
func (t *Sender) ReportFailure(phase Phase, host, what string, err error) {
	t.Report(Event{Phase: phase, Host: host, Kind: Failed, What: what, Error: err.Error()})
}

// Quietly reports the beginning of a step that is only worth mentioning if it is slow. The caller calls end after it.
func (t *Sender) Quietly(phase Phase, host, what string) (end func()) {
	t.Report(Event{Phase: phase, Host: host, Kind: Begin, What: what})
	return func() { t.Report(Event{Phase: phase, Host: host, Kind: Done}) }
}

// DeadlineOf returns when ctx ends, or the zero time if it has no deadline.
func DeadlineOf(ctx context.Context) time.Time {
	deadline, _ := ctx.Deadline()
	return deadline
}

// Waits reports what the running step of a host waits for, if that changed. last has the former text.
func (t *Sender) Waits(phase Phase, host, what string, last *string) {
	if what != *last {
		*last = what
		t.Report(Event{Phase: phase, Host: host, Kind: Waiting, What: what})
	}
}

// Note reports a message on its own.
func (t *Sender) Note(phase Phase, host, what string) {
	t.Report(Event{Phase: phase, Host: host, Kind: Note, What: what})
}

// A Risk tells why a user must not overlook a change. It is empty for most.
type Risk string

// The risks, the worst first.
const (
	RiskLoss       Risk = "loss"       // it gives up data or a newer program
	RiskDisruption Risk = "disruption" // it stops a server, or takes rights from clients
)

// Sender adds the time to events and passes them to a reporter, one at a time.
type Sender struct {
	mu  sync.Mutex
	To  Reporter // may be nil
	Now func() time.Time
}

// Begin reports the beginning of a step that ends with ctx at the latest. end reports its failure, or else its result, and
// returns err.
func (t *Sender) Begin(ctx context.Context, phase Phase, host, what string) (end func(result string, err error) error) {
	t.Report(Event{Phase: phase, Host: host, Kind: Begin, What: what, Deadline: DeadlineOf(ctx)})
	return func(result string, err error) error {
		if err != nil {
			t.ReportFailure(phase, host, what, err)
		} else {
			t.Report(Event{Phase: phase, Host: host, Kind: Done, What: result})
		}
		return err
	}
}

// Progress returns a function that reports how much of a copy was sent.
func (t *Sender) Progress(phase Phase, host, what string, size int64) func(sent int64) {
	return func(sent int64) {
		t.Report(Event{Phase: phase, Host: host, Kind: Progress, What: what, Sent: sent, Size: size})
	}
}
