package roll

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/reservation"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// A Book has the reservations of an ensemble.
type Book interface {
	// Reserve shows those of other tools to allows. If that agrees, it reserves the servers in the place of those of the last call, and
	// nobody can come between. Otherwise it releases those. statuses tell which servers can be asked. The error is set only if the
	// run must not go on.
	Reserve(ctx context.Context, statuses []fourletter.Status, servers []inventory.Server, allows func([]reservation.Reservation) bool) error

	// Release ends the reservations, also if the run was cancelled.
	Release(ctx context.Context)
}

// reserve reserves the servers of a turn, or returns the reservations that are in its way. With holds false, it only looks.
func (r *Roll) reserve(ctx context.Context, t *Turn, statuses []fourletter.Status, holds bool) (inTheWay []reservation.Reservation, err error) {
	if r.Book == nil {
		return nil, nil
	}
	err = r.Book.Reserve(ctx, statuses, lists.Filter(t.Servers, func(inventory.Server) bool { return holds }), func(others []reservation.Reservation) bool {
		if inTheWay = nil; len(others) > 0 {
			inTheWay = r.inTheWay(t, r.Ensemble.Statuses(ctx), others)
		}
		return inTheWay == nil
	})
	return inTheWay, err
}

// inTheWay returns the reservations of other servers, if there is no quorum without these and the servers of a turn. That also counts for
// the turns that follow, so that a roll does not begin what it cannot finish. Servers that do not serve can always have their turn.
func (r *Roll) inTheWay(t *Turn, statuses []fourletter.Status, all []reservation.Reservation) []reservation.Reservation {
	if !slices.ContainsFunc(t.names(), func(name string) bool { return serves(r.statusOf(name, statuses)) }) {
		return nil
	}
	for _, due := range append([]*Turn{t}, r.pending...) {
		others := lists.Filter(all, func(one reservation.Reservation) bool { return !slices.Contains(due.names(), r.reserved(one)) })
		left := slices.Clone(statuses)
		for i, v := range r.Servers {
			if slices.ContainsFunc(others, func(one reservation.Reservation) bool { return r.reserved(one) == v.Name }) {
				left[i].State = fourletter.Unreachable
			} else if due != t {
				left[i].State = fourletter.Serving // it may be back by then
			}
		}
		// One with an unknown id is that of a former member. One without an id may be that of any server.
		unknown := slices.ContainsFunc(others, func(one reservation.Reservation) bool { return one.ID == 0 && r.reserved(one) == "" })
		if len(others) > 0 && (unknown || r.lackWithout(left, serves, due.names()...) != "") {
			return others
		}
	}
	return nil
}

// reserved returns the name that the inventory has for a reserved server, or "". Another tool may have spelled it differently.
func (r *Roll) reserved(one reservation.Reservation) string {
	return lists.First(r.Servers, func(v inventory.Server) bool {
		if one.ID > 0 {
			return v.ID == one.ID
		}
		port, _ := v.ClientPort()
		return slices.Contains([]string{v.Name, net.JoinHostPort(v.Address, strconv.Itoa(port)), net.JoinHostPort(v.ClientAddress, strconv.Itoa(port))}, one.Server)
	}).Name
}

// refusal returns the error for a turn that has waited for reservations in vain.
func (r *Roll) refusal(op string, t *Turn, inTheWay []reservation.Reservation, cause error) error {
	release := "zkctl status --release " + strings.Join(lists.Map(inTheWay, func(one reservation.Reservation) string { return shellquote.Word(r.reserved(one)) }), ",")
	if slices.ContainsFunc(inTheWay, func(one reservation.Reservation) bool { return r.reserved(one) == "" }) {
		release = "zkctl znode delete " + reservation.Path
	}
	return &problem.Problem{Op: op, On: t.Servers[0].Name, Err: fmt.Errorf("not done: %s: %w", describe(inTheWay), cause),
		Do: "repeat this command when that tool has finished. If it no longer needs the reservation, run " + release}
}

func describe(inTheWay []reservation.Reservation) string {
	return "another tool has reserved " + reservation.Describe(inTheWay) + ", and the quorum cannot spare more servers"
}

// AwaitStop waits until no reservation is in the way of servers that stop outside a turn. If holds is true, it reserves them. A stop that
// leaves no quorum anyway is not held up: its plan names that outage.
func (r *Roll) AwaitStop(ctx context.Context, names []string, holds bool) error {
	t := &Turn{Servers: lists.Filter(r.Servers, func(v inventory.Server) bool { return slices.Contains(names, v.Name) })}
	if len(VoterIDs(t.Servers)) == 0 || len(r.Base) <= 2 || !r.Serves {
		return nil
	}
	var inTheWay []reservation.Reservation
	var fatal error
	err := r.Ensemble.Wait(ctx, r.Timeout, t.Servers[0].Name, "check the reservations of other tools", func() (string, bool) {
		statuses := r.Ensemble.Statuses(ctx)
		stays := func(id int) bool { return !slices.Contains(VoterIDs(t.Servers), id) && serves(statuses[r.index(id)]) }
		if inTheWay == nil && !r.Votes.Quorum(VoterIDs(r.Base), stays) {
			return "", true
		}
		if inTheWay, fatal = r.reserve(ctx, t, statuses, holds); inTheWay != nil {
			return describe(inTheWay), false
		}
		return "", true
	})
	if err != nil {
		return r.refusal("stop", t, inTheWay, err)
	}
	return fatal
}
