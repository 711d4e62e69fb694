package safety

import "github.com/zkctl/zkctl/internal/lists"

// restore requires a majority of the voters, so that the others cannot serve with the former data. These data must be on
// disk, where they are kept.
func (e ensemble) restore() Answer {
	if !Quorum(e.all, func(s Server) bool { return e.chosen(s) && s.Reached }) {
		left := e.filter(func(s Server) bool { return s.votes() && !(e.chosen(s) && s.Reached) })
		return refuse("make more of these hosts reachable, and run the command without --only; if they are lost for good, run zkctl recover first, or replace them in the inventory",
			"%s would keep the present data, but %s must get the backup", names(left), e.need())
	}
	return e.stop()
}

// mostCommon returns a server with the history that most servers have. After an interrupted restore, this may not be that
// of the first one.
func mostCommon(held []Server) Server {
	known := lists.Filter(held, func(s Server) bool { return s.History != 0 })
	if best, n := lists.Commonest(known, func(s Server) uint64 { return s.History }); n > 0 {
		return best
	}
	return held[0]
}
