package config

import (
	"strings"

	"github.com/zkctl/zkctl/pkg/server/zab"
)

// Zab returns the list in the form of the state machine.
func (m Membership) Zab() *zab.Membership {
	out := &zab.Membership{Version: zab.Zxid(m.Version), Text: m.Lines(), Addresses: map[zab.Sid]string{}}
	add := func(sid zab.Sid, observer bool, addresses []string) {
		if observer {
			out.Observers = append(out.Observers, sid)
		} else {
			out.Voters = append(out.Voters, sid)
		}
		out.Addresses[sid] = strings.Join(addresses, "|")
	}
	for _, s := range m.Servers {
		add(zab.Sid(s.ID), s.Role == Observer, s.QuorumAddresses())
	}
	if len(m.Servers) == 0 {
		for _, s := range m.Members {
			add(s.Sid, s.Observer, s.Quorum)
		}
	}
	if len(m.Groups) == 0 {
		return out
	}
	out.Groups, out.Weights = map[zab.Sid]int64{}, map[zab.Sid]int64{}
	for _, g := range m.Groups {
		for _, id := range g.Servers {
			out.Groups[zab.Sid(id)], out.Weights[zab.Sid(id)] = g.ID, m.Weight(id)
		}
	}
	return out
}
