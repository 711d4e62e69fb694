package plan

import (
	"slices"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/execute/roll"
	"github.com/zkctl/zkctl/pkg/install/internal/facts"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datamove"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
)

// Launch starts and stops one server.
type Launch struct {
	Machine  *gather.Machine
	Server   inventory.Server
	Systemd  bool
	Stray    bool // it runs, but systemd did not start it although it should
	Rec      gather.Record
	Move     *datamove.Move // of its data before the start; nil for none
	Rename   *Rename        // nil if the server keeps its name
	ForceNew bool           // it needs force-new-ensemble: see setup.needsForceNew

	// Demoted has the ids of the voters in its zoo.cfg now, if a new one makes it an observer. The others may need its vote until they
	// have restarted with the new member list, so it restarts last. If its host reboots before its turn, the server still votes.
	Demoted []int

	Program *action.Replacement // of the program before the start; nil for none
	Update  *Update             // nil if the launch is not part of a Start
}

// An Update has what an installed server gets in its turn. The files that the server reads when it starts
// are written only then, so a host that reboots earlier starts its server as before. If the server fails with the new
// files, the former ones are put back.
type Update struct {
	Changes []Change // the late changes of the server, in their order
	Config  []byte   // the new zoo.cfg; nil if it stays
	Reload  bool     // systemd must read the units again
	Managed bool     // systemd started the server, or would start it at boot
	InPlace bool     // the restart keeps the process and its connections; check.Plan decides that

	Leaves []inventory.Server // the server with the directories of zoo.cfg that it no longer uses
	Before inventory.Paths    // see setup.lastStart

	Former *driver.Kept // nil until the turn has begun
	Placed bool         // the server counts as a user of the new program
	Moved  bool         // the data moved in this turn
	roll.Progress
}

// Rename has the changes that a server with a new name needs between its stop and its next start: the service with the
// former name goes, and its data is marked with the new name. The mark is written last, because the next run recognizes
// an interrupted change by it.
type Rename struct {
	Leave, Marks []Change
	Done         bool
}

// Changes returns all changes. r may be nil.
func (r *Rename) Changes() []Change {
	if r == nil {
		return nil
	}
	return slices.Concat(r.Leave, r.Marks)
}

// FormerVoters returns the participants except those that are started for the first time. Restarts must leave a quorum
// of them.
func FormerVoters(es *facts.Ensemble, starts []Start) []inventory.Server {
	return lists.Filter(es.Hosts.Servers, func(v inventory.Server) bool {
		isNew := slices.ContainsFunc(starts, func(st Start) bool { return st.Server == v.Name }) && es.Records[v.Name].Started == nil
		return v.Role == inventory.Participant && !isNew
	})
}
