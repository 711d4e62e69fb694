package install

import (
	"fmt"
	"path"
	"slices"
	"strconv"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/check"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// hasDropped reports whether a server has taken an id out of its member list.
func (es *ensembleState) hasDropped(server string, id int) bool {
	return es.records[server].Former[strconv.Itoa(id)] != ""
}

// withoutGivenUp lets a plan treat servers as stopped and empty if they return with the history from before a recovery. It
// returns a note on that. If the plan cannot set all their data aside, it changes nothing, and checkSafety refuses the plan.
func (es *ensembleState) withoutGivenUp(facts []safety.Server) (notes []string) {
	kept, old := check.Displacing(facts, es.hasDropped)
	unfit := slices.ContainsFunc(es.hosts.servers, func(v inventory.Server) bool {
		h := es.found[v.Name]
		return reconfigures(v) || slices.Contains(old, v.Name) && (!es.hosts.chosen(v) || h.apache || h.conf.file == "" || h.current.Paths != v.Paths)
	})
	if unfit || !kept.Serves {
		return nil
	}
	for i, f := range facts {
		if !slices.Contains(old, f.Name) {
			continue
		}
		h := es.found[f.Name]
		es.found[f.Name] = hostState{Files: datadir.Files{Data: safety.None}, conf: h.conf, current: h.current, givenUp: true}
		facts[i] = safety.Server{Name: f.Name, ID: f.ID, Role: f.Role, Reached: true, Data: safety.None, Started: f.Started, Members: f.Members}
		delete(es.serving, f.Name)
		notes = append(notes, fmt.Sprintf("the data of %s were given up, and it copies those of %s: writes that only it has are no longer served", f.Name, kept.Name))
	}
	return notes
}

// givenUp plans the stop of such a server, and sets its data aside.
func (p *planner) givenUp(v inventory.Server) {
	if p.state.found[v.Name].givenUp {
		p.stop(v)
		p.setAside(v)
	}
}

// setAside plans that a stopped server gives up whatever it has in version-2.
func (p *planner) setAside(v inventory.Server) {
	p.add(v.Name, fmt.Sprintf("set the data of %s aside in %s", v.Name, path.Join(v.Paths.DataDir, "damaged-<time>")),
		doServerCommand(v, "set aside the data of", "rejoin", "--force", "--yes", "--wait", "100ms")).Risk = RiskLoss
}
