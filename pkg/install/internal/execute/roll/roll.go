// Package roll starts servers, and replaces running ones one by one while a quorum serves.
//
// A [Step] goes from one driver to another. A restart has the same program on both sides, and a migration has two. If a
// server fails in its turn, the roll undoes the step's [Change] and starts the server with the first driver again.
package roll

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/majority"
	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/tlsplan"
)

// joinPatience limits how long servers that were just started may take to join before running ones are restarted.
const joinPatience = 20 * time.Second

// clientPatience limits the wait for clients after a restart. Apache's client pauses up to 2 s before it connects again.
const clientPatience = 3 * time.Second

// A Roll has the facts that all steps share.
type Roll struct {
	Ensemble Ensemble
	Servers  []inventory.Server // all of the inventory
	Base     []inventory.Server // participants of the running ensemble, without new ones
	Votes    majority.Votes     // of the running ensemble

	// Readdressed has the names of servers that the others know at a former address. They cannot serve until the others have
	// restarted.
	Readdressed  []string
	MayInterrupt bool          // restarts do not wait for a quorum of the others
	Parallel     int           // number of servers to start at the same time; at least 1
	Timeout      time.Duration // how long to wait for servers to serve

	pending []*Step // restarts that are not complete
}

// An Ensemble asks the servers, and reports the progress of a roll. Its methods may be called concurrently.
type Ensemble interface {
	// Statuses asks all servers. The result has the order of [Roll].Servers.
	Statuses(ctx context.Context) []fourletter.Status

	// Status asks one server.
	Status(ctx context.Context, v inventory.Server) fourletter.Status

	// CheckClients returns a [ShutOutError] if clients cannot connect to a running server.
	CheckClients(ctx context.Context, v inventory.Server) error

	// WaitServing waits until a server serves.
	WaitServing(ctx context.Context, v inventory.Server, limit time.Duration) error

	// Wait polls until look reports true. state describes the progress.
	Wait(ctx context.Context, limit time.Duration, server, what string, look func() (state string, ok bool)) error

	// Do runs one action on a server. limit is how long the action may take by itself, or 0 if only ctx ends it.
	Do(ctx context.Context, server, what string, limit time.Duration, do func(context.Context) error) error
}

// A ShutOutError means that a server answers on its own host, but that clients cannot connect to it.
type ShutOutError struct {
	Endpoint string // host:port
	Why, Do  string
}

// Error returns the reason.
func (e *ShutOutError) Error() string {
	return "clients cannot connect to " + e.Endpoint + ": " + e.Why
}

// Remedy returns what the user can do.
func (e *ShutOutError) Remedy() string { return e.Do }

// Start starts servers that are down, those with data first. If these can elect a leader, it waits for that before it starts the
// empty ones. restarts are the steps that follow.
func (r *Roll) Start(ctx context.Context, starts, restarts []*Step) {
	full := lists.Filter(starts, func(st *Step) bool { return !st.Empty })
	empty := lists.Filter(starts, func(st *Step) bool { return st.Empty })
	r.startAll(ctx, full)
	if len(empty) == 0 {
		return
	}
	if len(full) > 0 && r.mayElect(empty) && !r.includesStandalone(append(full, restarts...)) {
		r.join(ctx, full)
	}
	r.startAll(ctx, empty)
}

// mayElect reports whether the voters can elect a leader while the empty ones are down.
func (r *Roll) mayElect(empty []*Step) bool {
	return r.Votes.Quorum(VoterIDs(r.Servers), func(id int) bool {
		return !slices.ContainsFunc(empty, func(st *Step) bool { return st.Server.ID == id })
	})
}

// includesStandalone reports whether one of the servers was standalone until now. Such a server leads only when all
// voters run.
func (r *Roll) includesStandalone(starts []*Step) bool {
	return len(r.Servers) > 1 && slices.ContainsFunc(starts, func(st *Step) bool { return st.Standalone })
}

// startAll starts servers that are down, in parallel.
func (r *Roll) startAll(ctx context.Context, starts []*Step) {
	parallel.Do(starts, r.Parallel, func(_ int, st *Step) {
		err := r.start(ctx, st)
		if err != nil {
			err = r.failed(ctx, st, err, false)
		}
		st.Done(err)
	})
}

// Join gives the servers that were just started some time to join, before others restart. It also waits for voters that become
// observers, because their hosts may just have booted.
func (r *Roll) Join(ctx context.Context, starts, restarts []*Step) {
	starts = slices.Concat(starts, lists.Filter(restarts, func(st *Step) bool { return st.Demoted != nil }))
	if len(starts) > 0 && !r.includesStandalone(restarts) {
		r.join(ctx, starts)
	}
}

// join waits a limited time until servers that were just started serve. If they do not, Verify reports it later: they
// may need the restarts that follow.
func (r *Roll) join(ctx context.Context, starts []*Step) {
	for _, st := range starts {
		if slices.Contains(r.Readdressed, st.Server.Name) {
			continue
		}
		if err := r.Ensemble.WaitServing(ctx, st.Server, min(joinPatience, r.Timeout)); err != nil {
			return
		}
	}
}

// Restart restarts servers one after another: first those that do not serve, then observers, followers, the leader, and last
// the voters that become observers. Before each restart, the other servers must have a quorum. It stops at the first error.
func (r *Roll) Restart(ctx context.Context, restarts []*Step) {
	restarts = slices.Clone(restarts)
	statuses := r.Ensemble.Statuses(ctx)
	wasUp := slices.ContainsFunc(statuses, func(st fourletter.Status) bool { return st.State == fourletter.Serving })
	for len(restarts) > 0 {
		r.pending = slices.Clone(restarts)
		next := r.next(restarts, statuses)
		st := restarts[next]
		restarts = slices.Delete(restarts, next, next+1)
		err := r.restart(ctx, st, wasUp, statuses)
		if st.Done(err); err != nil || len(restarts) == 0 {
			return
		}
		statuses = r.WaitForClients(ctx, st.Server.Name, statuses)
	}
}

// WaitForClients gives the clients that the restart of a server has disconnected some time to connect again, to any server.
// It takes the statuses from before the restart, and returns the present ones.
func (r *Roll) WaitForClients(ctx context.Context, server string, before []fourletter.Status) []fourletter.Status {
	now, own := r.Ensemble.Statuses(ctx), r.statusOf(server, before)
	if clients(now...) >= clients(before...) || clients(own) == 0 && own.Role != fourletter.ModeLeader {
		return now
	}
	_ = r.Ensemble.Wait(ctx, min(clientPatience, r.Timeout), server, "wait for the clients to reconnect", func() (string, bool) { // some may have ended
		now = r.Ensemble.Statuses(ctx)
		return fmt.Sprintf("%d of %d are connected", clients(now...), clients(before...)), clients(now...) >= clients(before...)
	})
	return now
}

// clients returns the number of connections, without those that have asked for the statuses.
func clients(statuses ...fourletter.Status) (n int64) {
	for _, st := range statuses {
		n += max(st.Connections-1, 0)
	}
	return n
}

func (r *Roll) statusOf(server string, statuses []fourletter.Status) fourletter.Status {
	return statuses[slices.IndexFunc(r.Servers, func(v inventory.Server) bool { return v.Name == server })]
}

// next returns the index of the server to restart next: see [Roll.Restart] for the order.
func (r *Roll) next(restarts []*Step, statuses []fourletter.Status) int {
	costs := lists.Map(restarts, func(st *Step) int {
		switch status := r.statusOf(st.Server.Name, statuses); {
		case status.State != fourletter.Serving || slices.Contains(r.Readdressed, st.Server.Name) || tlsplan.HasInvalidCertificate(status):
			return 0
		case status.Role == fourletter.ModeObserver:
			return 1
		case status.Role == fourletter.ModeLeader:
			return 4
		case st.Demoted != nil: // the others may need its vote until they have restarted
			return 5
		}
		return 2
	})
	return slices.Index(costs, slices.Min(costs))
}
