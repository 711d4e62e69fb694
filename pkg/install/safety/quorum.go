package safety

import (
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/internal/majority"
)

// Quorum reports whether those voters among the servers for which in is true are a quorum.
func Quorum(servers []Server, in func(Server) bool) bool {
	var voters, present []int
	for _, s := range servers {
		if s.votes() {
			if voters = append(voters, s.ID); in(s) {
				present = append(present, s.ID)
			}
		}
	}
	if len(present) == 0 || !servers[0].Votes.Weighted() { // this needs no ids
		return len(present) >= majority.Of(len(voters))
	}
	return servers[0].Votes.Quorum(voters, func(id int) bool { return slices.Contains(present, id) })
}

// quorum reports whether some of the servers are a quorum.
func (e ensemble) quorum(some []Server) bool {
	return Quorum(e.all, func(s Server) bool { return slices.ContainsFunc(some, func(o Server) bool { return o.Name == s.Name }) })
}

// need describes a quorum.
func (e ensemble) need() string {
	n := len(e.filter(Server.votes))
	return fmt.Sprintf("%s of %d voters", e.votes.Need(n), n)
}

// reweigh is the advice for a server without which the others have too little weight.
const reweigh = "give the others most of the weight (group.N and weight.N in the inventory), and run zkctl install first"
