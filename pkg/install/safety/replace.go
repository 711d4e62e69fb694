package safety

import (
	"slices"

	"github.com/zkctl/zkctl/internal/humanize"
)

// replace allows a server to start empty in the place of one that lost its machine or its disk. The others must be able to
// lead without it, because an empty server copies the data before it votes.
func (e ensemble) replace() Answer {
	able := e.filter(func(s Server) bool { return s.votes() && !e.chosen(s) && e.canServe(s) })
	down := e.filter(func(s Server) bool { return s.votes() && !e.chosen(s) && !e.canServe(s) })
	gone := e.filter(e.chosen)
	switch {
	case e.quorum(able):
		return Answer{}
	case len(e.all) == 1:
		return refuse("restore a backup (docs/backup.md), or run zkctl install to start without data", "no other server has its data")
	case len(down) == 0 && e.votes.Weighted():
		return refuse(reweigh+e.orRecover(""), "the others have too little weight to lead without %s", names(gone))
	case len(down) == 0:
		return refuse("run zkctl remove "+names(gone)+", add the host to the inventory again, and run zkctl install",
			"%s cannot lead without %s, which has no vote until it has copied the data", names(able), names(gone))
	}
	otherwise := "; if " + humanize.Plural(len(down), "it is", "they are") + " lost, replace or remove " + humanize.Plural(len(down), "it", "them") + " first"
	return refuse("start "+names(down)+" first"+e.orRecover(otherwise),
		"%s must serve, and %s %s not", e.need(), names(down), humanize.Plural(len(down), "does", "do"))
}

// canServe reports whether a server serves, or has data with which it could join those that do. If none does, its history
// must be more common than any other.
func (e ensemble) canServe(s Server) bool {
	copies := func(of Server) int { return len(e.filter(func(o Server) bool { return o.History == of.History })) }
	joins := slices.ContainsFunc(e.all, func(o Server) bool { return o.Serves && o.History == s.History })
	keptOut := s.History != 0 && slices.ContainsFunc(e.all, func(o Server) bool {
		return o.History != 0 && o.History != s.History && (o.Serves || !joins && copies(o) >= copies(s))
	})
	return s.Serves || s.hasData() && !keptOut
}

// hasData reports whether the server is known to have a database.
func (s Server) hasData() bool {
	return s.Reached && !s.InMemory && (s.Data == Held || s.Data == Fresh)
}
