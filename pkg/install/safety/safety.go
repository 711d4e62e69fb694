// Package safety decides whether a step on an ensemble can lose acknowledged data. It depends only on the step and on
// what is known about each server. It reads no files and contacts no servers. Every operation of package install calls
// it before it changes anything.
//
// All decisions follow three rules. Only a server that is known to have data counts as having data; a server that could
// not be checked counts as neither empty nor full. An acknowledged write is on a majority of the voters, so a majority
// must never be removed at once. An empty server copies the data from a leader before it votes, so a server with the
// data must be able to lead first. Only a server of Apache ZooKeeper votes while it is empty.
package safety

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/majority"
	"github.com/zkctl/zkctl/inventory"
)

// Data is the content of a server's data directories.
type Data string

// Contents of data directories.
const (
	Unknown Data = ""      // the directories were not checked
	None    Data = "none"  // no snapshot and no log
	Fresh   Data = "fresh" // a database without any transaction, as created by the first start of a new server
	Held    Data = "held"  // transactions
)

// A Server is what is known about one server of the inventory. The zero value is a server that could not be reached.
type Server struct {
	Name string
	ID   int            // 1 to 255
	Role inventory.Role // the intended role; empty means participant

	Reached  bool // the host was checked; if false, Data, Started, Founding and Runs are not valid
	Data     Data
	Started  bool // it was started before
	Founding bool // the file that lets an empty server vote exists, so its first start never completed
	Runs     bool // its process is running

	// VotesEmpty is true for a server of Apache ZooKeeper, which votes even if it has no data.
	VotesEmpty bool

	// InMemory is true if its files are gone, so that it does not serve and has its data only in memory. Data then
	// describes files that are incomplete or are not its own.
	InMemory bool

	Serves bool   // it answers clients; this can be known without access to its host
	Mode   string // leader, follower, observer or standalone if it serves
	Zxid   int64  // last known zxid, 0 if none; the high 32 bits are the epoch

	// Members has the ids of the voters in the server's own configuration. A standalone server lists only itself. It is
	// nil if the list is unknown.
	Members []int
	Votes   majority.Votes // the groups and weights in force; the same for all servers

	Alone   bool   // it wrote its data without an ensemble, so no other server has more: it may lead empty servers
	History uint64 // number of its history, 0 if unknown; servers with different histories never follow each other

	// Restored identifies the content of a server that has only snapshots and wrote nothing after them. Servers that
	// were restored from the same backup have the same value. It is empty for all other servers.
	Restored string
}

func (s Server) votes() bool { return s.Role != inventory.Observer }

// single reports whether the server is the only member in its configuration. Such a server serves without any other.
func (s Server) single() bool { return len(s.Members) == 1 && s.Members[0] == s.ID }

// Kind is what a step does.
type Kind string

// Kinds of steps.
const (
	Found     Kind = "found"     // create a new ensemble: the servers may vote although they are empty
	Start     Kind = "start"     // start servers that are not running
	Stop      Kind = "stop"      // stop servers and keep their data
	Restart   Kind = "restart"   // restart servers one after another
	Move      Kind = "move"      // move the data of servers to other directories
	Members   Kind = "members"   // make the voters match the inventory: add, remove and replace servers
	Join      Kind = "join"      // make servers voters with the reconfig operation
	Remove    Kind = "remove"    // stop servers for good, and then take them out of the member lists of the others
	Replace   Kind = "replace"   // let servers start empty in the place of lost ones, with their ids
	Uninstall Kind = "uninstall" // stop servers and remove everything except their data
	Delete    Kind = "delete"    // like Uninstall, but also delete the data
	Restore   Kind = "restore"   // stop servers, set their data aside and start them with a backup
)

// A Step is an operation on some of the servers.
type Step struct {
	Kind    Kind
	Servers []string // names; ignored for Found, which applies to all servers
}

// An Answer says why a step must not be done now, and what to do instead. The zero value means that the step is safe.
type Answer struct{ Why, Do string }

// Safe reports whether the step may be done.
func (a Answer) Safe() bool { return a.Why == "" }

func refuse(do, why string, args ...any) Answer {
	return Answer{Why: fmt.Sprintf(why, args...), Do: do}
}

// Check decides whether a step is safe. servers must contain all servers of the inventory.
func Check(servers []Server, step Step) Answer {
	e := ensemble{all: servers, step: step}
	if len(servers) > 0 {
		e.votes = servers[0].Votes
	}
	switch step.Kind {
	case Found:
		return e.found()
	case Start:
		return e.start()
	case Stop, Restart, Move, Uninstall:
		return e.stop()
	case Members:
		return e.members()
	case Join:
		return e.join()
	case Remove:
		return e.remove()
	case Replace:
		return e.replace()
	case Delete:
		return e.delete()
	case Restore:
		return e.restore()
	}
	return refuse("", "there is no step %q", step.Kind)
}

// ensemble is the input of a decision.
type ensemble struct {
	all   []Server
	step  Step
	votes majority.Votes
}

func (e ensemble) chosen(s Server) bool { return slices.Contains(e.step.Servers, s.Name) }

// filter returns the servers for which match returns true.
func (e ensemble) filter(match func(Server) bool) []Server { return lists.Filter(e.all, match) }

func names(servers []Server) string {
	return humanize.List(lists.Map(servers, func(s Server) string { return s.Name }))
}

// found allows a new ensemble only if no earlier ensemble can have written anything.
func (e ensemble) found() Answer {
	const keep = "zkctl install without --start-empty keeps the data"
	away := e.filter(func(s Server) bool { return !s.Reached || s.Data == Unknown })
	held := e.filter(func(s Server) bool { return s.Data == Held || s.onlyInMemory() })
	gone := e.filter(func(s Server) bool { return s.Data == None && s.Started && !s.Founding })
	serve := e.filter(func(s Server) bool { return s.Serves || s.Runs && s.single() }) // these may acknowledge writes at any time
	switch {
	case len(held) > 0:
		return refuse(keep, "%s %s data", names(held), humanize.Plural(len(held), "has", "have"))
	case len(serve) > 0:
		return refuse(keep, "%s already %s clients", names(serve), humanize.Plural(len(serve), "serves", "serve"))
	case len(away) > 0:
		return refuse("make "+names(away)+" reachable: every host must be checked before a new ensemble is created",
			"%s could not be checked and may have data", names(away))
	case len(gone) > 0:
		return refuse("check whether a disk is missing there; if the data was deleted on purpose, add --start-empty to create an empty ensemble",
			"%s %s started before, but %s data is gone", names(gone), humanize.Plural(len(gone), "was", "were"), humanize.Plural(len(gone), "its", "their"))
	}
	return Answer{}
}

// start allows starting an empty server only if a server with the data can lead.
func (e ensemble) start() Answer {
	if a := e.otherHistories(); !a.Safe() {
		return a
	}
	if a := e.emptyVotes(); !a.Safe() {
		return a
	}
	empty := e.filter(func(s Server) bool { return e.chosen(s) && s.Data == None && !s.Founding && !s.InMemory }) // a rescue writes the data first
	if len(empty) == 0 {
		return Answer{}
	}
	up := func(s Server) bool { return s.Runs || s.Serves || e.chosen(s) }
	serving := e.filter(func(s Server) bool { return s.Serves })
	able := e.filter(func(s Server) bool {
		if s.InMemory {
			return s.votes() && e.chosen(s)
		}
		return s.votes() && up(s) && (s.Data == Held || s.Data == Fresh || s.Founding)
	})
	alone := slices.ContainsFunc(able, func(s Server) bool { return s.Alone })
	down := e.filter(func(s Server) bool { return s.votes() && !up(s) })
	if len(serving) > 0 || e.quorum(able) || alone && len(down) == 0 {
		return Answer{}
	}
	missing := "no running server has data"
	if len(able) > 0 {
		missing = fmt.Sprintf("a leader needs %s running with data, and there %s only %s", e.need(), humanize.Plural(len(able), "is", "are"), names(able))
	}
	away := e.filter(func(s Server) bool { return s.votes() && !s.Reached && !s.Serves })
	held := e.filter(Server.hasData)
	do := "restore a backup on a majority of the servers, or add --start-empty to create an empty ensemble"
	switch {
	case slices.ContainsFunc(e.all, Server.onlyInMemory):
		do = rescueAdvice
	case !alone && slices.ContainsFunc(held, e.couldLead):
		do = "start " + names(e.filter(func(s Server) bool { return s.hasData() && !s.Runs })) + " first (zkctl start --only NAME)"
	case len(away) > 0:
		do = "make " + names(away) + " reachable first: " + humanize.Plural(len(away), "it", "they") + " could not be checked" + orRecover
	case alone:
		do = "run the command without --only: a server that was standalone can lead the others only when all of them run"
	case len(held) > 0:
		do = "make the data of " + names(held) + " the data of the ensemble, which may lack the last writes (zkctl recover, or zkctl server force-new-ensemble on that host), or restore a backup on a majority of the servers"
	}
	return refuse(do, "%s %s empty and must copy the data from a leader, but %s", names(empty), humanize.Plural(len(empty), "is", "are"), missing)
}

// couldLead reports whether a server is down, and a quorum of the voters has data: in the inventory, or in its own list.
func (e ensemble) couldLead(s Server) bool {
	return !s.Runs && (Quorum(e.all, Server.hasData) || e.votes.Quorum(s.Members, func(id int) bool { o, _ := e.byID(id); return o.hasData() }))
}

// otherHistories refuses to start servers together if they have unrelated histories.
func (e ensemble) otherHistories() Answer {
	held := e.filter(func(s Server) bool { return s.Data == Held && !s.InMemory })
	if len(held) < 2 {
		return Answer{}
	}
	base := mostCommon(held) // the reference: a server that serves, or else one that wrote its data alone
	for _, better := range []func(Server) bool{func(s Server) bool { return s.Alone }, func(s Server) bool { return s.Serves }} {
		if i := slices.IndexFunc(held, better); i >= 0 {
			base = held[i]
		}
	}
	foreign := e.filter(func(s Server) bool {
		return s.Data == Held && !s.InMemory && s.Name != base.Name && !s.Serves && e.chosen(s) && (base.Alone || s.Alone || base.History != 0 && s.History != 0 && base.History != s.History)
	})
	if len(foreign) == 0 {
		return Answer{}
	}
	if base.Restored != "" {
		foreign = slices.DeleteFunc(foreign, func(s Server) bool { return s.Restored == base.Restored })
		if len(foreign) == 0 {
			return e.restored(base.Restored)
		}
	}
	return refuse("after an interrupted zkctl restore, run that again; else, if "+base.Name+" has the right data, move version-2 of the others away, or delete it with zkctl uninstall --delete-data --only NAME, and run the command again: an empty server copies the data",
		"%s %s data of another history than %s has: they cannot serve together", names(foreign), humanize.Plural(len(foreign), "has", "have"), base.Name)
}

// restored allows starting servers with the same restored snapshot together if a majority of the voters has it. No copy
// has later writes, so it does not matter which of them leads. The other voters must be known to have no data: they
// could have writes that were acknowledged before the restore.
func (e ensemble) restored(snapshot string) Answer {
	voters := e.filter(Server.votes)
	copies := e.filter(func(s Server) bool { return s.votes() && s.Restored == snapshot })
	serving := e.filter(func(s Server) bool { return s.Serves || s.Runs && s.single() })
	away := e.filter(func(s Server) bool { return s.votes() && !s.Reached })
	others := e.filter(func(s Server) bool { return s.Data == Held && s.Restored != snapshot })
	same := names(copies) + " have the same restored snapshot"
	switch {
	case len(serving) > 0:
		return refuse("stop "+names(serving)+" first, or move version-2 of the others away: an empty server copies the data",
			"%s, but %s %s and may have later writes", same, names(serving), humanize.Plural(len(serving), "serves", "serve"))
	case len(others) > 0:
		return refuse("if the snapshot is right, move version-2 of "+names(others)+" away: an empty server copies the data",
			"%s, but %s %s other data", same, names(others), humanize.Plural(len(others), "has", "have"))
	case len(away) > 0:
		return refuse("make "+names(away)+" reachable; to give up data that only "+humanize.Plural(len(away), "it has", "they have")+", start each server on its own host",
			"%s, but %s could not be checked and may have later writes", same, names(away))
	case !e.quorum(copies):
		return refuse("copy the snapshot to "+e.need()+", or keep it on one of them",
			"%s, but they are only %d of %d voters", same, len(copies), len(voters))
	}
	return Answer{}
}

// memberLists returns the distinct member lists of the servers that serve. If none of them has a list, it returns those
// of the servers with data.
func (e ensemble) memberLists() [][]int {
	from := e.filter(func(s Server) bool { return s.Serves && s.Members != nil })
	if len(from) == 0 {
		from = e.filter(func(s Server) bool { return s.Data == Held && s.Members != nil })
	}
	var out [][]int
	for _, s := range from {
		members := slices.Sorted(slices.Values(s.Members))
		if !slices.ContainsFunc(out, func(o []int) bool { return slices.Equal(o, members) }) {
			out = append(out, members)
		}
	}
	return out
}

// byID returns the server with the given id.
func (e ensemble) byID(id int) (Server, bool) {
	s := lists.First(e.all, func(s Server) bool { return s.ID == id })
	return s, s.Name != ""
}

// members refuses to remove more voters at once than the ensemble can lose. It also refuses to make a standalone server
// wait for servers that do not run.
func (e ensemble) members() Answer {
	voters := e.filter(Server.votes)
	alone := e.filter(func(s Server) bool { return e.chosen(s) && s.single() && s.Data == Held })
	down := e.filter(func(s Server) bool { return s.votes() && !e.chosen(s) && !s.Runs && !s.Serves })
	if len(alone) > 0 && len(voters) > 1 && len(down) > 0 {
		return refuse("run the command without --only, or start "+names(down)+" first: a server that was standalone can lead the others only when all of them run, so take lost hosts out of the inventory",
			"%s is standalone and would wait for %s", names(alone), names(down))
	}
	if a := e.leaveAtOnce(); !a.Safe() {
		return a
	}
	led := e.filter(func(s Server) bool { return s.Serves && (s.Mode == "leader" || s.Mode == "standalone") })
	follow := e.filter(func(s Server) bool { return s.Serves && s.Mode == "follower" })
	unseen := e.filter(func(s Server) bool { return !s.Serves && !s.Reached })
	if len(led) > 0 || len(follow) == 0 || len(unseen) > 0 {
		return Answer{}
	}
	var unlisted []string
	for _, id := range slices.Concat(e.memberLists()...) {
		if _, listed := e.byID(id); !listed {
			unlisted = lists.Add(unlisted, "server "+strconv.Itoa(id))
		}
	}
	switch len(unlisted) {
	case 0:
		return Answer{}
	case 1:
		return refuse("put it back into the inventory, and remove it with zkctl remove NAME -i FILE",
			"%s, which is not in the inventory, seems to lead the ensemble", unlisted[0])
	}
	return refuse("put them back into the inventory, and remove each with zkctl remove NAME -i FILE",
		"%s are not in the inventory, and one of them seems to lead the ensemble", humanize.List(unlisted))
}

// leaveAtOnce refuses to remove so many voters that data could be on no other server.
func (e ensemble) leaveAtOnce() Answer {
	for _, old := range e.memberLists() {
		var leave, lost []string
		keeps := make(map[int]bool)
		for _, id := range old {
			s, listed := e.byID(id)
			switch {
			case !listed || !s.votes():
				leave = append(leave, "server "+strconv.Itoa(id))
			case s.Reached && s.Data == None || s.InMemory || s.hasData() && !e.canServe(s):
				lost = append(lost, s.Name)
			default:
				keeps[id] = true
			}
		}
		if len(leave) == 0 || !e.votes.Quorum(old, func(id int) bool { return !keeps[id] }) {
			continue
		}
		lostToo := ""
		if len(lost) > 0 {
			lostToo = ", and " + humanize.List(lost) + humanize.Plural(len(lost), " has", " have") + " no data"
		}
		do := "keep them in the inventory, run zkctl install, and remove them when all servers serve"
		if atOnce := min(len(leave)-1, len(old)-majority.Of(len(old))-len(lost)); atOnce > 0 {
			do = fmt.Sprintf("keep all but %d of them in the inventory, run zkctl install, and remove the next ones when all servers serve", atOnce)
		}
		if !slices.ContainsFunc(e.all, func(s Server) bool { return s.Serves }) {
			do += orRecover
		}
		return refuse(do,
			"the ensemble has %d voters, and %s would leave it at once%s: data that only they have would be lost", len(old), humanize.List(leave), lostToo)
	}
	return Answer{}
}

// join requires that servers follow the ensemble before they become voters.
func (e ensemble) join() Answer {
	if down := e.filter(func(s Server) bool { return e.chosen(s) && !s.Serves }); len(down) > 0 {
		return refuse("run zkctl install first, so that "+humanize.Plural(len(down), "it follows", "they follow")+" the ensemble without a vote", "%s %s not serve", names(down), humanize.Plural(len(down), "does", "do"))
	}
	return Answer{}
}

// delete refuses to delete data that a majority of the voters needs, unless all servers are deleted.
func (e ensemble) delete() Answer {
	rest := e.filter(func(s Server) bool { return !e.chosen(s) })
	if len(rest) == 0 {
		return Answer{}
	}
	for _, members := range e.memberLists() {
		gone := e.filter(func(s Server) bool { // an observer may have the last copy
			return e.chosen(s) && (s.Data != None || s.InMemory) && (slices.Contains(members, s.ID) || !s.votes())
		})
		keeps := func(s Server) bool {
			return slices.Contains(members, s.ID) && !e.chosen(s) && !s.InMemory && e.canServe(s)
		}
		if len(gone) == 0 || !e.votes.Quorum(members, func(id int) bool { s, _ := e.byID(id); return !keeps(s) }) {
			continue
		}
		others := "no other server is known to have data"
		if left := e.filter(keeps); len(left) > 0 {
			others = fmt.Sprintf("only %s of the %d voters %s also known to have data", names(left), len(members), humanize.Plural(len(left), "is", "are"))
		}
		return refuse("make the other servers available first, or uninstall without --delete-data; deleting the data of all servers at once is allowed",
			"the data of %s may contain writes that no other server has: %s", names(gone), others)
	}
	return Answer{}
}

// Quorum reports whether those voters among the servers for which in is true are a quorum.
func Quorum(servers []Server, in func(Server) bool) bool {
	var voters, present []int
	for _, s := range servers {
		if s.votes() {
			if voters = append(voters, s.ID); in(s) {
				present = append(present, s.ID)
			}
		}
	}
	if len(present) == 0 || !servers[0].Votes.Weighted() { // this needs no ids
		return len(present) >= majority.Of(len(voters))
	}
	return servers[0].Votes.Quorum(voters, func(id int) bool { return slices.Contains(present, id) })
}

// quorum reports whether some of the servers are a quorum.
func (e ensemble) quorum(some []Server) bool {
	return Quorum(e.all, func(s Server) bool { return slices.ContainsFunc(some, func(o Server) bool { return o.Name == s.Name }) })
}

// need describes a quorum.
func (e ensemble) need() string {
	n := len(e.filter(Server.votes))
	return fmt.Sprintf("%s of %d voters", e.votes.Need(n), n)
}

// reweigh is the advice for a server without which the others have too little weight.
const reweigh = "give the others most of the weight (group.N and weight.N in the inventory), and run zkctl install first"

// emptyVotes refuses a start after which empty servers of Apache ZooKeeper could help to elect a leader that lacks acknowledged
// writes. They cannot if there is a leader, or if the running servers with data are a majority by themselves.
func (e ensemble) emptyVotes() Answer {
	up := func(s Server) bool { return s.votes() && (s.Runs || s.Serves || e.chosen(s)) }
	empty := e.filter(func(s Server) bool { return up(s) && s.VotesEmpty && (s.Data == None || s.Data == Fresh) })
	held := e.filter(func(s Server) bool { return s.votes() && (s.Data == Held || !s.Reached) })
	able := e.filter(func(s Server) bool { return up(s) && s.Data == Held })
	serving := e.filter(func(s Server) bool { return s.Serves })
	if len(empty) == 0 || len(held) == 0 || len(serving) > 0 || e.quorum(able) || !Quorum(e.all, up) {
		return Answer{}
	}
	return refuse("start a majority of servers with data first, while "+names(empty)+humanize.Plural(len(empty), " is", " are")+" stopped; or copy version-2 there from the server with the newest data",
		"%s %s no data, but Apache ZooKeeper votes all the same, so a server without the last writes could lead", names(empty), humanize.Plural(len(empty), "has", "have"))
}
