package spec

import (
	"context"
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

// Event has the fields of [install.Event], which describes them.
type Event struct {
	Time        time.Time
	Phase       Phase
	Host        string
	Kind        Kind
	What, Error string
	Sent, Size  int64
	Risk        Risk
	Deadline    time.Time
}

// Report passes an event on.
func (t *Sender) Report(e Event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.To == nil {
		return
	}
	e.Time = t.Now()
	t.To(e)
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

// Sender adds the time to events and passes them on, one at a time.
type Sender struct {
	mu  sync.Mutex
	To  func(Event) // may be nil
	Now func() time.Time
}

// Begin reports the beginning of a step that ends with ctx at the latest. end reports its failure, or else its result, and
// returns err.
func (t *Sender) Begin(ctx context.Context, phase Phase, host, what string) (end func(result string, err error) error) {
	return t.BeginWithin(ctx, 0, phase, host, what)
}

// BeginWithin is [Sender.Begin] for a step that has a time limit of its own, unless that is 0.
func (t *Sender) BeginWithin(ctx context.Context, limit time.Duration, phase Phase, host, what string) (end func(result string, err error) error) {
	deadline, _ := ctx.Deadline()
	if limit > 0 {
		deadline = t.Now().Add(limit)
	}
	t.Report(Event{Phase: phase, Host: host, Kind: Begin, What: what, Deadline: deadline})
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
