package install

import (
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/client"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/acltree"
	"github.com/zkctl/zkctl/pkg/install/internal/authplan"
	"github.com/zkctl/zkctl/pkg/install/internal/probe"
	"github.com/zkctl/zkctl/pkg/install/internal/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// ClientEndpoint returns the host:port at which this machine reaches a server.
func ClientEndpoint(v inventory.Server) string {
	address, _ := v.ClientEndpoint()
	return address
}

// A prober asks the servers of a session for their state, and waits for them.
type prober struct {
	events  *eventSender
	hosts   *fleet
	state   *ensembleState
	timeout time.Duration // see Options.Timeout
	poll    time.Duration // interval in which servers are asked while waiting
}

// verify waits until there is a leader and the servers serve: see [Session.Verify].
func (pr *prober) verify(ctx context.Context) (fourletter.Ensemble, error) {
	var ensemble fourletter.Ensemble
	wait, cancel := context.WithTimeout(ctx, pr.timeout)
	defer cancel()
	whole := "every server serves"
	if len(pr.hosts.only) > 0 {
		whole = "the chosen servers serve"
	}
	pr.events.report(Event{Phase: PhaseVerify, Kind: Begin, What: "wait until " + whole, Deadline: deadlineOf(wait)})
	last := ""
	err := pr.until(wait, func() bool {
		_, statuses := pr.statuses(wait)
		if wait.Err() != nil && ensemble.Members != nil {
			return false // keep the last complete status
		}
		ensemble = fourletter.Evaluate(statuses, pr.hosts.voters())
		pr.events.waits(PhaseVerify, "", pr.state.waitsFor(ensemble), &last)
		return ensemble.Verdict == fourletter.Healthy || leaderOutside(ensemble) || len(pr.hosts.only) > 0 && pr.chosenServersServe(ensemble)
	})
	seen, shut := pr.forClients(ctx, ensemble.Statuses())
	ensemble = fourletter.Evaluate(seen, pr.hosts.voters())
	if err == nil && shut != nil {
		pr.events.reportFailure(PhaseVerify, "", "wait until "+whole, shut)
		return ensemble, &problem.Problem{Op: "verify the ensemble", Err: shut}
	}
	if err != nil {
		why := append(slices.Clone(ensemble.Reasons), pr.complaints(ctx, ensemble)...)
		err = &problem.Problem{Op: "verify the ensemble", Err: fmt.Errorf("%w: %s", err, strings.Join(why, "; ")),
			Do: "see the servers' logs (" + pr.hosts.logFiles() + ")"}
		pr.events.reportFailure(PhaseVerify, "", "wait until "+whole, err)
		return ensemble, err
	}
	pr.events.report(Event{Phase: PhaseVerify, Kind: Done, What: whole})
	return ensemble, nil
}

// leaderOutside reports whether all servers serve and follow a leader that is not among them.
func leaderOutside(e fourletter.Ensemble) bool {
	return e.Leader < 0 && len(e.Members) > 0 && !slices.ContainsFunc(e.Members, func(m fourletter.Member) bool {
		return m.State != fourletter.Serving || m.Role != fourletter.ModeFollower && m.Role != fourletter.ModeObserver
	})
}

// complaints implements [Session.Complaints].
func (pr *prober) complaints(ctx context.Context, e fourletter.Ensemble) []string {
	said := make([]string, len(pr.hosts.servers))
	var wg sync.WaitGroup
	for i, v := range pr.hosts.servers {
		m := pr.hosts.machineOf(v.Name)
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

// chosenServersServe reports whether there is a leader and the chosen servers serve.
func (pr *prober) chosenServersServe(e fourletter.Ensemble) bool {
	for i, v := range pr.hosts.servers {
		if pr.hosts.chosen(v) && e.Members[i].State != fourletter.Serving {
			return false
		}
	}
	return e.Verdict != fourletter.Down
}

// until polls until is returns true or ctx ends.
func (pr *prober) until(ctx context.Context, is func() bool) error {
	return probe.Until(ctx, pr.poll, is)
}

// statuses asks all servers of the inventory in parallel.
func (pr *prober) statuses(ctx context.Context) ([]inventory.Server, []fourletter.Status) {
	out := make([]fourletter.Status, len(pr.hosts.servers))
	var wg sync.WaitGroup
	for i, v := range pr.hosts.servers {
		wg.Go(func() {
			out[i] = pr.status(ctx, v)
			out[i].Address = fmt.Sprintf("%s (%s)", v.Name, out[i].Address) // for messages
		})
	}
	wg.Wait()
	return pr.hosts.servers, out
}

// status returns the state of a server in the ensemble. Clients may be unable to connect to it: see [prober.checkClients].
func (pr *prober) status(ctx context.Context, v inventory.Server) fourletter.Status {
	status := probe.Status(ctx, pr.hosts.machineOf(v.Name).probed(), v)
	m := pr.hosts.connectedTo(v)
	if status.State != fourletter.Unreachable || m == nil || !pr.state.listensElsewhere(v) || pr.state.found[v.Name].apache {
		return status
	}
	former := m.probed().StatusByConfig(ctx, v.Paths.Binary, m.installed(v).ConfigFile(), status.Address)
	if former.State == fourletter.Serving {
		return former
	}
	return status
}

// waitServing waits until a server serves clients.
func (pr *prober) waitServing(ctx context.Context, v inventory.Server) (fourletter.Status, error) {
	var status fourletter.Status
	what, last := "wait until "+v.Name+" serves", ""
	pr.events.report(Event{Phase: PhaseStart, Host: v.Name, Kind: Begin, What: what, Deadline: deadlineOf(ctx)})
	err := pr.until(ctx, func() bool {
		if now := pr.status(ctx, v); ctx.Err() == nil { // keep the last complete status
			status = now
		}
		pr.events.waits(PhaseStart, v.Name, pr.state.stateOf(v, status), &last)
		return status.State == fourletter.Serving
	})
	if err != nil {
		err = fmt.Errorf("it does not serve (%s): %w", status.State, err)
		pr.events.reportFailure(PhaseStart, v.Name, what, err)
		return status, err
	}
	pr.events.report(Event{Phase: PhaseStart, Host: v.Name, Kind: Done, What: "serves as " + status.Role})
	return status, nil
}

// usesInvalidCertificate reports, as a fact, whether a running server says that a certificate in use is not valid.
func (pr *prober) usesInvalidCertificate(v inventory.Server) bool {
	return askFleet(pr.hosts, "invalid certificate "+v.Name, func(ctx context.Context) (bool, error) {
		return tlsplan.HasInvalidCertificate(pr.status(ctx, v)), nil
	})
}

// shownChain returns, as a fact, the certificates that a server shows to clients, or nil if its port cannot be reached.
func (pr *prober) shownChain(v inventory.Server) []*x509.Certificate {
	return askFleet(pr.hosts, "certificates "+v.Name, func(ctx context.Context) ([]*x509.Certificate, error) {
		chain, _ := handshake(ctx, v)
		return chain, nil
	})
}

// inMemory is [prober.inMemoryOf] as a fact.
func (pr *prober) inMemory(v inventory.Server) *inMemory {
	return askFleet(pr.hosts, "memory "+v.Name, func(ctx context.Context) (*inMemory, error) {
		return pr.inMemoryOf(ctx, v, pr.status(ctx, v)), nil
	})
}

// askTree returns a fact that read finds with a session, or why there is none.
func askTree[T any](pr *prober, key string, creds Credentials, read func(context.Context, *client.Client) (T, error)) (found T, err error) {
	err = pr.hosts.try(func() {
		found = askFleet(pr.hosts, key, func(ctx context.Context) (none T, err error) {
			c, _, err := pr.client(ctx, creds)
			if err != nil {
				return none, err
			}
			defer func() { _ = c.Close() }() // if that fails, the session expires
			return read(ctx, c)
		})
	})
	return found, err
}

// countACLs returns, as a fact, how the znodes differ from each rule.
func (pr *prober) countACLs(rules []acltree.Rule) ([]acltree.Count, error) {
	return askTree(pr, "ACLs", Credentials{}, func(ctx context.Context, c *client.Client) (counts []acltree.Count, err error) {
		counts = make([]acltree.Count, len(rules))
		for i := 0; i < len(rules) && err == nil; i++ {
			counts[i], err = acltree.Compare(ctx, c, rules[i], rules)
		}
		return counts, err
	})
}

// stranded returns, as a fact, the subtrees whose ACLs none of these logins could change.
func (pr *prober) stranded(creds Credentials, left authplan.Clients) ([]string, error) {
	return askTree(pr, "stranded", creds, func(ctx context.Context, c *client.Client) ([]string, error) {
		return acltree.Stranded(ctx, c, func(user string) bool { return left.Kerberos || left.User(user).Name != "" })
	})
}
