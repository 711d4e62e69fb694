package install

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/internal/hostread"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/setup"
	"github.com/zkctl/zkctl/pkg/install/internal/risk"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// This file has the gate for commands that work on each host alone and need no plan.

// EachServer checks the inventory against the hosts like any other operation, and then calls do for each server. The
// servers of one machine follow each other. If there is no connection to a machine, do gets the reason instead of a
// host.
func EachServer(ctx context.Context, opts Options, do func(ctx context.Context, v inventory.Server, host transport.Host, connectErr error)) (err error) {
	s, err := openAll(ctx, opts)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	forget := s.hosts.Prefetch(ctx)
	if err = s.identify(ctx); err == nil {
		err = cmp.Or(s.gate.Admit(ctx, spec.Intent{}), s.hosts.Decide(ctx, s.hosts.CheckEngines))
	}
	if forget(); err != nil {
		return err
	}
	return s.hosts.Each(ctx, s.hosts.Machines, func(ctx context.Context, m *gather.Machine) error {
		for _, v := range lists.Filter(m.Servers, s.hosts.Chosen) {
			if m.Host == nil {
				do(ctx, v, nil, m.ConnectErr)
			} else {
				do(ctx, v, m.Host, nil)
			}
		}
		return nil
	})
}

// A Verdict says what an operation with an inventory would find.
type Verdict struct {
	Refusal error  // matches [ErrMismatch] or [ErrOutdated]; nil if operations are admitted
	Undone  []Undo // see [Session.Undone]
	Source  string // the arguments with which zkctl inventory pull prints the current inventory
	// Missing says, by server, that its data is gone, if an installation would refuse to start it.
	Missing map[string]string
	// OtherHistory says, by server, that its data have another history than those of the others, if a start would be refused
	// for that reason.
	OtherHistory map[string]string

	Unfinished        string // the last run, if it has not finished
	UnfinishedCommand string // its command line
	SameInventory     bool   // it was applying this inventory
	RecoversFrom      string // the server whose data an unfinished recovery continues with
	Recovered         string // a server with the data of a recovery, if others still have those that it gave up

	LoginsDiffer []string // one text for each user whose password is not the same on all servers

	// Faults has what an installation or a restart would refuse or repair on the hosts. Only [Examine] sets it.
	Faults []hostfact.Fault
}

// An Undo is a revision of the inventory whose changes the session's inventory lacks.
type Undo struct {
	Revision int       `json:"revision"`
	Author   string    `json:"author"` // user@machine
	Time     time.Time `json:"time"`   // UTC
	Command  string    `json:"command,omitempty"`
	Changes  []string  `json:"changes"` // what an installation would do to them
}

// Judge checks an inventory against the hosts that can be reached. It changes nothing.
func Judge(ctx context.Context, opts Options) (Verdict, error) { return judge(ctx, opts, false) }

// Examine is like [Judge], but also applies the checks and the steps of an installation to the hosts. It needs no secrets.
func Examine(ctx context.Context, opts Options) (Verdict, error) {
	opts.KeepFacts = true
	return judge(ctx, opts, true)
}

func judge(ctx context.Context, opts Options, examine bool) (v Verdict, err error) {
	s, err := openAll(ctx, opts)
	if err != nil {
		return v, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	defer s.hosts.Prefetch(ctx)()
	request := hostread.Requested(ctx)
	defer s.hosts.Inspect(ctx, request)()
	if request.NoRules {
		return v, nil
	}
	if err = s.identify(ctx); err == nil {
		_, err = s.gate.Verdict(spec.Intent{})
		err = cmp.Or(err, s.hosts.Decide(ctx, s.hosts.CheckEngines))
	}
	if errors.Is(err, ErrMismatch) || errors.Is(err, ErrOutdated) {
		v.Refusal, err = err, nil
	}
	if err != nil {
		return v, err
	}
	if v.Undone, v.Source = s.Undone(), s.gate.Identity.Source(); v.Refusal == nil {
		err = s.hosts.Decide(ctx, s.state.ReadHosts, func() { v.Missing, v.LoginsDiffer = s.gate.MissingData(), s.state.DifferentLogins() })
		if err == nil {
			err = s.compareHistories(ctx, &v)
		}
	}
	if err == nil && !errors.Is(v.Refusal, ErrMismatch) {
		err = s.hosts.Decide(ctx, func() {
			u := s.gate.FindUnfinished()
			v.Unfinished, v.UnfinishedCommand, v.SameInventory, v.RecoversFrom = u.Text, u.Command, u.SameInventory, u.RecoversFrom
		})
	}
	if examine && err == nil && v.Refusal == nil && len(s.hosts.Reached()) > 0 {
		v.Faults, err = s.examine(ctx)
	}
	return v, err
}

func (s *Session) examine(ctx context.Context) (faults []hostfact.Fault, err error) {
	if err = s.hosts.WithoutUnreachable(true); err == nil {
		err = s.resolve(ctx)
	}
	if err != nil {
		return nil, err
	}
	if err := s.hosts.Decide(ctx, s.hosts.ReadTraits, s.state.ReadMembership, s.state.ReadHosts); err != nil {
		return nil, err
	}
	err = s.hosts.Decide(ctx, func() { s.state.PlanStages(setup.Repairs().Intent(), s.gate.ID) }, func() { faults = setup.Examine(s.inputs()) })
	return faults, err
}

// compareHistories sets OtherHistory and Recovered. It asks the servers only if the hosts have several histories.
func (s *Session) compareHistories(ctx context.Context, v *Verdict) error {
	histories := make(map[uint64]bool)
	for _, h := range s.state.Found {
		histories[h.Origin.History] = true
	}
	if delete(histories, 0); len(histories) < 2 {
		return nil
	}
	s.prober.Survey(ctx, &s.gate.Identity, s.opts.StartEmpty)
	facts, refused := s.state.Servers, make(map[string]string)
	for _, f := range facts {
		if a := safety.Check(facts, safety.Step{Kind: safety.Start, Servers: []string{f.Name}}); !a.Safe() && f.Data == safety.Held && !f.Runs {
			refused[f.Name] = a.Why
		}
	}
	return s.hosts.Decide(ctx, s.state.ReadIDs, func() {
		kept, _ := risk.Displacing(facts, s.state.HasDropped)
		v.OtherHistory, v.Recovered = refused, kept.Name
	})
}
