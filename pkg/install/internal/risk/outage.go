package risk

import (
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/majority"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// Stops names the servers that a plan takes out of service.
type Stops struct {
	Stopped []string // together
	Started []string // after that
	Rolled  []string // restarted one after another
}

// Outage describes the loss of the quorum during or after a plan. It returns "" if a quorum stays, or if no voter is stopped.
// Rolling restarts count only with weights: package roll keeps a majority.
func Outage(facts []safety.Server, plan Stops) string {
	voters := presentVoters(facts)
	serves := slices.ContainsFunc(facts, func(f safety.Server) bool { return f.Serves })
	var during, after []int // the absent voters; those that are not in the inventory are taken to run
	stopsVoter := false
	for _, f := range facts {
		if !slices.Contains(voters, f.ID) {
			continue
		}
		stops := slices.Contains(plan.Stopped, f.Name)
		stopsVoter = stopsVoter || stops
		if up := f.Serves || f.Runs && !serves; stops || !up {
			if during = append(during, f.ID); !slices.Contains(plan.Started, f.Name) {
				after = append(after, f.ID)
			}
		}
	}
	if !stopsVoter || quorumWithout(facts, during) {
		return rollOutage(facts, plan.Rolled, after)
	}
	when, need := "after", fmt.Sprintf("a quorum needs %d", majority.Of(len(voters)))
	if quorumWithout(facts, after) {
		when = "during"
	}
	if facts[0].Votes.Weighted() {
		need = tooLight
	}
	return fmt.Sprintf("the ensemble does not serve %s this plan (voters that stay: %d of %d; %s)", when, len(voters)-len(during), len(voters), need)
}

func quorumWithout(facts []safety.Server, absent []int) bool {
	return facts[0].Votes.Quorum(presentVoters(facts), func(id int) bool { return !slices.Contains(absent, id) })
}

const tooLight = "by their groups and weights, the others are no quorum"

// rollOutage names the restarts during which the other voters have too little weight.
func rollOutage(facts []safety.Server, rolled []string, absent []int) string {
	needed := lists.Filter(facts, func(f safety.Server) bool {
		return f.Votes.Weighted() && slices.Contains(rolled, f.Name) && !quorumWithout(facts, append([]int{f.ID}, absent...))
	})
	if len(needed) == 0 {
		return ""
	}
	return "the ensemble does not serve during the restart of " + humanize.List(lists.Map(needed, func(f safety.Server) string { return f.Name })) + " (" + tooLight + ")"
}

// presentVoters returns the ids of the voters of a server that serves, or else of the inventory.
func presentVoters(facts []safety.Server) []int {
	var voters []int
	for _, f := range facts {
		if f.Serves && len(f.Members) > 0 {
			return f.Members
		}
		if f.Role != inventory.Observer {
			voters = append(voters, f.ID)
		}
	}
	return voters
}
