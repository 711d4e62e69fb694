// Package authplan decides, without I/O, in which stages logins are switched on, changed and switched off. It also renders
// and reads the settings and the JAAS file of a stage, and finds the clients that a stage would lock out.
package authplan

import (
	"cmp"
	"maps"
	"slices"

	"github.com/zkctl/zkctl/internal/lists"
)

// A Level says how far a server has switched logins on.
type Level int

// The levels. Servers work together if their levels differ by 1 at most.
const (
	Off      Level = iota
	Offered        // others may log in
	Used           // it also logs in to the other servers; clients have no such level
	Required       // others must log in
)

// A Login is what one server shows to another: a user with a password, or a ticket of Kerberos.
type Login struct {
	User, Password string
	Kerberos       string // the principal of the other server, with _HOST for its address
}

// Peering says how a server authenticates to the other servers, and they to it.
type Peering struct {
	Level Level
	Uses  Login // it accepts this one too
	Also  Login // a second one that it accepts; zero for none
}

func (p Peering) accepts(l Login) bool { return p.Level >= Offered && (l == p.Uses || l == p.Also) }

// reaches reports whether another server admits the connections of this one.
func (p Peering) reaches(other Peering) bool {
	if p.Level >= Used {
		return other.accepts(p.Uses)
	}
	return other.Level < Required
}

// Kerberos reports whether the server uses or accepts Kerberos.
func (p Peering) Kerberos() bool { return p.Uses.Kerberos != "" || p.Also.Kerberos != "" }

// A Setup is the state of one server's logins.
type Setup struct {
	Servers Peering
	Clients Level
}

// A Server is what [Plan] needs to know of a server.
type Server struct {
	Name    string
	Chosen  bool  // the run may change it
	Known   bool  // its host has the files that Setup was read from
	Setup   Setup // with which it would start
	Runs    bool
	Outside bool // it runs, but only others serve
	Pending bool // it may run with another setup, because its files changed after its start
	Offers  bool // clients can use all logins of the inventory there
}

// Stages has the setups of the servers by name: after the first restarts of a run, and after each stage that follows.
type Stages []map[string]Setup

// maxStages ends a plan whatever state the hosts are in. The longest regular way has 6 stages.
const maxStages = 12

// Plan returns the stages that lead to goal, or as near to it as the chosen servers can go. If there is nothing to change, the
// current setups are the only stage. away tells that some hosts cannot be reached. Their setups are unknown, so the others
// keep theirs.
func Plan(servers []Server, goal Setup, away bool) Stages {
	now, chosen := present(servers, away), lists.Filter(servers, func(v Server) bool { return v.Chosen })
	if len(now) == 0 {
		for _, v := range chosen {
			now[v.Name] = goal
		}
		return Stages{now}
	}
	unsettled := func(v Server) bool { return v.Runs && (v.Pending || !v.Known) }
	frozen := away || slices.ContainsFunc(servers, func(v Server) bool { return unsettled(v) && !v.Chosen })
	model := now[lists.First(servers, func(v Server) bool { _, ok := now[v.Name]; return ok }).Name]
	for _, v := range chosen {
		if _, ok := now[v.Name]; !ok {
			now[v.Name] = model // it works with all that the model works with
		}
	}
	var stages Stages
	if frozen || slices.ContainsFunc(servers, unsettled) {
		stages = Stages{maps.Clone(now)}
	}
	for !frozen && len(stages) < maxStages {
		next := nextPeerings(servers, now, goal.Servers)
		if len(stages) > 0 && maps.Equal(next, now) {
			break
		}
		stages, now = append(stages, maps.Clone(next)), next
	}
	return stages.withClients(servers, goal.Clients, frozen)
}

// present returns the setups that the next stage must work with. It leaves out files with which a server could not join the
// running ones. It is empty if the run starts the whole ensemble.
func present(servers []Server, away bool) map[string]Setup {
	now := make(map[string]Setup)
	if !away && !slices.ContainsFunc(servers, func(v Server) bool { return v.Runs || v.Known && !v.Chosen }) {
		return now
	}
	for _, v := range servers {
		if v.Known && v.Runs && !v.Pending && !v.Outside {
			now[v.Name] = v.Setup
		}
	}
	for _, runs := range []bool{true, false} {
		for _, v := range servers {
			if v.Known && v.Runs == runs && fits(v.Setup.Servers, now) {
				now[v.Name] = v.Setup
			}
		}
	}
	return now
}

func fits(p Peering, others map[string]Setup) bool {
	return !slices.ContainsFunc(slices.Collect(maps.Values(others)), func(o Setup) bool { return !p.reaches(o.Servers) || !o.Servers.reaches(p) })
}

// nextPeerings returns the setups after the next stage on the way to goal.
func nextPeerings(servers []Server, now map[string]Setup, goal Peering) map[string]Setup {
	var all []Peering
	for _, v := range servers {
		if s, ok := now[v.Name]; ok {
			all = append(all, s.Servers)
		}
	}
	next := maps.Clone(now)
	for _, v := range servers {
		s := now[v.Name]
		switch {
		case !v.Chosen:
			continue
		case len(servers) == 1:
			s.Servers = goal
		case goal.Level == Off:
			s.Servers = s.Servers.down(all)
		default:
			s.Servers = s.Servers.up(all, goal.Uses)
		}
		next[v.Name] = s
	}
	return next
}

func byLevel(a, b Peering) int { return cmp.Compare(a.Level, b.Level) }

// down returns the next step towards no logins.
func (p Peering) down(all []Peering) Peering {
	if p.Level = min(p.Level, slices.MaxFunc(all, byLevel).Level-1); p.Level <= Off {
		return Peering{}
	}
	return p
}

// up returns the next step towards requiring target. A server accepts two logins, so a change that has begun ends first.
func (p Peering) up(all []Peering, target Login) Peering {
	used := inUse(all)
	accepted := slices.Clone(used)
	switch {
	case slices.Contains(used, target):
	case len(used) < 2:
		accepted = append(accepted, target)
	default:
		target = used[0]
	}
	everywhere := func(l Login) bool { return !slices.ContainsFunc(all, func(o Peering) bool { return !o.accepts(l) }) }
	next := Peering{Level: min(max(p.Level, slices.MinFunc(all, byLevel).Level+1), Required), Uses: target}
	switch {
	case everywhere(target) || len(used) == 0:
	case p.Level >= Used && slices.Contains(used, p.Uses):
		next.Uses = p.Uses
	default:
		next.Uses = used[0]
	}
	if p.Level < Used && !everywhere(next.Uses) {
		next.Level = Offered
	}
	next.Also = lists.Last(accepted, func(l Login) bool { return l != next.Uses })
	return next
}

// inUse returns the logins that servers use, the most frequent first. Servers that work together use two at most.
func inUse(all []Peering) []Login {
	var used []Login
	count := make(map[Login]int)
	for _, p := range all {
		if p.Level >= Used {
			used = lists.Add(used, p.Uses)
			count[p.Uses]++
		}
	}
	slices.SortStableFunc(used, func(a, b Login) int { return count[b] - count[a] })
	return used[:min(len(used), 2)]
}

// withClients sets the levels for clients. Logins are required in the last stage, and only after all servers have offered them.
func (s Stages) withClients(servers []Server, goal Level, frozen bool) Stages {
	lacks := func(v Server) bool { return v.Runs && (!v.Offers || v.Pending) }
	requires := goal == Required && !frozen && !slices.ContainsFunc(servers, func(v Server) bool { return lacks(v) && !v.Chosen })
	opens := slices.ContainsFunc(servers, func(v Server) bool { return v.Chosen && s[0][v.Name].Clients != Required })
	if requires && opens && len(s) == 1 && slices.ContainsFunc(servers, lacks) {
		s = append(s, maps.Clone(s[0]))
	}
	for i, stage := range s {
		for _, v := range servers {
			if !v.Chosen {
				continue
			}
			setup := stage[v.Name]
			if setup.Clients = min(goal, max(setup.Clients, Offered)); requires && i == len(s)-1 {
				setup.Clients = Required
			}
			stage[v.Name] = setup
		}
	}
	return s
}

// At returns the setup of a server in a stage. After the last stage it stays the same.
func (s Stages) At(stage int, server string) Setup { return s[min(stage, len(s)-1)][server] }

// Complete reports whether the stages bring all their servers to goal.
func (s Stages) Complete(goal Setup) bool {
	return !slices.ContainsFunc(slices.Collect(maps.Values(s[len(s)-1])), func(setup Setup) bool { return setup != goal })
}

// Reasons describes the restart of a server that goes from one setup to the next.
func Reasons(from, to Setup) []string {
	var out []string
	switch was, is := from.Servers, to.Servers; {
	case is.Level > was.Level:
		out = append(out, "logins between the servers, step "+map[Level]string{
			Offered: "1 of 3: offer them", Used: "2 of 3: log in", Required: "3 of 3: require them"}[is.Level])
	case is.Level < was.Level:
		out = append(out, "no logins between the servers, step "+map[Level]string{
			Used: "1 of 3: do not require them", Offered: "2 of 3: do not log in", Off: "3 of 3: remove them"}[is.Level])
	case is.Uses != was.Uses:
		out = append(out, "new login between the servers, step 2 of 3: use it")
	case is.Also != was.Also && is.Also == Login{}:
		out = append(out, "new login between the servers, step 3 of 3: drop the former one")
	case is.Also != was.Also:
		out = append(out, "new login between the servers, step 1 of 3: accept both")
	}
	if to.Clients == Required && from.Clients != Required {
		out = append(out, "clients must log in")
	}
	return out
}
