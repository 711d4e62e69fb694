package health

import (
	"fmt"
	"net"
	"slices"

	"github.com/zkctl/zkctl/inventory"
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

// judgeMigrated stands in for [Survey.judgeMembers] if Apache's server leads and tells no member list. zkctl has written the
// lists of the migrated servers, so they have the addresses of the inventory.
func (s *Survey) judgeMigrated() {
	if leader := s.Targets[s.Leader].Server; leader == nil || !leader.IsApache() {
		return
	}
	for i, m := range s.Members {
		own, err := config.ParseMembership(s.Lists[i])
		if v := s.Targets[i].Server; err != nil || v == nil || v.IsApache() || m.State != fourletter.Serving || len(own.Servers) < 2 {
			continue
		}
		var others config.Server
		for j, t := range s.Targets {
			if v := t.Server; j != i && v != nil {
				others.Addresses = append(others.Addresses, config.Address{Host: v.Address, QuorumPort: v.Ports.Quorum, ElectionPort: v.Ports.Election})
			}
		}
		if !shareServer(own, config.Membership{Servers: []config.Server{others}}) {
			s.Reasons = append(s.Reasons, m.Address+" belongs to another ensemble: its member list has no other server of the inventory")
			s.Verdict = max(s.Verdict, fourletter.Degraded)
		}
	}
}

// memberNotes names the servers with another role than in the inventory, or says why the members were not compared with it.
func (s *Survey) memberNotes() (out []string) {
	if s.Name == "" || s.Leader < 0 || len(s.Lists) == 0 {
		return nil
	}
	list, known := s.memberList(s.Statuses())
	if !known && s.noList != nil && s.noList[s.Leader] != "" {
		return []string{s.noList[s.Leader] + ": it was not checked that these servers are the members, and which of them vote"}
	}
	for i, t := range s.Targets {
		if member, listed := list.Server(int64(s.IDs[i])); listed && t.Server != nil && member.Role == config.Observer && t.Server.Role == inventory.Participant {
			out = append(out, t.Name+" has no vote: the ensemble's member list names it as an observer; zkctl reconfig changes that (zkctl install, where reconfigEnabled is not set)")
		}
	}
	return out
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
