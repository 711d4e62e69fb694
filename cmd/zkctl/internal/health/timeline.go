package health

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/eventkind"
	"github.com/zkctl/zkctl/internal/eventtext"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/server/events"
)

// The kinds of a timeline that are not the kind of a single server's event.
const (
	KindElection = "election" // a server began to lead
	KindFollower = "follower" // a server follows again, without an election
	KindCommand  = "command"  // an operator ran zkctl
)

// TimelineEntry is one line of zkctl events, with the same fields in JSON and YAML. Releases only add fields and kinds.
type TimelineEntry struct {
	Time    time.Time `json:"time"`    // UTC, by the clock of the machine where zkctl runs
	Kind    string    `json:"kind"`    // election, follower, command, or that of the servers' event
	Servers []string  `json:"servers"` // whose record has it
	Text    string    `json:"text"`
	Cause   string    `json:"cause,omitempty"`

	Leader       string `json:"leader,omitempty"`
	FormerLeader string `json:"former_leader,omitempty"`
	Epoch        int64  `json:"epoch,omitempty"`
	Millis       int64  `json:"ms,omitempty"` // election: without a leader; otherwise what the event measures
	Count        int64  `json:"count,omitempty"`
	Bytes        int64  `json:"bytes,omitempty"`
	Code         string `json:"code,omitempty"`

	User    string `json:"user,omitempty"` // of a command, with the machine
	Command string `json:"command,omitempty"`
	Result  string `json:"result,omitempty"` // done, failed, interrupted, or begin if no end is recorded
}

// record is what is known about one server.
type ServerRecord struct {
	Name   string
	ID     int // 0 if unknown
	Events []events.Event
}

// electionTime is how long after the new leader the followers may begin to follow it, as part of the same election.
const electionTime = 30 * time.Second

// stopTime is how soon a leader must stop after a hand-over for that stop to count as its reason. The record has no other sign.
const stopTime = 5 * time.Second

// timeline merges the records of all servers and of the operators' commands.
type timeline struct {
	servers []ServerRecord
	runs    []install.HistoryEntry
	out     []TimelineEntry
}

// NewTimeline returns all entries, oldest first.
func NewTimeline(servers []ServerRecord, history []install.HistoryEntry) []TimelineEntry {
	t := &timeline{servers: servers, runs: history, out: []TimelineEntry{}}
	t.elections()
	for _, s := range servers {
		for _, e := range s.Events {
			if e.Kind != events.Leader && e.Kind != events.NoLeader {
				t.add(s, e)
			}
		}
	}
	t.commands()
	slices.SortStableFunc(t.out, func(a, b TimelineEntry) int { return a.Time.Compare(b.Time) })
	for i := range t.out {
		e := &t.out[i]
		e.Text, e.Cause = eventtext.Named(e.Text, t.name), eventtext.Named(e.Cause, t.name)
	}
	return t.out
}

// add adds an event that is not about a leader. Several servers record the same change of the members.
func (t *timeline) add(s ServerRecord, e events.Event) {
	if e.Kind == eventkind.FollowerLost && t.stopped(e) {
		return
	}
	if e.Kind == events.Members {
		for i, o := range t.out {
			if o.Kind == string(e.Kind) && o.Text == e.Text && o.Time.Sub(e.Time).Abs() < electionTime {
				t.out[i].Servers = append(t.out[i].Servers, s.Name)
				return
			}
		}
	}
	t.out = append(t.out, TimelineEntry{Time: e.Time, Kind: string(e.Kind), Servers: []string{s.Name}, Text: e.Text, Cause: e.Cause,
		Millis: e.Millis, Count: e.Count, Bytes: e.Bytes, Code: e.Code})
}

// stopped reports whether the record of a lost follower says that it was stopped in order.
func (t *timeline) stopped(lost events.Event) bool {
	s := lists.First(t.servers, func(s ServerRecord) bool { return strconv.Itoa(s.ID) == lost.Code })
	before := func(e events.Event) bool {
		return e.Time.Before(lost.Time) && (e.Kind == events.Stop || e.Kind == events.Leader)
	}
	return lists.Last(s.Events, before).Kind == events.Stop
}

// leaderEvent is one server's event about a leader.
type leaderEvent struct {
	events.Event
	server int
	lost   events.Event // how this server had lost the former leader; zero if it did not serve before
	joined bool         // it has served in this epoch before
}

// elections groups the events about leaders: one entry for each leader, one for each server that follows it later, and
// one for each time without a leader that has not ended.
func (t *timeline) elections() {
	groups := map[int64][]leaderEvent{}
	var pending []leaderEvent
	for i, s := range t.servers {
		var lost *events.Event
		served := map[int64]bool{}
		for _, e := range s.Events {
			switch e.Kind {
			case events.NoLeader:
				lost = &e
			case events.Leader:
				l := leaderEvent{Event: e, server: i, joined: served[e.Epoch]}
				if lost != nil {
					l.lost = *lost
				}
				groups[e.Epoch] = append(groups[e.Epoch], l)
				lost, served[e.Epoch] = nil, true
			}
		}
		if lost != nil {
			pending = append(pending, leaderEvent{Event: *lost, server: i})
		}
	}
	for _, group := range groups {
		if t.elected(group) {
			t.election(group)
			continue
		}
		for _, e := range group {
			t.follower(e)
		}
	}
	t.without(pending)
}

// elected reports whether the events of one epoch show an election: the leader recorded it, or a server had another leader
// before. Otherwise the servers joined a leader without a record, such as Apache's during a migration.
func (t *timeline) elected(group []leaderEvent) bool {
	return slices.ContainsFunc(group, func(e leaderEvent) bool {
		return int(e.Leader) == t.servers[e.server].ID || e.Former != 0 && !e.joined
	})
}

// follower adds the entry for a server that follows a leader without an election.
func (t *timeline) follower(e leaderEvent) {
	leader := t.name(e.Leader)
	t.out = append(t.out, TimelineEntry{Time: e.Time, Kind: KindFollower, Servers: []string{t.servers[e.server].Name}, Leader: leader, Epoch: e.Epoch, Millis: e.Millis,
		Text: fmt.Sprintf("follows %s", leader), Cause: e.Cause})
}

// election adds the entries for the events of one epoch.
func (t *timeline) election(group []leaderEvent) {
	slices.SortStableFunc(group, func(a, b leaderEvent) int { return a.Time.Compare(b.Time) })
	first := group[0]
	for _, e := range group { // the leader knows best
		if int(e.Leader) == t.servers[e.server].ID {
			first = e
			break
		}
	}
	for i, e := range group { // status gets only the last event of each server, which may be its return to the same leader
		left := e.Time.Add(-time.Duration(e.Millis) * time.Millisecond)
		group[i].joined = e.joined || e.Former == e.Leader && left.Sub(first.Time) > 2*time.Second // clocks differ
	}
	out := TimelineEntry{Time: first.Time, Kind: KindElection, Leader: t.name(first.Leader), Epoch: first.Epoch, Millis: gap(first, group)}
	out.Text = fmt.Sprintf("%s leads, after %v without a leader", out.Leader, time.Duration(out.Millis)*time.Millisecond)
	var part []leaderEvent
	for _, e := range group {
		if e.joined || e.Former == 0 && first.Former != 0 || e.Time.Sub(first.Time) > electionTime {
			t.follower(e)
			continue
		}
		part = append(part, e)
		out.Servers = append(out.Servers, t.servers[e.server].Name)
	}
	out.FormerLeader, out.Cause = t.cause(first, part)
	t.out = append(t.out, out)
}

// gap returns how long there was no leader. A leader that has just started does not know that, but those that followed the
// former one do.
func gap(first leaderEvent, group []leaderEvent) int64 {
	out := first.Millis
	for _, e := range group {
		if first.Former == 0 && e.Former != 0 && !e.joined && (out == first.Millis || e.Millis < out) {
			out = e.Millis
		}
	}
	return out
}

// cause returns the leader before an election, and why it ceased to lead. Its own record explains that better than those
// of the others, which only see a connection that ended.
func (t *timeline) cause(first leaderEvent, group []leaderEvent) (former, cause string) {
	group = append([]leaderEvent{first}, group...)
	known := slices.IndexFunc(group, func(e leaderEvent) bool { return e.Former != 0 })
	if known < 0 {
		return "", "the servers " + first.Cause
	}
	e := group[known]
	former, cause = t.name(e.Former), e.Cause
	i := slices.IndexFunc(t.servers, func(s ServerRecord) bool { return int64(s.ID) == e.Former })
	if i < 0 || e.lost.Time.IsZero() {
		return former, cause
	}
	if own := t.end(t.servers[i], e.lost, first.Time); own != "" {
		cause = own
	}
	return former, cause + t.during(t.servers[i].Name, e.lost.Time)
}

// end returns why a leader ceased to lead when the others lost it, by its own record. next is when the next one led.
func (t *timeline) end(s ServerRecord, lost events.Event, next time.Time) string {
	own, stopped := s.since(lost), s.Name+", the leader, was stopped: "
	for i, e := range own {
		switch {
		case e.Kind == events.Stop && e.Time.Before(next.Add(electionTime)):
			return stopped + e.Cause
		case e.Kind == events.NoLeader && eventtext.ReasonOf(lost) == eventtext.LostContact: // it only noticed that they had left
			return ""
		case e.Kind == events.NoLeader && e.Epoch == lost.Epoch:
			stop := lists.First(own[i:], func(o events.Event) bool { return o.Kind == events.Stop && o.Time.Sub(e.Time) < stopTime })
			if stop.Kind == events.Stop && eventtext.ReasonOf(e) == eventtext.HandedOver { // a server that is stopped hands over first
				return stopped + stop.Cause
			}
			return fmt.Sprintf("%s stopped leading: %s", s.Name, e.Cause)
		case eventtext.ReasonOf(e) == eventtext.Crashed:
			return s.Name + ", the leader, was killed or crashed"
		case eventtext.ReasonOf(e) == eventtext.Rebooted:
			return "the host of " + s.Name + ", the leader, was restarted, or lost power"
		case e.Kind == events.Start, e.Kind == events.Stop, e.Epoch > lost.Epoch: // what follows has happened to a follower
			return ""
		}
	}
	return ""
}

// since returns what a leader recorded after it began to lead. If that event is not known, it returns what it recorded from
// the time on when the others lost it.
func (s ServerRecord) since(lost events.Event) []events.Event {
	for i, e := range s.Events {
		if e.Kind == events.Leader && e.Leader == int64(s.ID) && e.Epoch == lost.Epoch {
			return s.Events[i+1:]
		}
	}
	const tolerance = 2 * time.Second // its clock may differ, and the connections end before the process does
	from := 0
	for i, e := range s.Events {
		if e.Time.Before(lost.Time.Add(-tolerance)) || e.Kind == events.Start && e.Time.Before(lost.Time) {
			from = i + 1
		}
	}
	return s.Events[from:]
}

// during names the command that changed a server at a time.
func (t *timeline) during(server string, at time.Time) string {
	for _, b := range t.runs {
		if b.Host != server || b.Result != install.HistoryBegin || b.Time.After(at) {
			continue
		}
		end := slices.IndexFunc(t.runs, func(e install.HistoryEntry) bool {
			return e.Run == b.Run && e.Host == server && e.Result == install.HistoryEnd
		})
		if end >= 0 && t.runs[end].Time.After(at) {
			return fmt.Sprintf(" (during %q of %s@%s)", b.Command, b.User, b.From)
		}
	}
	return ""
}

// without adds an entry for each time without a leader after which the servers did not find one.
func (t *timeline) without(pending []leaderEvent) {
	// A server that stopped after it handed over did not learn that the other one led at once.
	pending = slices.DeleteFunc(pending, func(p leaderEvent) bool { return eventtext.ReasonOf(p.Event) == eventtext.HandedOver })
	slices.SortStableFunc(pending, func(a, b leaderEvent) int { return a.Time.Compare(b.Time) })
	for len(pending) > 0 {
		first := pending[0]
		e := TimelineEntry{Time: first.Time, Kind: string(events.NoLeader), FormerLeader: t.name(first.Former), Epoch: first.Epoch, Cause: first.Cause, Text: "lost the leader, " + t.name(first.Former)}
		rest := pending[:0:0]
		for _, p := range pending {
			if p.Epoch == first.Epoch && p.Time.Sub(first.Time) < electionTime {
				e.Servers = append(e.Servers, t.servers[p.server].Name)
				if int64(t.servers[p.server].ID) == p.Former { // it knows best
					e.Cause = "it stopped leading: " + p.Cause
				}
			} else {
				rest = append(rest, p)
			}
		}
		t.out, pending = append(t.out, e), rest
	}
}

// commands adds an entry for each run of a command that changed hosts.
func (t *timeline) commands() {
	at := map[string]int{}
	for _, e := range t.runs {
		i, ok := at[e.Run]
		if !ok {
			i = len(t.out)
			at[e.Run] = i
			t.out = append(t.out, TimelineEntry{Time: e.Time, Kind: KindCommand, User: e.User + "@" + e.From, Command: e.Command,
				Text: fmt.Sprintf("%s@%s ran %s", e.User, e.From, cmp.Or(e.Command, e.Change)), Result: e.Result})
		}
		o := &t.out[i]
		o.Servers = lists.Add(o.Servers, e.Host)
		if e.Time.Before(o.Time) {
			o.Time = e.Time
		}
		switch {
		case e.Error != "" && o.Cause == "":
			if o.Result, o.Cause = e.Result, ui.OneLine(e.Error); e.Result == install.HistoryEnd {
				o.Result = install.HistoryFailed
			}
		case e.Result == install.HistoryEnd && o.Cause == "":
			o.Result = install.HistoryDone
		}
	}
}

// name returns the name of the server with an id.
func (t *timeline) name(id int64) string {
	for _, s := range t.servers {
		if id != 0 && int64(s.ID) == id {
			return s.Name
		}
	}
	return "server " + strconv.FormatInt(id, 10)
}
