package install

import (
	"cmp"
	"context"
	"errors"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// This file has the gate for commands that work on each host alone and need no plan.

// EachServer checks the inventory against the hosts like any other operation, and then calls do for each server. The
// servers of one machine follow each other. If there is no connection to a machine, do gets the reason instead of a
// host.
func EachServer(ctx context.Context, opts Options, do func(ctx context.Context, v inventory.Server, host transport.Host, connectErr error)) (err error) {
	s, err := openAll(ctx, opts, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	forget := s.hosts.prefetch(ctx)
	if err = s.gate.identify(ctx); err == nil {
		if err = s.gate.compare(intent{}); err == nil {
			err = cmp.Or(s.gate.admit(ctx, intent{}), s.hosts.decide(ctx, s.hosts.checkEngines))
		}
	}
	if forget(); err != nil {
		return err
	}
	return s.hosts.each(ctx, s.hosts.machines, func(ctx context.Context, m *machine) error {
		for _, v := range m.servers {
			switch {
			case !s.hosts.chosen(v):
			case m.host == nil:
				do(ctx, v, nil, m.connectErr)
			default:
				do(ctx, v, m.host, nil)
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

	Unfinished      string // the last run, if it has not finished
	InstallFinishes bool   // it was applying this inventory
	RecoversFrom    string // the server whose data an unfinished recovery continues with

	LoginsDiffer []string // one text for each user whose password is not the same on all servers
}

// Judge checks an inventory against the hosts that can be reached. It changes nothing.
func Judge(ctx context.Context, opts Options) (v Verdict, err error) {
	s, err := openAll(ctx, opts, nil)
	if err != nil {
		return v, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	defer s.hosts.prefetch(ctx)()
	if err = s.gate.identify(ctx); err == nil {
		if err = s.gate.compare(intent{}); err == nil {
			_, err = s.gate.verdict(intent{})
			err = cmp.Or(err, s.hosts.decide(ctx, s.hosts.checkEngines))
		}
	}
	if errors.Is(err, ErrMismatch) || errors.Is(err, ErrOutdated) {
		v.Refusal, err = err, nil
	}
	if err != nil {
		return v, err
	}
	if v.Undone, v.Source = s.gate.undone, s.gate.identity.Source(); v.Refusal == nil {
		err = s.hosts.decide(ctx, s.state.readHosts, func() { v.Missing, v.LoginsDiffer = s.gate.missingData(), s.state.differentLogins() })
		if err == nil {
			v.OtherHistory = s.otherHistories(ctx)
		}
	}
	if err == nil && !errors.Is(v.Refusal, ErrMismatch) {
		err = s.hosts.decide(ctx, func() { s.gate.findUnfinished(&v) })
	}
	return v, err
}

// otherHistories describes the stopped servers that package safety would not start with their data. It asks the servers only
// if the hosts have several histories.
func (s *Session) otherHistories(ctx context.Context) map[string]string {
	histories := make(map[uint64]bool)
	for _, h := range s.state.found {
		histories[h.history] = true
	}
	if delete(histories, 0); len(histories) < 2 {
		return nil
	}
	s.prober.survey(ctx, &s.gate.identity, s.opts.StartEmpty)
	facts, refused := s.state.servers, make(map[string]string)
	for _, f := range facts {
		if a := safety.Check(facts, safety.Step{Kind: safety.Start, Servers: []string{f.Name}}); !a.Safe() && f.Data == safety.Held && !f.Runs {
			refused[f.Name] = a.Why
		}
	}
	return refused
}

// missingData describes the servers whose file system is missing. If no server has data, it describes all that had some.
func (ad *admission) missingData() map[string]string {
	missing, emptied := make(map[string]string), make(map[string]string)
	held := len(ad.hosts.reached()) < len(ad.hosts.connected()) // the data may be on the others
	for _, m := range ad.hosts.reached() {
		for _, v := range m.servers {
			if v.IsApache() {
				held = true
				continue
			}
			_, current := m.installedAs(v)
			files := m.dataFiles(datadir.Of(current))
			process := m.process(current)
			if held = held || files.Data != safety.None || process.PID != 0; process.PID != 0 {
				continue // it has the data in memory, and reports that itself
			}
			if text := ad.missingMount(v.Name); text != "" {
				missing[v.Name], emptied[v.Name] = text, text
			} else if ad.identity.Started(v.Name) {
				emptied[v.Name] = "the server has run before, but " + current.Paths.DataDir + " has no data now"
			}
		}
	}
	if held {
		return missing
	}
	return emptied
}
