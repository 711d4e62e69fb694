package hostchange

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
		out = append(out, onlyTheseVote(vote))
	}
	if text := Survives(before, voters); text != "" && !byReconfig {
		out = append(out, text)
	}
	return out
}

// interrupts reports whether there is no quorum while a server restarts: too few of the voters in its present list stay. A
// voter that becomes an observer votes until the others have restarted, but not in the new list.
func interrupts(v safety.Server, facts []safety.Server) bool {
	if v.Role == inventory.Observer || len(v.Members) == 0 {
		return false
	}
	stay, stayNext, next, demotes := 0, 0, 0, false
	for _, f := range facts {
		votes, other := f.Role != inventory.Observer, f.Serves && f.Name != v.Name
		leaves := !votes && slices.Contains(f.Members, f.ID)
		stay += b2i(other && (votes || leaves) && slices.Contains(v.Members, f.ID))
		stayNext += b2i(other && votes)
		next += b2i(votes)
		demotes = demotes || leaves
	}
	return stay < majority.Of(len(v.Members)) || demotes && stayNext < majority.Of(next)
}

func onlyTheseVote(names []string) string {
	return fmt.Sprintf("only %s can vote during this change: clients wait for a moment at each restart", humanize.List(names))
}

// Survives describes what an ensemble survives less when it has only the given voters. It returns "" if there is no
// difference.
func Survives(before int, voters []string) string {
	switch was, is := (before-1)/2, (len(voters)-1)/2; {
	case before <= len(voters):
		return ""
	case len(voters) == 1:
		return fmt.Sprintf("afterwards, %s serves alone, and no other server has a copy of its data", voters[0])
	case is == was:
		return ""
	case is == 0:
		return fmt.Sprintf("afterwards, both %s must run: the ensemble does not survive the failure of a server", humanize.List(voters))
	default:
		return fmt.Sprintf("afterwards, the ensemble survives the failure of %d of its servers instead of %d", is, was)
	}
}

func b2i(b bool) int {
	if b {
		return 1
	}
	return 0
}
