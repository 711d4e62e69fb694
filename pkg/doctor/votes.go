package doctor

import (
	"slices"
	"strings"
)

// unlisted reports whether the server has the right myid, and waits for a reconfig that adds it to the member list.
func (s Server) unlisted() bool {
	h := s.Host
	return h.Config.Reconfigures && !h.Apache && s.ID != 0 && h.MyID.Number() == s.ID && h.MyID.Want == 0 && !slices.Contains(h.MyID.Listed, s.ID)
}

// missingVotes: servers with reconfigEnabled serve, but the member list does not give them the place that they have in the
// inventory.
func missingVotes(f Facts) []Finding {
	var parts []string
	for _, s := range f.read() {
		switch {
		case !s.Serves() || !f.managed(s):
		case s.unlisted():
			parts = append(parts, s.Name+" is not in it")
		case s.Host.Config.Reconfigures && s.Host.Config.Observes:
			parts = append(parts, s.Name+" is an observer in it")
		}
	}
	if len(parts) == 0 {
		return nil
	}
	return []Finding{{
		Code: InventoryDiffs, What: "the member list differs from the inventory: " + strings.Join(parts, ", "),
		Why:    "these servers have no vote, so the ensemble may survive fewer failures than the inventory suggests",
		Advice: "with reconfigEnabled, install does not change the member list", Commands: []string{"zkctl reconfig " + f.Inventory},
	}}
}
