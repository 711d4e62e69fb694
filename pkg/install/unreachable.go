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

// Unreachable returns the hosts that this session works without, in inventory order.
func (s *Session) Unreachable() []Unreachable { return s.away }

// isAway reports whether a server's host cannot be reached.
func (s *Session) isAway(v inventory.Server) bool {
	return slices.ContainsFunc(s.away, func(u Unreachable) bool { return slices.Contains(u.Servers, v.Name) })
}

// withoutUnreachable removes the machines without a connection from the session. It fails if one of them has a chosen
// server, unless the options allow to leave that server out.
func (s *Session) withoutUnreachable(all []*machine) error {
	isAway := func(m *machine) bool { return m.connectErr != nil }
	var reached, left []string
	var errs []error
	for _, m := range all {
		var names []string
		for _, v := range m.servers {
			names = append(names, v.Name)
			if !isAway(m) && s.chosen(v) {
				reached = append(reached, v.Name)
			}
		}
		if !isAway(m) {
			continue
		}
		s.away = append(s.away, Unreachable{m.name, names, m.connectErr.Error()})
		if slices.Contains(s.machines, m) {
			left = append(left, names...)
			errs = append(errs, m.connectErr)
		}
	}
	s.others = slices.DeleteFunc(s.others, isAway)
	switch {
	case len(errs) == 0:
		return nil
	case len(reached) == 0:
		return errors.Join(errs...)
	case !s.opts.SkipUnreachable:
		return &problem.Problem{Err: errors.Join(errs...), Do: "to go on without " + strings.Join(left, ", ") + ", which an installed ensemble allows, add --only " + strings.Join(reached, " --only ")}
	}
	s.machines = slices.DeleteFunc(s.machines, isAway)
	s.opts.Only = reached
	return nil
}

// mayFound reports whether an empty server may vote. This is so in a new ensemble. If a host cannot be reached, it is
// unknown whether the ensemble is new. Then the servers keep the right to vote if none of the others has started since
// it was given to them.
func (s *Session) mayFound(v inventory.Server) bool {
	if s.isNew || len(s.away) == 0 {
		return s.isNew
	}
	for _, o := range s.servers {
		if h, ok := s.found[o.Name]; ok && (h.Data != safety.None || !h.mayFound && o.Role != inventory.Observer) {
			return false
		}
	}
	return s.found[v.Name].mayFound && len(s.serving) == 0
}

// CanServe reports whether enough voters for a quorum run, after the servers of the last plan were started.
func (s *Session) CanServe() bool {
	n := 0
	for _, v := range s.servers {
		n += b2i(v.Role == inventory.Participant && (s.chosen(v) || s.found[v.Name].runs || s.serving[v.Name]))
	}
	return n > s.voters()/2
}
