// Package risk works out the effects of a plan that package check judges. It reaches no host.
//
//	history.go    servers whose data the ensemble has given up
//	passwords.go  passwords that change, and former ones that would return
//	outage.go     whether a plan interrupts the service
//	risks.go      what a change of the members means for clients
package risk

import (
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/majority"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// Risks returns what clients notice of the restarts in a plan, and what the ensemble can survive less afterwards. byReconfig
// tells that restarts do not change the members.
func Risks(facts []safety.Server, restarts func(server string) bool, byReconfig bool) []string {
	var vote, voters []string
	before := 0 // voters of the running ensemble
	for _, f := range facts {
		if f.Serves {
			before = max(before, len(f.Members))
		}
		if f.Role == inventory.Observer {
			continue
		}
		voters = append(voters, f.Name)
		if f.Serves {
			vote = append(vote, f.Name)
		}
	}
	if len(vote) == 0 {
		return nil
	}
	var out []string
	if slices.ContainsFunc(facts, func(f safety.Server) bool { return restarts(f.Name) && interrupts(f, facts) }) {
		out = append(out, OnlyTheseVote(vote))
	}
	if !byReconfig {
		out = append(out, Survives(facts[0].Votes, before, voters)...)
	}
	return out
}

// interrupts reports whether there is no quorum while a server restarts: too few of the voters in its present list stay. A
// voter that becomes an observer votes until the others have restarted, but not in the new list.
func interrupts(v safety.Server, facts []safety.Server) bool {
	if v.Role == inventory.Observer || len(v.Members) == 0 || v.Votes.Weighted() { // package risk names those restarts
		return false
	}
	stays, demotes := make(map[int]bool), false
	for _, f := range facts {
		leaves := f.Role == inventory.Observer && slices.Contains(f.Members, f.ID)
		stays[f.ID] = f.Serves && f.Name != v.Name && (f.Role != inventory.Observer || leaves)
		demotes = demotes || leaves
	}
	return !v.Votes.Quorum(v.Members, func(id int) bool { return stays[id] }) || demotes && !QuorumWithout(facts, v.Name)
}

// QuorumWithout reports whether the voters that serve are a quorum without the given servers.
func QuorumWithout(facts []safety.Server, names ...string) bool {
	return safety.Quorum(facts, func(f safety.Server) bool { return f.Serves && !slices.Contains(names, f.Name) })
}

// OnlyTheseVote returns the note that each restart interrupts the service.
func OnlyTheseVote(names []string) string {
	return fmt.Sprintf("only %s can vote during this change: clients wait for a moment at each restart", humanize.List(names))
}

// Survives describes what an ensemble survives less when it has only the given voters. It returns no note if there is no
// difference.
func Survives(votes majority.Votes, before int, voters []string) []string {
	switch was, is := before-majority.Of(before), len(voters)-majority.Of(len(voters)); {
	case before <= len(voters):
	case len(voters) == 1:
		return []string{fmt.Sprintf("afterwards, %s serves alone, and no other server has a copy of its data", voters[0])}
	case votes.Weighted():
		return []string{"a server that has left counts like one that is down, as long as group.N and weight.N give it a weight"}
	case is < was && is == 0:
		return []string{fmt.Sprintf("afterwards, both %s must run: the ensemble does not survive the failure of a server", humanize.List(voters))}
	case is < was:
		return []string{fmt.Sprintf("afterwards, the ensemble survives the failure of %d of its servers instead of %d", is, was)}
	}
	return nil
}
