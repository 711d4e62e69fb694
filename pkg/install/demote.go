package install

import (
	"context"
	"slices"

	"github.com/zkctl/zkctl/inventory"
)

// A demotion makes an observer of a voter, by a change of zoo.cfg. The others may need its vote until they have restarted
// with the new member list, so it restarts last. If its host reboots before its turn, the server still votes.
type demotion struct {
	voters []int // ids of the voters in its zoo.cfg now
}

// demote returns the demotion of a server whose start is planned, or nil if it keeps its role.
func (p *planner) demote(v inventory.Server) *demotion {
	conf := p.state.found[v.Name].conf
	if v.Role != inventory.Observer || reconfigures(v) || len(conf.members) == 0 || p.startsEmpty(v) || !slices.Contains(conf.voters(v.ID), v.ID) {
		return nil
	}
	return &demotion{voters: conf.voters(v.ID)}
}

// startDemoted prepares the starts of servers that become observers. If others have to restart, it starts such a server as
// a voter, and adds its restart to theirs. It returns the starts and restarts that are left to do.
func (r *roller) startDemoted(ctx context.Context, starts, restarts []Start) (left, again []Start) {
	again = restarts
	for _, st := range starts {
		if st.do.demotion != nil && len(restarts) > 0 && r.startVoter(ctx, st) {
			st.Restart, st.Why = true, "it becomes an observer"
			again = append(again, st)
			continue
		}
		left = append(left, st)
	}
	return left, again
}

// startVoter starts a server with its former zoo.cfg, and reports whether that was possible. If it was not, the server may
// need the new one.
func (r *roller) startVoter(ctx context.Context, st Start) bool {
	if st.do.turn.config == nil || st.do.move != nil || st.do.rename != nil {
		return false
	}
	what := "start server " + st.Server + " with its vote, which the others need until they have restarted"
	if err := r.controlled(ctx, st.Server, what, st.do.startAsBefore); err != nil {
		return false
	}
	r.result(st.Server).done(st.What())
	return true
}
