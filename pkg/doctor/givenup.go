package doctor

import (
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/wire/givenup"
	"github.com/zkctl/zkctl/pkg/server/condition"
)

// gaveUp returns the name of a server with the data of a recovery that has given s up, or "". A host that is being added again
// has the epoch of that server.
func (f Facts) gaveUp(s Server) string {
	if slices.ContainsFunc(s.Status.Conditions, func(c condition.Condition) bool { return c.Cause == givenup.Void }) {
		return ""
	}
	return lists.First(f.Servers, func(o Server) bool {
		rejoined := s.Serves() && o.Serves() && s.Status.Zxid.Epoch() == o.Status.Zxid.Epoch()
		return !rejoined && slices.ContainsFunc(o.Status.GaveUp, func(g givenup.Server) bool {
			return g.Is(s.Peer.Host, s.Peer.ElectionPort) || s.Peer.Host == "" && g.Client == s.Name
		})
	}).Name
}

// withoutGivenUp returns the facts about the recovered ensemble. The other rules would take the given-up servers for it,
// if they are more.
func (f Facts) withoutGivenUp() Facts {
	kept := lists.Filter(f.Servers, func(s Server) bool { return f.gaveUp(s) == "" })
	if len(kept) < len(f.Servers) {
		f.Servers, f.Voters = kept, 0
		f.CountVoters()
	}
	return f
}

// givenUp: the inventory has servers that a recovery has given up, or such servers still serve.
func givenUp(f Facts) (out []Finding) {
	for _, s := range f.Servers {
		by := f.gaveUp(s)
		if by == "" {
			continue
		}
		found := Finding{Code: Code(condition.GivenUp), On: s.Name, What: "zkctl recover has given it up, and has gone on with the data of " + by,
			Advice:   "keep the given-up servers stopped and out of the clients' settings, and use the current inventory: zkctl inventory pull prints it from the host of " + by,
			Commands: commands(f.Gate.Pull)}
		if s.Serves() {
			found.What += ", but it serves the old data"
		}
		if f.Gate.Recovered != "" {
			found.Advice, found.Commands = f.hostsReturned(), []string{"zkctl plan --revert " + f.Inventory}
		}
		out = append(out, found)
	}
	if slices.ContainsFunc(f.Servers, func(s Server) bool { return s.reports(condition.TwoHistories) }) {
		return out
	}
	for _, g := range f.GivenUpServe {
		out = append(out, Finding{Code: Code(condition.TwoHistories), What: fmt.Sprintf("zkctl recover has given up %s, but it serves the old data at %s", g.Name, g.Client),
			Advice:   "stop its server, and keep it from starting at boot: with the inventory that still has it, zkctl uninstall --only " + g.Name,
			Commands: []string{"zkctl clients --servers " + g.Client}})
	}
	return out
}
