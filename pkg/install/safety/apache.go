package safety

import (
	"github.com/zkctl/zkctl/internal/humanize"
)

// emptyVotes refuses a start after which empty servers of Apache ZooKeeper could help to elect a leader that lacks acknowledged
// writes. They cannot if there is a leader, or if the running servers with data are a majority by themselves.
func (e ensemble) emptyVotes() Answer {
	up := func(s Server) bool { return s.votes() && (s.Runs || s.Serves || e.chosen(s)) }
	empty := e.filter(func(s Server) bool { return up(s) && s.VotesEmpty && (s.Data == None || s.Data == Fresh) })
	held := e.filter(func(s Server) bool { return s.votes() && (s.Data == Held || !s.Reached) })
	able := e.filter(func(s Server) bool { return up(s) && s.Data == Held })
	serving := e.filter(func(s Server) bool { return s.Serves })
	if len(empty) == 0 || len(held) == 0 || len(serving) > 0 || e.quorum(able) || !Quorum(e.all, up) {
		return Answer{}
	}
	return refuse("start a majority of servers with data first, while "+names(empty)+humanize.Plural(len(empty), " is", " are")+" stopped; or copy version-2 there from the server with the newest data",
		"%s %s no data, but Apache ZooKeeper votes all the same, so a server without the last writes could lead", names(empty), humanize.Plural(len(empty), "has", "have"))
}
