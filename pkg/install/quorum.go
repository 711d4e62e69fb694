package install

import (
	"slices"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/check"
	"github.com/zkctl/zkctl/pkg/install/internal/roll"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// formerVoters returns the participants except those that are started for the first time. Restarts must leave a quorum
// of them.
func (es *ensembleState) formerVoters(starts []Start) []inventory.Server {
	var out []inventory.Server
	for _, v := range es.hosts.servers {
		isNew := slices.ContainsFunc(starts, func(st Start) bool { return st.Server == v.Name }) && es.records[v.Name].Started == nil
		if v.Role == inventory.Participant && !isNew {
			out = append(out, v)
		}
	}
	return out
}

// quorum refuses restarts that would interrupt the service: see [roll.CheckQuorum].
func (j judge) quorum() error {
	es, facts, plan := j.state, j.state.servers, j.plan
	if plan.job.mayInterrupt {
		return nil
	}
	var starts []Start
	var started, restarted []string
	for _, h := range plan.Hosts {
		for _, st := range h.Starts {
			if st.Restart {
				restarted = append(restarted, st.Server)
			} else {
				starts, started = append(starts, st), append(started, st.Server)
			}
		}
	}
	return roll.CheckQuorum(facts, es.formerVoters(starts), started, restarted)
}

// outageOf returns [Plan.Outage].
func (es *ensembleState) outageOf(facts []safety.Server, plan Plan) string {
	var stopped, started, rolled []string
	for _, h := range plan.Hosts {
		stopped = append(stopped, h.stops...)
		for _, c := range h.Changes {
			if c.Step == stepStart { // a restore lists its starts as changes
				started = append(started, c.Server)
			}
		}
		for _, st := range h.Starts {
			started = append(started, st.Server)
			if st.Restart && plan.job.atOnce {
				stopped = append(stopped, st.Server)
			} else if st.Restart {
				rolled = append(rolled, st.Server)
			}
		}
	}
	return check.Outage(facts, es.votes(), check.Stops{Stopped: stopped, Started: started, Rolled: rolled})
}

// votes returns the groups and weights of a server that serves, or else those of the inventory.
func (es *ensembleState) votes() check.Votes {
	for _, v := range es.hosts.servers {
		if conf := es.found[v.Name].conf; es.serving[v.Name] && conf.file != "" {
			return check.VotesOf(conf.settings)
		}
	}
	return check.VotesOf(es.hosts.servers[0].Config)
}
