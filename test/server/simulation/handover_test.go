package simulation

import (
	"slices"

	"github.com/zkctl/zkctl/pkg/server/zab"
)

// handOver lets an operator move the leadership from this server to another one, or stop
// it. It reports whether this server leads.
func (s *server) handOver() bool {
	if s.peer == nil || s.peer.NextZxid() == 0 {
		return false
	}
	to, stops := zab.Sid(zab.None), s.world.rnd.Intn(3) == 0
	if s.world.rnd.Intn(3) > 0 {
		to = s.servers[s.world.rnd.Intn(len(s.servers))].sid
	}
	err := s.peer.HandOver(to, stops)
	s.trace("the operator moves the leadership from %d to %d, stops %t: %v", s.sid, to, stops, err)
	s.sawIf(err == nil, "leadership: to be handed over")
	s.collect()
	return true
}

// leaderStays reports whether all members serve, and their leader is not handing over.
func (w *world) leaderStays() bool {
	return w.together() && !slices.ContainsFunc(w.servers, func(s *server) bool { return s.peer != nil && s.peer.HandingOver() })
}
