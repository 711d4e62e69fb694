package safety

import (
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/inventory"
)

// remove allows the removal of servers if the others can go on. The servers that leave are stopped first, while the
// others still have the former member list. They therefore need a majority of the former voters. The exception is an
// ensemble of two: there, both voters have every acknowledged write, so that each can go on alone.
func (e ensemble) remove() Answer {
	voters := e.filter(Server.votes)
	leave := e.filter(func(s Server) bool { return s.votes() && e.chosen(s) })
	stay := e.filter(func(s Server) bool { return s.votes() && !e.chosen(s) })
	stuck := e.filter(func(s Server) bool {
		return e.chosen(s) && !s.Reached && (s.Mode == "leader" || s.Mode == "standalone")
	})
	able := e.filter(func(s Server) bool { return s.votes() && !e.chosen(s) && e.canServe(s) })
	down := e.filter(func(s Server) bool { return s.votes() && !e.chosen(s) && !e.canServe(s) })
	switch {
	case len(stay) == 0 && len(e.filter(func(s Server) bool { return !e.chosen(s) })) == 0:
		return refuse("zkctl uninstall stops the whole ensemble and keeps its data", "no server would be left")
	case len(stay) == 0:
		return refuse("set role: "+string(inventory.Participant)+" for another host and run zkctl install first", "no voter would be left")
	case len(leave) == 0:
		return Answer{}
	case len(stuck) > 0:
		return refuse("make its host reachable, or stop the server there", "%s leads the ensemble, and its host cannot be reached to stop it", names(stuck))
	case e.quorum(able) || len(voters) == 2 && (len(able) == 1 || stay[0].wentOnWithout(leave[0])) && !e.quorum(leave):
		return ensemble{votes: e.votes, all: e.filter(func(s Server) bool { return !e.chosen(s) })}.leaveAtOnce()
	case e.votes.Weighted() && !e.quorum(stay):
		return refuse(reweigh+e.orRecover(""), "the others have too little weight for a quorum without %s", names(leave))
	}
	return refuse("start "+names(down)+" first"+e.orRecover(", or remove "+humanize.Plural(len(down), "it", "one of them")+" first"),
		"without %s, %s must serve, and %s %s not", names(leave), e.need(), names(down), humanize.Plural(len(down), "does", "do"))
}

// wentOnWithout reports whether a server has become the only member, while the other one still waits for it. It then has a
// history of its own, and can start alone.
func (s Server) wentOnWithout(other Server) bool {
	return s.single() && s.Alone && s.hasData() && !other.single() && !other.Serves && s.Zxid>>32 >= other.Zxid>>32
}

// orRecover ends the advice for an ensemble that may have lost its majority.
const orRecover = "; if a majority is lost for good, zkctl recover continues with the data that are left"

// orRecover returns that advice if too few voters are known to serve or to have data, and else the other one.
func (e ensemble) orRecover(otherwise string) string {
	if Quorum(e.all, func(s Server) bool { return s.Serves || s.hasData() }) {
		return otherwise
	}
	return orRecover
}
