package install

import (
	"errors"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// An Unreachable is a host to which no connection could be opened.
type Unreachable struct {
	Host    string   `json:"host"`    // the machine
	Servers []string `json:"servers"` // its servers; they may still run
	Error   string   `json:"error"`
}

// isAway reports whether a server's host cannot be reached.
func (fl *fleet) isAway(v inventory.Server) bool {
	return slices.ContainsFunc(fl.away, func(u Unreachable) bool { return slices.Contains(u.Servers, v.Name) })
}

// withoutUnreachable removes the machines without a connection from the session. It fails if one of them has a chosen
// server, unless skip allows to leave that server out.
func (fl *fleet) withoutUnreachable(all []*machine, skip bool) error {
	isAway := func(m *machine) bool { return m.connectErr != nil }
	var reached, left []string
	var errs []error
	for _, m := range all {
		var names []string
		for _, v := range m.servers {
			names = append(names, v.Name)
			if !isAway(m) && fl.chosen(v) {
				reached = append(reached, v.Name)
			}
		}
		if !isAway(m) {
			continue
		}
		fl.away = append(fl.away, Unreachable{m.name, names, m.connectErr.Error()})
		if slices.Contains(fl.machines, m) {
			left = append(left, names...)
			errs = append(errs, m.connectErr)
		}
	}
	fl.others = slices.DeleteFunc(fl.others, isAway)
	switch {
	case len(errs) == 0:
		return nil
	case len(reached) == 0:
		return errors.Join(errs...)
	case !skip:
		return &problem.Problem{Err: errors.Join(errs...), Do: "to go on without " + strings.Join(left, ", ") + ", which an installed ensemble allows, add --only " + strings.Join(reached, " --only ")}
	}
	fl.machines = slices.DeleteFunc(fl.machines, isAway)
	fl.only = reached
	return nil
}

// mayFound reports whether an empty server may vote. This is so in a new ensemble. If a host cannot be reached, it is
// unknown whether the ensemble is new. Then the servers keep the right to vote if none of the others has started since
// it was given to them.
func (es *ensembleState) mayFound(v inventory.Server) bool {
	if es.isNew || len(es.hosts.away) == 0 {
		return es.isNew
	}
	for _, o := range es.hosts.servers {
		if h, ok := es.found[o.Name]; ok && (h.Data != safety.None || !h.mayFound && o.Role != inventory.Observer) {
			return false
		}
	}
	return es.found[v.Name].mayFound && len(es.serving) == 0
}
