package install

import (
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// formerVoters returns the participants except those that are started for the first time. Restarts must leave a quorum
// of them.
func (s *Session) formerVoters(starts []Start) []inventory.Server {
	var out []inventory.Server
	for _, v := range s.servers {
		isNew := slices.ContainsFunc(starts, func(st Start) bool { return st.Server == v.Name }) && s.records[v.Name].Started == nil
		if v.Role == inventory.Participant && !isNew {
			out = append(out, v)
		}
	}
	return out
}

// checkQuorum refuses restarts that would interrupt the service because too many other servers are down, and the plan
// does not start them. The roller would otherwise wait for them until its time limit. Ensembles of one or two servers are always
// interrupted by a restart.
func (s *Session) checkQuorum(facts []safety.Server, plan Plan) error {
	var starts, restarts []Start
	for _, h := range plan.Hosts {
		for _, st := range h.Starts {
			if st.Restart {
				restarts = append(restarts, st)
			} else {
				starts = append(starts, st)
			}
		}
	}
	voters := s.formerVoters(starts)
	serves := slices.ContainsFunc(facts, func(f safety.Server) bool { return f.Serves })
	if plan.job.mayInterrupt || len(voters) <= 2 || !serves {
		return nil
	}
	var down []string
	for _, v := range voters {
		f := facts[slices.IndexFunc(facts, func(f safety.Server) bool { return f.Name == v.Name })]
		if !f.Serves && !f.Runs && !slices.ContainsFunc(starts, func(st Start) bool { return st.Server == v.Name }) {
			down = append(down, v.Name)
		}
	}
	quorum := len(voters)/2 + 1
	stop := ""
	for _, st := range restarts {
		stop += " --only " + st.Server
	}
	for _, st := range restarts {
		isVoter := slices.ContainsFunc(voters, func(v inventory.Server) bool { return v.Name == st.Server })
		if left := len(voters) - len(down) - 1; isVoter && left < quorum {
			return &problem.Problem{Op: "restart", On: st.Server,
				Err: fmt.Errorf("refused because it would interrupt the service: only %d of %d voters would be left, and a quorum needs %d (down: %s)",
					left, len(voters), quorum, strings.Join(down, ", ")),
				Do: "start " + strings.Join(down, ", ") + " first, or accept the interruption: zkctl stop" + stop + ", and then this command again"}
		}
	}
	return nil
}
