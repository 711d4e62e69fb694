package health

import (
	"fmt"
	"net"
	"slices"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// judgeMembers compares the servers that were asked with the leader's member list. A wrong address in the inventory may
// lead to a follower of another ensemble, and an outdated inventory may lack a voter that is down.
// Servers that are named without an inventory are not compared: behind tunnels, each lists other addresses.
func (s *Survey) judgeMembers(leaders config.Membership) {
	if s.Name == "" {
		return
	}
	before := len(s.Reasons)
	for i, m := range s.Members {
		own, err := config.ParseMembership(s.Lists[i])
		if err == nil && m.State == fourletter.Serving && !m.Leader && len(own.Servers) > 1 && !shareServer(own, leaders) {
			s.Reasons = append(s.Reasons, m.Address+" belongs to another ensemble: its member list has no server of the leader's")
		}
	}
	synced, voters := s.Members[s.Leader].SyncedFollowers, len(leaders.Voters())
	if len(s.Reasons) == 0 && synced != fourletter.Unknown && int(synced)+1 < voters && len(s.Members) < voters {
		s.Reasons = append(s.Reasons, fmt.Sprintf("only %d of the ensemble's %d voters serve, and the inventory lacks some of them", synced+1, voters))
	}
	if len(s.Reasons) > before && s.Verdict == fourletter.Healthy {
		s.Verdict = fourletter.Degraded
	}
}

// shareServer reports whether two member lists have a quorum address in common. A wildcard names no host.
func shareServer(a, b config.Membership) bool {
	for _, server := range a.Servers {
		for _, address := range server.Addresses {
			listed := slices.ContainsFunc(b.Servers, func(o config.Server) bool { return slices.Contains(o.Addresses, address) })
			if listed && !net.ParseIP(address.Host).IsUnspecified() {
				return true
			}
		}
	}
	return false
}
