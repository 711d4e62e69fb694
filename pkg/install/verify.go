package install

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/probe"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// ClientEndpoint returns the host:port at which this machine reaches a server.
func ClientEndpoint(v inventory.Server) string {
	address, _ := v.ClientEndpoint()
	return address
}

// Verify waits until there is a leader and every server of the inventory serves. The leader may be a server that was taken
// out of the inventory and is still a member. Verify gives up after the session's timeout. It returns the last status of
// the ensemble, also with an error.
func (s *Session) Verify(ctx context.Context) (fourletter.Ensemble, error) {
	var ensemble fourletter.Ensemble
	wait, cancel := context.WithTimeout(ctx, s.opts.Timeout)
	defer cancel()
	whole := "every server serves"
	if len(s.opts.Only) > 0 {
		whole = "the chosen servers serve"
	}
	s.events.report(Event{Phase: PhaseVerify, Kind: Begin, What: "wait until " + whole, Deadline: deadlineOf(wait)})
	last := ""
	err := s.until(wait, func() bool {
		_, statuses := s.statuses(wait)
		if wait.Err() != nil && ensemble.Members != nil {
			return false // keep the last complete status
		}
		ensemble = fourletter.Evaluate(statuses, s.voters())
		s.events.waits(PhaseVerify, "", s.waitsFor(ensemble), &last)
		return ensemble.Verdict == fourletter.Healthy || leaderOutside(ensemble) || len(s.opts.Only) > 0 && s.chosenServersServe(ensemble)
	})
	seen, shut := s.forClients(ctx, ensemble.Statuses())
	ensemble = fourletter.Evaluate(seen, s.voters())
	if err == nil && shut != nil {
		s.events.reportFailure(PhaseVerify, "", "wait until "+whole, shut)
		return ensemble, &problem.Problem{Op: "verify the ensemble", Err: shut}
	}
	if err != nil {
		why := append(slices.Clone(ensemble.Reasons), s.Complaints(ctx, ensemble)...)
		err = &problem.Problem{Op: "verify the ensemble", Err: fmt.Errorf("%w: %s", err, strings.Join(why, "; ")),
			Do: "see the servers' logs (" + s.logFiles() + ")"}
		s.events.reportFailure(PhaseVerify, "", "wait until "+whole, err)
		return ensemble, err
	}
	s.events.report(Event{Phase: PhaseVerify, Kind: Done, What: whole})
	return ensemble, nil
}

// leaderOutside reports whether all servers serve and follow a leader that is not among them.
func leaderOutside(e fourletter.Ensemble) bool {
	return e.Leader < 0 && len(e.Members) > 0 && !slices.ContainsFunc(e.Members, func(m fourletter.Member) bool {
		return m.State != fourletter.Serving || m.Role != fourletter.ModeFollower && m.Role != fourletter.ModeObserver
	})
}

// Status returns the current status of every server of the inventory.
func (s *Session) Status(ctx context.Context) fourletter.Ensemble {
	defer s.events.quietly(PhasePlan, "", "ask the servers for their state")()
	_, statuses := s.statuses(ctx)
	statuses, _ = s.forClients(ctx, statuses) // the statuses have the errors
	return fourletter.Evaluate(statuses, s.voters())
}

// Complaints returns the last warning or error in the log of each server that does not serve. Logs that cannot be read
// are skipped.
func (s *Session) Complaints(ctx context.Context, e fourletter.Ensemble) []string {
	said := make([]string, len(s.servers))
	var wg sync.WaitGroup
	for i, v := range s.servers {
		m := s.machineOf(v.Name)
		if m == nil || i >= len(e.Members) || e.Members[i].State == fourletter.Serving {
			continue
		}
		wg.Go(func() {
			if line := m.driver(v, m.systemd(v)).LastComplaint(ctx); line != "" {
				said[i] = fmt.Sprintf("%s logged last: %s", v.Name, line)
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(said, func(line string) bool { return line == "" })
}

func (s *Session) voters() int {
	n := 0
	for _, v := range s.servers {
		n += b2i(v.Role == inventory.Participant)
	}
	return n
}

// chosenServersServe reports whether there is a leader and the chosen servers serve.
func (s *Session) chosenServersServe(e fourletter.Ensemble) bool {
	for i, v := range s.servers {
		if s.chosen(v) && e.Members[i].State != fourletter.Serving {
			return false
		}
	}
	return e.Verdict != fourletter.Down
}

func (s *Session) logFiles() string {
	var files []string
	for _, m := range s.machines {
		for _, v := range m.servers {
			if f := driver.LogFile(v); !slices.Contains(files, f) {
				files = append(files, f)
			}
		}
	}
	return strings.Join(files, ", ")
}

// statuses asks all servers of the inventory in parallel.
func (s *Session) statuses(ctx context.Context) ([]inventory.Server, []fourletter.Status) {
	out := make([]fourletter.Status, len(s.servers))
	var wg sync.WaitGroup
	for i, v := range s.servers {
		wg.Go(func() {
			out[i] = s.status(ctx, v)
			out[i].Address = fmt.Sprintf("%s (%s)", v.Name, out[i].Address) // for messages
		})
	}
	wg.Wait()
	return s.servers, out
}

// status returns the state of a server in the ensemble. Clients may be unable to connect to it: see [Session.checkClients].
func (s *Session) status(ctx context.Context, v inventory.Server) fourletter.Status {
	status := probe.Status(ctx, s.machineOf(v.Name).probed(), v)
	m := s.connectedTo(v)
	if status.State != fourletter.Unreachable || m == nil || !s.listensElsewhere(v) {
		return status
	}
	former := m.probed().StatusByConfig(ctx, v.Paths.Binary, m.installed(v).ConfigFile(), status.Address)
	if former.State == fourletter.Serving {
		return former
	}
	return status
}

// waitServing waits until a server serves clients.
func (s *Session) waitServing(ctx context.Context, v inventory.Server) (fourletter.Status, error) {
	var status fourletter.Status
	what, last := "wait until "+v.Name+" serves", ""
	s.events.report(Event{Phase: PhaseStart, Host: v.Name, Kind: Begin, What: what, Deadline: deadlineOf(ctx)})
	err := s.until(ctx, func() bool {
		if now := s.status(ctx, v); ctx.Err() == nil { // keep the last complete status
			status = now
		}
		s.events.waits(PhaseStart, v.Name, s.stateOf(v, status), &last)
		return status.State == fourletter.Serving
	})
	if err != nil {
		err = fmt.Errorf("it does not serve (%s): %w", status.State, err)
		s.events.reportFailure(PhaseStart, v.Name, what, err)
		return status, err
	}
	s.events.report(Event{Phase: PhaseStart, Host: v.Name, Kind: Done, What: "serves as " + status.Role})
	return status, nil
}
