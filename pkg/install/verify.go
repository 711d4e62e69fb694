package install

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// askTimeout limits a request to a server. directTimeout is used instead if the server can also be asked on its host.
const (
	askTimeout    = 3 * time.Second
	directTimeout = time.Second
)

// ClientEndpoint returns the host:port at which this machine reaches a server.
func ClientEndpoint(v inventory.Server) string {
	address, _ := v.ClientEndpoint()
	return address
}

// localEndpoint returns the host:port at which a server is reached from its own machine.
func localEndpoint(v inventory.Server) string {
	port, _ := v.ClientPort()
	key, _ := clientBinding(v)
	host, _ := v.Config.Get(key)
	switch host {
	case "", "0.0.0.0":
		host = "127.0.0.1"
	case "::":
		host = "::1"
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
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
	status := s.statusAtInventory(ctx, v)
	m := s.connectedTo(v)
	if status.State != fourletter.Unreachable || m == nil || !s.listensElsewhere(v) {
		return status
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	former := fourletter.StatusFrom(status.Address, func(word string) ([]byte, error) {
		res, err := m.host.Run(ctx, transport.Command{Argv: []string{v.Paths.Binary, "4lw", "--config", m.installed(v).ConfigFile(), word}, Reads: true})
		return res.Stdout, err
	})
	if former.State == fourletter.Serving {
		return former
	}
	return status
}

// statusAtInventory asks one server over the network, at the port in the inventory. If that fails, it asks on the server's
// own machine.
func (s *Session) statusAtInventory(ctx context.Context, v inventory.Server) fourletter.Status {
	m := s.machineOf(v.Name)
	if v.Connection == inventory.ConnectLocal {
		return askServer(ctx, askTimeout, v, localEndpoint(v))
	}
	if m == nil || m.host == nil && !m.local { // Judge keeps the machines that it cannot reach
		return askServer(ctx, directTimeout, v, ClientEndpoint(v))
	}
	if m.local {
		return askServer(ctx, askTimeout, v, ClientEndpoint(v))
	}
	status := askServer(ctx, directTimeout, v, ClientEndpoint(v))
	if status.State != fourletter.Unreachable || ctx.Err() != nil {
		return status
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if inside, err := m.statusFromHost(ctx, v); err == nil && inside.State != fourletter.Unreachable {
		inside.Address = status.Address
		return inside
	}
	return status
}

func askServer(ctx context.Context, timeout time.Duration, v inventory.Server, address string) fourletter.Status {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conf, err := clientTLS(v)
	if err != nil {
		return fourletter.Unasked(address, err)
	}
	return fourletter.Client{TLS: conf}.Status(ctx, address)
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

// statusFromHost asks a server on its own machine with `zkctl 4lw`. This works if the network permits only SSH. It
// opens a listener on the loopback interface that forwards each request to that command.
func (m *machine) statusFromHost(ctx context.Context, v inventory.Server) (fourletter.Status, error) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return fourletter.Status{}, err
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			conn, err := lis.Accept()
			if err != nil {
				return
			}
			wg.Go(func() { m.answer(ctx, v, conn) })
		}
	})
	status := fourletter.Client{}.Status(ctx, lis.Addr().String())
	err = lis.Close()
	wg.Wait()
	return status, err
}

// answer reads a four-letter word from conn, sends it to the server on its machine, and writes the answer to conn.
func (m *machine) answer(ctx context.Context, v inventory.Server, conn net.Conn) {
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	word := make([]byte, 4)
	if n, err := conn.Read(word); err != nil || n != len(word) {
		return
	}
	res, err := m.host.Run(ctx, transport.Command{Argv: askOnHost(v, string(word)), Reads: true})
	var exit *transport.ExitError
	if err != nil && !errors.As(err, &exit) {
		return
	}
	if exit != nil && bytes.Contains(exit.Stderr, []byte(fourletter.ErrNotServing.Error())) { // zkctl 4lw prints this answer as an error
		res.Stdout = []byte(fourletter.NotServingAnswer)
	}
	_, _ = conn.Write(res.Stdout) // if this fails, the client gets an incomplete answer and reports that
}
