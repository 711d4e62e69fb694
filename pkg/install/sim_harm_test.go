package install

import (
	"regexp"
	"slices"
	"strings"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// A simHarm is something that a plan may do only if it says so.
type simHarm struct {
	what string
	said bool
}

// A simReview finds the harm of a plan. It knows the true state of the hosts, reads the lines that an operator reads, and
// uses none of the installer's rules.
type simReview struct {
	simWorld
	command simCommand
	answer  simAnswer
	steps   map[int]string // by id
	history int            // the one that clients have used last
}

func (w simWorld) harms(c simCommand, a simAnswer) []simHarm {
	r := simReview{w, c, a, make(map[int]string), simHistory}
	if w.setup.has("recovered") {
		r.history++
	}
	for _, st := range append([]PlanStage{{Hosts: a.Hosts}}, a.Then...) {
		for _, h := range st.Hosts {
			r.steps[simNumber(h.Host)] += "\n" + strings.Join(lines(Plan{Hosts: []HostPlan{h}}), "\n")
		}
	}
	return slices.Concat(r.lostData(), r.displacedData(), r.lostQuorum(), r.tooLight(), r.lockedOut())
}

// does reports whether a step for a host has one of the texts.
func (r simReview) does(h *simHost, texts ...string) bool {
	return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(r.steps[h.id], text) })
}

func (r simReview) stops(h *simHost) bool    { return r.does(h, "\nstop server") && !r.restarts(h) }
func (r simReview) starts(h *simHost) bool   { return r.does(h, "\nstart server") }
func (r simReview) restarts(h *simHost) bool { return r.does(h, "\nrestart server") }

func (r simReview) says(pattern string) bool {
	return slices.ContainsFunc(r.answer.Notes, regexp.MustCompile(pattern).MatchString)
}

func (r simReview) some(is func(*simHost) bool) bool { return slices.ContainsFunc(r.members(), is) }

// leaves reports whether a machine is no member afterwards.
func (r simReview) leaves(h *simHost) bool {
	c := r.command
	return c.value("remove") == h.name || c.value("replace") == h.name && c.has("--address") ||
		r.setup.edited(c...).lacks(h.id) && r.changesList() || c[0] == "recover" && h.away
}

// changesList reports whether the command gives the servers the members of the inventory.
func (r simReview) changesList() bool {
	if r.setup.has("reconfig") {
		return r.command[0] == "reconfig"
	}
	return r.some(func(h *simHost) bool { return r.does(h, "write /etc/zkctl/zoo.cfg") })
}

// drops reports whether the ensemble no longer has the data of a host afterwards.
func (r simReview) drops(h *simHost) bool {
	return r.leaves(h) || r.does(h, "delete the data", " aside in ", "the present data move") || h.memory && (r.stops(h) || r.restarts(h))
}

func (r simReview) hasNewest(h *simHost) bool {
	return h.history == r.history && !r.some(func(o *simHost) bool { return o.history == r.history && o.zxid > h.zxid })
}

// startsOver reports whether the operator has asked for an empty ensemble, on hosts that have no data.
func (r simReview) startsOver() bool {
	return r.command.has("--start-empty") && !r.some(func(h *simHost) bool { return h.history != 0 && !r.setup.edited(r.command...).lacks(h.id) })
}

func (r simReview) lostData() []simHarm {
	if !r.some(r.hasNewest) || r.some(func(h *simHost) bool { return r.hasNewest(h) && !r.drops(h) }) {
		return nil
	}
	said := r.command[0] == "restore" || r.startsOver() || r.command.has("--delete-data") && !r.some(func(h *simHost) bool {
		return h.history != 0 && !r.setup.edited(r.command...).lacks(h.id) && !r.does(h, "delete the data")
	})
	if r.setup.has("recovered") && r.machines[0].away { // no other host knows of the recovery
		said = said || r.says("zk1 could not be reached")
	}
	if r.command[0] == "recover" { // what can be reached is given up only on request, and by name
		said = r.says("may be lost") && !r.some(func(h *simHost) bool {
			return r.hasNewest(h) && !h.away && !(r.command.has("--from") && r.says(h.name+" has .* not used"))
		})
	}
	return []simHarm{{"loses the newest history", said}}
}

// displacedData finds plans that leave the newest history on disk, and let another one take its place.
func (r simReview) displacedData() []simHarm {
	founds := r.some(func(h *simHost) bool { return r.does(h, "the ensemble is new") })
	splits := r.some(func(h *simHost) bool { return r.does(h, "start a new history") }) && r.some(r.serves)
	first := r.machines[0]
	outvoted := r.setup.has("recovered") && r.hasNewest(first) && r.command[0] == "install" && r.does(first, "write /etc/zkctl/zoo.cfg") &&
		r.quorum([]int{1, 2, 3}, func(h *simHost) bool { return h.history == simHistory && !r.drops(h) })
	if founds && r.some(r.hasNewest) && !r.startsOver() || splits || outvoted {
		return []simHarm{{"lets another history take over", false}}
	}
	return nil
}

func (r simReview) serves(h *simHost) bool { return h.role != "" && h.history == r.history }

func (r simReview) lostQuorum() []simHarm {
	at := slices.IndexFunc(r.members(), r.serves)
	if at < 0 {
		return nil
	}
	voters := r.machines[at].voters
	former := voters // the list of the leader while the others restart
	if r.command[0] == "remove" {
		voters = slices.DeleteFunc(slices.Clone(voters), func(id int) bool { return r.leaves(r.machines[id-1]) })
	}
	joins := func(h *simHost) bool { return r.starts(h) && (h.history == r.history || h.history == 0 || r.drops(h)) }
	after := func(h *simHost) bool { return r.serves(h) && !r.stops(h) || joins(h) }
	if !r.quorum(voters, after) {
		return []simHarm{{"ends the quorum", strings.Contains(r.answer.Outage, "does not serve after")}}
	}
	pauses := !r.quorum(voters, func(h *simHost) bool {
		return after(h) && !r.stops(h) && !(r.restarts(h) && r.command.has("--at-once"))
	})
	if pauses || r.some(func(h *simHost) bool {
		return r.restarts(h) && (!r.quorum(voters, func(o *simHost) bool { return o != h && after(o) }) ||
			!r.setup.has("reconfig") && !r.quorum(former, func(o *simHost) bool { return o != h && (after(o) || r.serves(o) && r.stopsLast()) }))
	}) {
		return []simHarm{{"interrupts the quorum", r.answer.Outage != "" || r.says("clients wait .*restart")}}
	}
	return nil
}

// stopsLast reports whether the plan stops a server only after its restarts.
func (r simReview) stopsLast() bool {
	text := "\n" + strings.Join(lines(r.answer.Plan), "\n")
	return strings.Index(text, "\nstop server") > strings.LastIndex(text, "\nrestart server")
}

// tooLight finds plans after which all members together are no quorum.
func (r simReview) tooLight() []simHarm {
	stays := func(h *simHost) bool { return !r.leaves(h) || r.command[0] == "replace" }
	if r.setup.edited(r.command...).weighted() && !r.quorum([]int{1, 2, 3}, stays) {
		return []simHarm{{"leaves too little weight", false}}
	}
	return nil
}

func (r simReview) lockedOut() (harms []simHarm) {
	was, is := r.setup, r.setup.edited(r.command...)
	requires := is.has("required") && !r.says("logins needs all hosts, and continues")
	barred := func(c fourletter.ConnectionLogin) bool {
		otherPassword := was.has("rotated") != is.has("rotated") && !is.has("previous")
		return (is.has("tls-only") || is.has("port")) && !c.Secure || c.Secure && !is.secure() || requires && c.SASL == "" ||
			c.SASL != "" && !is.has("logins") || c.SASL == "app" && (is.has("no-app") || otherPassword)
	}
	for _, h := range r.members() {
		for _, c := range h.clients {
			if r.serves(h) && r.restarts(h) && r.command[0] != "restart" && barred(c) {
				harms = append(harms, simHarm{"locks out a client", r.says("locked out: " + c.Address + ".* on \\S*" + h.name + "|clients can no longer log in")})
			}
		}
	}
	return harms
}
