package hostchange

import (
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// Outage describes the loss of the quorum if some servers are stopped together, and then some are started. It returns ""
// if a quorum stays, or if no voter is stopped.
func Outage(facts []safety.Server, stopped, started []string) string {
	voters := presentVoters(facts)
	serves := slices.ContainsFunc(facts, func(f safety.Server) bool { return f.Serves })
	stay, back, stopsVoter := len(voters), 0, false // voters that are not in the inventory are taken to run
	for _, f := range facts {
		if !slices.Contains(voters, f.ID) {
			continue
		}
		stops := slices.Contains(stopped, f.Name)
		stopsVoter = stopsVoter || stops
		if up := f.Serves || f.Runs && !serves; stops || !up {
			stay--
			back += b2i(slices.Contains(started, f.Name))
		}
	}
	quorum := len(voters)/2 + 1
	if !stopsVoter || stay >= quorum {
		return ""
	}
	when := "after"
	if stay+back >= quorum {
		when = "during"
	}
	return fmt.Sprintf("the ensemble does not serve %s this plan (voters that stay: %d of %d; a quorum needs %d)", when, stay, len(voters), quorum)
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
