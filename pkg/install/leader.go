package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/wire/preference"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/check"
	"github.com/zkctl/zkctl/pkg/install/internal/execute/roll"
	"github.com/zkctl/zkctl/pkg/install/internal/gather/live"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/setup"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// A LeaderMove is the plan to make another server the leader.
type LeaderMove struct {
	From string `json:"from"` // the present leader
	To   string `json:"to"`   // the next one; the same if there is nothing to do
	Plan Plan   `json:"plan"`

	serving []string // servers that served when the plan was made
}

// successor returns the server that is to lead.
func successor(servers []inventory.Server, statuses []fourletter.Status, name string) (inventory.Server, error) {
	var followers []string
	i := slices.Index(spec.Names(servers), name)
	for at, v := range servers {
		if st := statuses[at]; v.Role == inventory.Participant && st.State == fourletter.Serving && st.Role == fourletter.ModeFollower {
			followers = append(followers, v.Name)
			if name == "" && (i < 0 || cmp.Or(cmp.Compare(spec.LeaderPriority(v), spec.LeaderPriority(servers[i])), cmp.Compare(st.Zxid, statuses[i].Zxid)) > 0) {
				i = at
			}
		}
	}
	fail := func(on, why string) (inventory.Server, error) {
		do := live.StartAdvice
		if len(followers) > 0 {
			do = "name one of " + strings.Join(followers, ", ")
		}
		return inventory.Server{}, &problem.Problem{Op: "move the leader to", On: on, Err: errors.New(why), Do: do}
	}
	switch {
	case i < 0 && name == "":
		return fail("another host", "no server with a vote follows the leader")
	case i < 0:
		return fail(name, "the inventory has no such host")
	case statuses[i].State == fourletter.Serving && statuses[i].Role == fourletter.ModeLeader:
		return servers[i], nil
	case servers[i].Role == inventory.Observer:
		return fail(name, "it is an observer, which never leads")
	case statuses[i].State != fourletter.Serving:
		return fail(name, fmt.Sprintf("it does not follow the leader (%s)", statuses[i].State))
	case statuses[i].Role != fourletter.ModeFollower:
		return fail(name, "it is "+statuses[i].Role+", not a follower")
	}
	return servers[i], nil
}

// PlanLeader plans to make the server with the given name the leader, or the best follower if the name is "". It changes
// nothing. It fails if no server leads, or if the chosen one does not follow the leader.
func (s *Session) PlanLeader(ctx context.Context, to string) (LeaderMove, error) {
	if _, err := s.gate.Verdict(spec.Intent{}); err != nil {
		return LeaderMove{}, err
	}
	servers, statuses := s.hosts.Servers, s.prober.Statuses(ctx)
	move := LeaderMove{From: roll.Leader(servers, statuses)}
	for i, v := range servers {
		if statuses[i].State != fourletter.Serving {
			continue
		}
		move.serving = append(move.serving, v.Name)
		if statuses[i].Role == fourletter.ModeStandalone {
			return move, &problem.Problem{Op: "move the leader from", On: v.Name, Err: errors.New("it is a standalone server"), Do: "add hosts to the inventory and run zkctl install"}
		}
	}
	if move.From == "" {
		return move, &problem.Problem{Op: "move the leader", Err: errors.New("no server of the inventory leads"), Do: live.StartAdvice}
	}
	next, err := successor(servers, statuses, to)
	if err != nil {
		return move, err
	}
	move.To = next.Name
	told := statuses[s.hosts.Index(move.From)].Preference
	move.Plan, err = s.plan(ctx, setup.HandOverJob(move.From, next, told != nil && told.Favorite != 0 && told.Reason != preference.Moved))
	if err == nil && move.From != move.To && move.Plan.Empty() {
		err = &problem.Problem{Op: "move the leader from", On: move.From, Err: errors.New("its host cannot be reached or changed"),
			Do: "check the SSH connection to that host, and its disks; zkctl stop --only " + move.From + " also works on a host with a bad disk"}
	}
	if err == nil && move.From != move.To {
		err = s.hosts.Decide(ctx, func() { check.Forming(s.inputs(), plan.Plan{}, false) }, func() { check.Followed(s.inputs(), next) })
	}
	return move, err
}

// ApplyLeader carries out the plan. It waits until a server leads and all that served before serve again, and returns
// the name of the leader. The error says so if that is not the planned one.
func (s *Session) ApplyLeader(ctx context.Context, move LeaderMove) (Result, string, error) {
	result, err := s.Apply(ctx, move.Plan)
	if err != nil {
		return result, "", err
	}
	leader := ""
	end, err := s.prober.Wait(ctx, s.opts.Timeout, PhaseVerify, "", "wait until "+move.To+" leads", func() (string, bool) {
		servers, statuses := s.hosts.Servers, s.prober.Statuses(ctx)
		leader = roll.Leader(servers, statuses)
		var missing []string
		for i, v := range servers {
			if statuses[i].State != fourletter.Serving && slices.Contains(move.serving, v.Name) {
				missing = append(missing, v.Name+" "+live.StateOf(s.state, v, statuses[i]))
			}
		}
		return strings.Join(missing, ", "), leader != "" && len(missing) == 0
	})
	switch {
	case err != nil && leader == "":
		err = &problem.Problem{Op: "move the leader to", On: move.To, Err: fmt.Errorf("no server leads: %w", err), Do: "zkctl status, and the servers' logs (" + s.hosts.LogFiles() + ")"}
	case err != nil:
		err = &problem.Problem{Op: "move the leader to", On: move.To, Err: fmt.Errorf("%s leads, but not all servers follow it yet: %w", leader, err), Do: "zkctl status"}
	case leader != move.To:
		err = &problem.Problem{Op: "move the leader to", On: move.To, Err: fmt.Errorf("the servers elected %s instead", leader), Do: "see " + s.hosts.LogFiles() + ", then try again"}
	}
	return result, leader, end(leader+" leads", err)
}
