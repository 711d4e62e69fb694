package roll

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/majority"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// voters returns the number of participants in the inventory.
func (r *Roll) voters() int {
	n := 0
	for _, v := range r.Servers {
		if v.Role == inventory.Participant {
			n++
		}
	}
	return n
}

// sameVoters reports whether the zoo.cfg on the host of a server has the voters of the inventory.
func (r *Roll) sameVoters(st *Step) bool {
	former := st.Voters
	return len(former) == r.voters() && !slices.ContainsFunc(r.Servers, func(o inventory.Server) bool {
		return o.Role == inventory.Participant && !slices.Contains(former, o.ID)
	})
}

// endsQuorum reports whether a server gets a new member list and its former members have no quorum without it. In this
// case no server serves until the others have the new list as well, so the roll must not wait.
func (r *Roll) endsQuorum(st *Step) bool {
	former := st.Voters
	if len(former) == 0 || st.KeepsMembers { // unknown, or not changed by a restart
		return false
	}
	stay, same := 0, len(former) == r.voters()
	for _, o := range r.Servers {
		listed := slices.Contains(former, o.ID)
		if listed && o.ID != st.Server.ID {
			stay++
		}
		same = same && (listed || o.Role == inventory.Observer)
	}
	return !same && stay < majority.Of(len(former))
}

// waitQuorumWithout waits until the participants other than the given one are a quorum and serve. If the leader still uses
// the former member list, they must be a quorum of that one, too. It does not wait in ensembles of one or two servers, where
// that is impossible. statuses must be from this moment.
func (r *Roll) waitQuorumWithout(ctx context.Context, server string, statuses []fourletter.Status) error {
	// The others cannot serve before a standalone server restarts as a member. Its zoo.cfg may have them already, if an earlier
	// run was interrupted.
	alone := r.statusOf(server, statuses).Role == fourletter.ModeStandalone
	if len(r.Base) <= 2 && len(r.leaderVoters("")) <= 2 || r.MayInterrupt || alone {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	quorum, serving := 0, 0
	err := r.Ensemble.Wait(ctx, server, "wait for a quorum of the others before the restart", func() (string, bool) {
		if statuses == nil {
			statuses = r.Ensemble.Statuses(ctx)
		}
		serving, quorum = r.others(server, r.Servers, statuses)
		statuses = nil
		return fmt.Sprintf("%d of %d serve", serving, quorum), serving >= quorum
	})
	if err != nil {
		return &problem.Problem{Op: "restart", On: server,
			Err: fmt.Errorf("not done: only %d other servers serve, but a quorum needs %d: %w", serving, quorum, err),
			Do:  "start the other servers first; zkctl status -i shows which ones do not serve"}
	}
	return nil
}

// others returns how many voters other than the given one serve, and how many a quorum needs. If there are two member lists,
// it returns the numbers of the one that lacks more. Lists of one or two voters do not count.
func (r *Roll) others(server string, servers []inventory.Server, statuses []fourletter.Status) (serving, quorum int) {
	var base []int
	for _, v := range r.Base {
		base = append(base, v.ID)
	}
	leader := ""
	for i, st := range statuses {
		if st.State == fourletter.Serving && st.Role == fourletter.ModeLeader {
			leader = servers[i].Name
		}
	}
	for _, voters := range [][]int{base, r.leaderVoters(leader)} {
		if len(voters) <= 2 {
			continue
		}
		serve := len(voters) // including those that are not in the inventory: their state is unknown
		for i, v := range servers {
			if slices.Contains(voters, v.ID) && (v.Name == server || statuses[i].State != fourletter.Serving) {
				serve--
			}
		}
		if need := majority.Of(len(voters)); quorum == 0 || serve-need <= serving-quorum {
			serving, quorum = serve, need
		}
	}
	return serving, quorum
}

// leaderVoters returns the ids of the voters in the leader's member list, if that is known to differ from the new one: while
// the leader and a voter that becomes an observer have yet to restart. A leader "" is unknown.
func (r *Roll) leaderVoters(leader string) []int {
	var voters []int
	restarted := leader != ""
	for _, st := range r.pending {
		if st.Demoted != nil {
			voters = st.Demoted
		}
		restarted = restarted && st.Server.Name != leader
	}
	if restarted {
		return nil
	}
	return voters
}

// CheckQuorum refuses restarts that would interrupt the service because too many other servers are down, and are not among
// the starts. A roll would wait for them until its time limit. voters are those of [Roll].Base. Ensembles of one or two servers
// are always interrupted by a restart.
func CheckQuorum(facts []safety.Server, voters []inventory.Server, starts, restarts []string) error {
	serves := slices.ContainsFunc(facts, func(f safety.Server) bool { return f.Serves })
	if len(voters) <= 2 || !serves {
		return nil
	}
	var down []string
	for _, v := range voters {
		f := facts[slices.IndexFunc(facts, func(f safety.Server) bool { return f.Name == v.Name })]
		if !f.Serves && !f.Runs && !slices.Contains(starts, v.Name) {
			down = append(down, v.Name)
		}
	}
	quorum := majority.Of(len(voters))
	stop := ""
	for _, name := range restarts {
		stop += " --only " + name
	}
	for _, name := range restarts {
		isVoter := slices.ContainsFunc(voters, func(v inventory.Server) bool { return v.Name == name })
		if left := len(voters) - len(down) - 1; isVoter && left < quorum {
			return &problem.Problem{Op: "restart", On: name,
				Err: fmt.Errorf("refused because it would interrupt the service: only %d of %d voters would be left, and a quorum needs %d (down: %s)",
					left, len(voters), quorum, strings.Join(down, ", ")),
				Do: "start " + strings.Join(down, ", ") + " first, or accept the interruption: zkctl stop" + stop + ", and then this command again"}
		}
	}
	return nil
}
