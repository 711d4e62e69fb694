package roll

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/reservation"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// VoterIDs returns the ids of the participants.
func VoterIDs(servers []inventory.Server) []int {
	voters := lists.Filter(servers, func(v inventory.Server) bool { return v.Role == inventory.Participant })
	return lists.Map(voters, func(v inventory.Server) int { return v.ID })
}

// Leader returns the name of the server that leads, or "". The statuses have the order of the servers.
func Leader(servers []inventory.Server, statuses []fourletter.Status) (name string) {
	for i, st := range statuses {
		if st.State == fourletter.Serving && st.Role == fourletter.ModeLeader {
			name = servers[i].Name
		}
	}
	return name
}

// index returns the position of the server with an id in the inventory, or -1.
func (r *Roll) index(id int) int {
	return slices.IndexFunc(r.Servers, func(v inventory.Server) bool { return v.ID == id })
}

// sameVoters reports whether the zoo.cfg on the host of a server has the voters of the inventory.
func (r *Roll) sameVoters(st *Step) bool {
	return slices.Equal(slices.Sorted(slices.Values(st.Voters)), slices.Sorted(slices.Values(VoterIDs(r.Servers))))
}

// endsQuorum reports whether a server gets a new member list and its former members have no quorum without it. In this
// case no server serves until the others have the new list as well, so the roll must not wait.
func (r *Roll) endsQuorum(st *Step) bool {
	if len(st.Voters) == 0 || st.KeepsMembers { // unknown, or not changed by a restart
		return false
	}
	return !r.sameVoters(st) && !r.Votes.Quorum(st.Voters, func(id int) bool { return id != st.Server.ID && r.index(id) >= 0 })
}

// needsOthers reports whether the servers outside a turn must keep the ensemble serving. In an ensemble of one or two they cannot.
func (r *Roll) needsOthers(t *Turn, statuses []fourletter.Status) bool {
	// The others cannot serve before a standalone server restarts as a member. Its zoo.cfg may have them already, if an earlier
	// run was interrupted.
	alone := r.statusOf(t.Servers[0].Name, statuses).Role == fourletter.ModeStandalone
	votes := len(VoterIDs(t.Servers)) > 0 || t.Demoted != nil
	return r.Serves && votes && !r.MayInterrupt && !alone && !t.early && (len(r.Base) > 2 || len(r.leaderVoters("")) > 2)
}

// awaitOthers waits until the participants outside a turn are a quorum and serve. If the leader still uses the former member list,
// they must be a quorum of that one, too. Those that another tool has reserved do not count. It then reserves the servers of the turn.
// statuses must be from this moment.
func (r *Roll) awaitOthers(ctx context.Context, t *Turn, statuses []fourletter.Status) error {
	servers, server := t.names(), t.Servers[0].Name
	if !t.Runs || !r.needsOthers(t, statuses) {
		return nil
	}
	var inTheWay []reservation.Reservation
	var fatal error
	lack, current := "", true
	err := r.Ensemble.Wait(ctx, r.Timeout, server, "wait for a quorum of the others before the restart", func() (string, bool) {
		if !current {
			statuses = r.Ensemble.Statuses(ctx)
		}
		if lack, current = r.lackWithout(statuses, serves, servers...), false; lack != "" {
			return lack, false
		}
		if inTheWay, fatal = r.reserve(ctx, t, statuses, true); inTheWay != nil {
			return describe(inTheWay), false
		}
		return "", true
	})
	if err != nil && lack != "" && ctx.Err() == nil { // a server may be down because of its reservation
		inTheWay, _ = r.reserve(ctx, t, statuses, false)
	}
	if err != nil && inTheWay != nil {
		return r.refusal("restart", t, inTheWay, err)
	}
	if err != nil {
		return &problem.Problem{Op: "restart", On: server,
			Err: fmt.Errorf("not done: %s: %w", lack, err),
			Do:  "start the other servers first; zkctl status shows which ones do not serve"}
	}
	return fatal
}

// awaitJoining gives new and readdressed voters time to join, if the others have no quorum without them during a turn. The turn
// follows even if they do not join, because they may need it.
//
// A restart in the middle of their copy would waste it. The leader would also notice the lost quorum late, and a server that restarts
// in place could not hold its clients until the election ends.
func (r *Roll) awaitJoining(ctx context.Context, t *Turn, all []*Turn, statuses []fourletter.Status) {
	leader := Leader(r.Servers, statuses)
	joining := lists.Filter(r.Servers, func(v inventory.Server) bool {
		started := (hasTurn(all, v.Name) || slices.Contains(r.Readdressed, v.Name)) && !hasTurn(r.pending, v.Name)
		refused := slices.Contains(r.Strangers, v.Name) && hasTurn(r.pending, leader)
		return started && !refused && r.statusOf(v.Name, statuses).State == fourletter.NotServing
	})
	quorumWith := func(more ...inventory.Server) bool {
		return r.Votes.Quorum(VoterIDs(r.Servers), func(id int) bool {
			at := r.index(id)
			return !slices.Contains(t.names(), r.Servers[at].Name) && (serves(statuses[at]) || slices.Contains(VoterIDs(more), id))
		})
	}
	if !t.Runs || leader == "" || quorumWith() || !quorumWith(joining...) {
		return
	}
	began, names := time.Now(), humanize.List(lists.Map(joining, func(v inventory.Server) string { return v.Name }))
	_ = r.Ensemble.Wait(ctx, r.Timeout, t.Servers[0].Name, "wait for "+names+" before the restart", func() (string, bool) {
		statuses = r.Ensemble.Statuses(ctx)
		if r.statusOf(leader, statuses).Followers >= int64(lists.Count(statuses, serves)) { // one of its learners does not serve
			return "the leader sends its data", quorumWith()
		}
		return "not connected to the leader yet", quorumWith() || time.Since(began) >= joinPatience
	})
}

// hasTurn reports whether one of the turns is that of a server.
func hasTurn(turns []*Turn, server string) bool {
	return slices.ContainsFunc(turns, func(t *Turn) bool { return slices.Contains(t.names(), server) })
}

// lackWithout says why the voters that are up are no quorum without the given ones, in either member list. It returns "" if they
// are. A list in which they can never be one does not count.
func (r *Roll) lackWithout(statuses []fourletter.Status, up func(fourletter.Status) bool, servers ...string) string {
	other := func(id int) bool { return r.index(id) < 0 || !slices.Contains(servers, r.Servers[r.index(id)].Name) }
	for _, voters := range [][]int{r.leaderVoters(Leader(r.Servers, statuses)), VoterIDs(r.Base)} {
		others := lists.Filter(voters, other)
		down := lists.Filter(others, func(id int) bool { return r.index(id) >= 0 && !up(statuses[r.index(id)]) }) // the state of those that are not in the inventory is unknown
		if len(voters) > 2 && r.Votes.Quorum(voters, other) && !r.Votes.Quorum(voters, func(id int) bool { return other(id) && !slices.Contains(down, id) }) {
			states := lists.Map(down, func(id int) string {
				return r.Servers[r.index(id)].Name + map[bool]string{true: " does not serve", false: " does not answer"}[answers(statuses[r.index(id)])]
			})
			return fmt.Sprintf("%s, and a quorum needs %s", strings.Join(states, ", "), r.Votes.Need(len(voters)))
		}
	}
	return ""
}

// leaderVoters returns the ids of the voters in the leader's member list, if that is known to differ from the new one: while
// the leader and a voter that becomes an observer have yet to restart. A leader "" is unknown.
func (r *Roll) leaderVoters(leader string) []int {
	if leader != "" && !hasTurn(r.pending, leader) {
		return nil
	}
	var voters []int
	for _, t := range r.pending {
		if t.Demoted != nil {
			voters = t.Demoted
		}
	}
	return voters
}

// CheckQuorum refuses restarts that would interrupt the service because too many other servers are down, and are not among
// the starts. A roll would wait for them until its time limit. voters are those of [Roll].Base. In ensembles of one or two servers,
// and for a server with too much weight, a restart always interrupts. together returns the servers that are down with one.
func CheckQuorum(facts []safety.Server, voters []inventory.Server, starts, restarts []string, together func(server string) []string) error {
	serves := slices.ContainsFunc(facts, func(f safety.Server) bool { return f.Serves })
	if len(voters) <= 2 || !serves {
		return nil
	}
	var down []string
	votes, ids, up := facts[0].Votes, VoterIDs(voters), make(map[int]bool)
	for _, v := range voters {
		f := facts[slices.IndexFunc(facts, func(f safety.Server) bool { return f.Name == v.Name })]
		if up[v.ID] = f.Serves || f.Runs || slices.Contains(starts, v.Name); !up[v.ID] {
			down = append(down, v.Name)
		}
	}
	for _, v := range voters {
		gone := lists.Filter(voters, func(o inventory.Server) bool { return slices.Contains(together(v.Name), o.Name) })
		stays := func(id int) bool { return up[id] && !slices.Contains(VoterIDs(gone), id) }
		if !slices.Contains(restarts, v.Name) || len(gone) == 1 && !votes.Spares(ids, v.ID) || votes.Quorum(ids, stays) {
			continue
		}
		left := fmt.Sprintf("only %d of %d voters would be left, and a quorum needs %s", lists.Count(ids, stays), len(voters), votes.Need(len(voters)))
		why, do := "down: "+strings.Join(down, ", "), "start "+strings.Join(down, ", ")+" first"
		if len(gone) > 1 {
			restarts = lists.Map(gone, func(o inventory.Server) string { return o.Name })
		}
		if len(down) == 0 {
			why, do = humanize.List(restarts)+" share a machine", "move servers to other machines"
		}
		return &problem.Problem{Op: "restart", On: v.Name, Err: fmt.Errorf("refused because it would interrupt the service: %s (%s)", left, why),
			Do: do + ", or accept the interruption: zkctl stop --only " + strings.Join(restarts, " --only ") + ", and then this command again"}
	}
	return nil
}
