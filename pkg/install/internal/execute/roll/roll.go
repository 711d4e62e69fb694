// Package roll has the one loop that carries out turns. It starts the servers that are down, and then takes the others out of service
// turn by turn, while a quorum serves.
//
// A restart, an upgrade, a migration and a reboot differ only in the actions of their turns. Most come from a [Step].
package roll

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/majority"
	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// joinPatience limits how long servers that were just started may take to join before running ones are restarted.
const joinPatience = 20 * time.Second

// clientPatience limits the wait for clients after a restart. Apache's client pauses up to 2 s before it connects again.
const clientPatience = 3 * time.Second

// A Roll has the facts that all steps share.
type Roll struct {
	Ensemble Ensemble
	Book     Book               // may be nil
	Servers  []inventory.Server // all of the inventory
	Base     []inventory.Server // participants of the running ensemble, without new ones
	Votes    majority.Votes     // of the running ensemble

	// Readdressed has the names of servers that the others know at a former address. They may be unable to serve until the others
	// have restarted. Strangers are those of them that the leader refuses until it has restarted.
	Readdressed, Strangers []string

	MayInterrupt bool          // restarts do not wait for a quorum of the others
	Parallel     int           // number of servers to start at the same time; at least 1
	Timeout      time.Duration // how long to wait for servers to serve
	Serves       bool          // the ensemble has served since the plan was made, so the turns must keep it serving

	pending []*Turn // those that are not complete
	watch   *watch  // of the present turn; may be nil
}

// A Turn takes servers out of service together, and brings them back.
type Turn struct {
	Servers []inventory.Server
	Order   Order
	Actions []Action
	Undo    func(ctx context.Context, cause error) error // follows a failed action, and returns the error for the user; may be nil
	Advice  string                                       // what the user can do after any failure; may be ""
	Done    func(error)                                  // gets the result, unless the roll ends before the turn

	Runs       bool  // one of its servers runs, and is stopped
	Empty      bool  // its server has no data, and must copy the ensemble's before it can vote
	Standalone bool  // the last start of its server was without an ensemble
	Demoted    []int // the voters in the zoo.cfg of its server, if that is one of them and becomes an observer

	early bool // its server cannot serve before a later turn: see [Roll.precedesStandalone]
}

// An Order tells when a turn is due.
type Order int

// The orders. Turns of an earlier one come first.
const (
	AtOnce   Order = iota // its server is down, and starts together with the others, because they may need each other
	AsListed              // one at a time
	ByRole                // one at a time: see [Roll.next]
)

// An Action is a part of a turn.
type Action struct {
	Kind Kind
	Do   func(context.Context) error
}

// A Kind is what an action means for the servers of its turn.
type Kind int

// The kinds, in their order.
const (
	Prepare Kind = iota // they still run
	Stop                // it needs a quorum of the others. That of a restart goes on until its server runs again
	Work                // they are down. It needs that quorum, too
	Start
	Await
	Check  // the servers are back, so the watch has ended
	Finish // the turn is not undone if this fails
)

// Add adds an action.
func (t *Turn) Add(kind Kind, do func(context.Context) error) {
	t.Actions = append(t.Actions, Action{kind, do})
}

func (t *Turn) names() []string {
	return lists.Map(t.Servers, func(v inventory.Server) string { return v.Name })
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

	// Watch gives look the statuses again and again in the background. end returns after the last call.
	Watch(ctx context.Context, look func([]fourletter.Status)) (end func())

	// Warn tells the user something at once.
	Warn(server, what string)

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

// Start takes the turns that are due at once, those of servers with data first. If these can elect a leader, it waits for that before it
// starts the empty ones.
func (r *Roll) Start(ctx context.Context, turns []*Turn) {
	full := lists.Filter(turns, func(t *Turn) bool { return t.Order == AtOnce && !t.Empty })
	empty := lists.Filter(turns, func(t *Turn) bool { return t.Order == AtOnce && t.Empty })
	take := func(_ int, t *Turn) { t.end(t.take(ctx, nil)) }
	parallel.Do(full, r.Parallel, take)
	if len(empty) > 0 && r.mayElect(empty) && !r.includesStandalone(turns) {
		r.join(ctx, full)
	}
	parallel.Do(empty, r.Parallel, take)
}

// mayElect reports whether the voters can elect a leader while the empty ones are down.
func (r *Roll) mayElect(empty []*Turn) bool {
	return r.Votes.Quorum(VoterIDs(r.Servers), func(id int) bool {
		return !slices.ContainsFunc(empty, func(t *Turn) bool { return t.Servers[0].ID == id })
	})
}

// includesStandalone reports whether one of the servers was standalone until now. Such a server leads only when all
// voters run.
func (r *Roll) includesStandalone(turns []*Turn) bool {
	return len(r.Servers) > 1 && slices.ContainsFunc(turns, func(t *Turn) bool { return t.Standalone })
}

// precedesStandalone reports whether the server of a turn does not serve, and a standalone server has yet to restart as a member.
// An interrupted run leaves new servers in this state. Their turns must not wait for a leader, because there is none until then.
func (r *Roll) precedesStandalone(t *Turn, statuses []fourletter.Status) bool {
	return !t.Standalone && r.includesStandalone(r.pending) && !serves(r.statusOf(t.Servers[0].Name, statuses))
}

// Join gives the servers that were just started some time to join, before others restart. It also waits for voters that become
// observers, because their hosts may just have booted.
func (r *Roll) Join(ctx context.Context, turns []*Turn) {
	if !r.includesStandalone(lists.Filter(turns, (*Turn).isSingle)) {
		r.join(ctx, lists.Filter(turns, func(t *Turn) bool { return t.Order == AtOnce || t.Demoted != nil }))
	}
}

func (t *Turn) isSingle() bool { return t.Order != AtOnce }

// join waits a limited time until servers that were just started serve. If they do not, Verify reports it later: they
// may need the restarts that follow.
func (r *Roll) join(ctx context.Context, turns []*Turn) {
	for _, t := range turns {
		if v := t.Servers[0]; !slices.Contains(r.Readdressed, v.Name) && r.Ensemble.WaitServing(ctx, v, min(joinPatience, r.Timeout)) != nil {
			return
		}
	}
}

// Take takes the other turns, one after another. If the ensemble has served, the other servers must have a quorum before and
// during each, without those that another tool has reserved. It stops at the first error.
func (r *Roll) Take(ctx context.Context, turns []*Turn) {
	if r.Book != nil {
		defer r.Book.Release(ctx)
	}
	r.pending = lists.Filter(turns, (*Turn).isSingle)
	for statuses := r.Ensemble.Statuses(ctx); len(r.pending) > 0; {
		r.Serves = r.Serves || slices.ContainsFunc(statuses, func(st fourletter.Status) bool { return st.State == fourletter.Serving })
		at := r.next(statuses)
		t := r.pending[at]
		t.early = r.precedesStandalone(t, statuses)
		err := r.awaitOthers(ctx, t, statuses)
		if err == nil {
			r.awaitJoining(ctx, t, turns, statuses)
			r.watch = r.newWatch(t, statuses)
			err = t.take(ctx, r.watch)
		}
		r.pending = slices.Delete(r.pending, at, at+1)
		if t.end(err); err != nil || len(r.pending) == 0 {
			return
		}
		statuses = r.WaitForClients(ctx, t.Servers[0].Name, statuses)
	}
}

// take makes the actions of a turn, and undoes it if one fails. After an outage it only brings the servers back, and returns an error.
func (t *Turn) take(ctx context.Context, w *watch) (err error) {
	end := sync.OnceFunc(w.begin(ctx))
	defer end()
	for _, a := range t.Actions {
		if a.Kind >= Check {
			end()
		}
		if a.Kind == Stop || a.Kind == Work {
			err = w.admit(ctx)
		}
		if err == nil {
			err = a.Do(ctx)
		}
		if err != nil && t.Undo != nil && a.Kind != Finish {
			err = t.Undo(ctx, err)
		}
		if err != nil {
			break
		}
	}
	if end(); errors.Is(err, ErrOutage) {
		return err
	}
	return errors.Join(err, w.err())
}

func (t *Turn) end(err error) {
	if err != nil && t.Advice != "" {
		err = &problem.Problem{Err: err, Do: t.Advice}
	}
	t.Done(err)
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

// next returns the index of the pending turn that is due. By role, servers that do not serve are first, then observers, followers, the
// leader, and last the voters that become observers.
func (r *Roll) next(statuses []fourletter.Status) int {
	costs := lists.Map(r.pending, func(t *Turn) int {
		switch name, status := t.Servers[0].Name, r.statusOf(t.Servers[0].Name, statuses); {
		case t.Order == AsListed:
			return -1
		case status.State != fourletter.Serving || slices.Contains(r.Readdressed, name) || tlsplan.HasInvalidCertificate(status):
			return 0
		case status.Role == fourletter.ModeObserver:
			return 1
		case status.Role == fourletter.ModeLeader:
			return 4
		case t.Demoted != nil: // the others may need its vote until they have restarted
			return 5
		}
		return 2
	})
	return slices.Index(costs, slices.Min(costs))
}
