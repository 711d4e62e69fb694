package quorum

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// reportConditions reports what keeps this server, or another one, out of the ensemble. It
// waits for SearchWait, since a server that has just begun to look for a leader may still
// find one.
func (p *Peer) reportConditions(now time.Time) {
	if p.cfg.Conditions == nil {
		return
	}
	p.reportLiveness()
	p.reportClosedPorts()
	since := p.counts.idleSince
	patient := !since.IsZero() && now.Sub(since) >= p.cfg.SearchWait
	s := p.Status()
	if noticeFor := p.cfg.NoticeFor; noticeFor != nil && len(s.Foreign) > 0 { // given-up servers get a notice, and other advice
		s.Foreign = maps.Clone(s.Foreign)
		maps.DeleteFunc(s.Foreign, func(sid zab.Sid, history uint64) bool { return noticeFor(sid, history) != nil })
	}
	patient = patient || s.ReplacedBy != nil // that is final
	for code, find := range map[condition.Code]func(zab.Status) (text, do string){
		condition.KeptOut: keptOut, condition.WaitsForVoters: waitsForVoters, condition.ForeignServer: foreignServer,
		condition.DuplicateServer: duplicateServer,
	} {
		if text, do := find(s.Status); text != "" && (patient || s.Serving || code == condition.DuplicateServer) {
			p.cfg.Conditions.SetCaused(code, causeOf(code, s.Status), text, do)
		} else if text == "" {
			p.cfg.Conditions.Clear(code)
		}
	}
}

// causeOf returns the cause of a condition that is set.
func causeOf(code condition.Code, s zab.Status) condition.Cause {
	switch {
	case code != condition.KeptOut || s.ReplacedBy == nil:
		return ""
	case isOlderCopy(s):
		return condition.OlderCopy
	}
	return condition.SameID
}

// isOlderCopy reports whether a replaced server has data, and the address of the one that has replaced it.
func isOlderCopy(s zab.Status) bool { return !s.NoVote && s.ReplacedBy.Address == s.Address }

// chooseHistory is the advice for an operator if there are two histories.
const chooseHistory = "on the server whose data may be replaced: zkctl server rejoin; to keep the data of this one instead: zkctl server force-new-ensemble --help"

// keptOut describes a server that finds a leader but must not follow it. A server that synchronizes with the leader
// takes part: it already has the leader's new epoch, and the vote still has the former one.
func keptOut(s zab.Status) (text, do string) {
	switch {
	case s.Serving:
		return "", ""
	case s.ReplacedBy != nil:
		return replaced(s)
	case len(s.Foreign) > 0:
		return fmt.Sprintf("this server has the history of another ensemble than %s (history %x, not %s), and takes no part",
			servers(slices.Sorted(maps.Keys(s.Foreign))), s.Origin.Database, databases(s.Foreign)), chooseHistory
	case s.Role == zab.Following && s.Phase != zab.Synchronization && s.Vote.PeerEpoch < s.Epochs.Current && !s.NoVote:
		return fmt.Sprintf("the history of this server is of epoch %d, later than epoch %d of server %d, which leads: they belong to different ensembles, and this server takes no part",
			s.Epochs.Current, s.Vote.PeerEpoch, s.Vote.Leader), chooseHistory
	}
	return "", ""
}

// foreignServer describes a server that is kept out, from the view of a serving one.
func foreignServer(s zab.Status) (text, do string) {
	if !s.Serving || len(s.Foreign) == 0 {
		return "", ""
	}
	return fmt.Sprintf("%s has the history of another ensemble (history %s, not %x) and is kept out",
		servers(slices.Sorted(maps.Keys(s.Foreign))), databases(s.Foreign), s.Origin.Database), chooseHistory
}

// replaced describes a server whose id belongs to another one.
func replaced(s zab.Status) (text, do string) {
	other := "another server"
	a := s.ReplacedBy.Address
	if isDialable(a) {
		other = "the server at " + a
	}
	switch {
	case isOlderCopy(s):
		return fmt.Sprintf("a newer data directory has had the id of this server, also with the address %s: this one is an older copy, or was replaced, so it takes no part", a),
			condition.StopDuplicate + " if another machine runs with its id; otherwise stop it, run zkctl server rejoin, and start it"
	case s.NoVote:
		return fmt.Sprintf("this server has no data, and %s was already running with its id, so this one takes no part", other),
			condition.StopDuplicate + ", or correct its myid; to make it the member instead, stop the other one for good and restart this one"
	}
	return fmt.Sprintf("the id of this server now belongs to %s: this one was replaced, or its data directory is a copy, so it takes no part", other),
		condition.StopDuplicate + "; to make it the member instead, stop the other one for good, then run here: zkctl server rejoin"
}

// duplicateServer describes the servers that are refused because others have their ids.
func duplicateServer(s zab.Status) (text, do string) {
	if len(s.Duplicates) == 0 || s.ReplacedBy != nil {
		return "", ""
	}
	var all []string
	for _, d := range s.Duplicates {
		text := fmt.Sprintf("a replaced or copied server with the id %d runs at %s and is kept out", d.Sid, whereIs(d))
		if isDialable(d.Holder) {
			text += fmt.Sprintf(" (the member is at %s)", d.Holder)
		}
		all = append(all, text)
	}
	return strings.Join(all, "; "), "stop that server and keep it from starting at boot; to make it the member instead, stop the present one for good, then run on its host: zkctl server rejoin"
}

// whereIs returns the address of a refused server. The one in its own member list says nothing if it
// is a wildcard, or was copied with the data directory.
func whereIs(d zab.Duplicate) string {
	if d.Source != "" && (d.Address == d.Holder || !isDialable(d.Address)) {
		return d.Source
	}
	return d.Address
}

// isDialable reports whether the addresses of a server, as zab has them, are more than wildcards.
func isDialable(addresses string) bool {
	return len(usableAddresses(strings.Split(addresses, "|"))) > 0
}

// waitsForVoters describes a server that may not vote, or not yet.
func waitsForVoters(s zab.Status) (text, do string) {
	const bring = "start the servers that are down; zkctl status shows them"
	switch {
	case s.Serving, s.ReplacedBy != nil:
	case len(s.Witnesses) > 0:
		return fmt.Sprintf("this server has no data, but the data of the ensemble are still on %s, which cannot vote", observers(s.Witnesses)),
			"stop both servers, replace version-2 in dataDir and dataLogDir with that of the observer, and start them; for a new ensemble without these data, create the file initialize in dataDir of most voters and restart them"
	case s.Origin.Alone && len(s.Silent) > 0:
		return fmt.Sprintf("this server has served alone so far; it leads the new ones when all can be reached, and waits for %s", servers(s.Silent)), bring
	case s.NoVote && len(s.Silent) > 0:
		return fmt.Sprintf("this server has no data and no vote; it copies the data from a leader, or founds a new ensemble when all servers are empty, and waits for %s", servers(s.Silent)),
			bring + "; for a new ensemble without them, make the file initialize in dataDir of most servers and restart these"
	case s.NoVote:
		return "this server has no vote until it has copied the data from a leader that the others elect",
			bring + "; if no server has data, mount the disks or restore a backup, see docs/disasters.md"
	}
	return "", ""
}

func servers(sids []zab.Sid) string   { return list("server", sids) }
func observers(sids []zab.Sid) string { return list("observer", sids) }

func list(kind string, sids []zab.Sid) string {
	var names []string
	for _, sid := range sids {
		names = append(names, fmt.Sprint(int64(sid)))
	}
	if len(names) == 1 {
		return kind + " " + names[0]
	}
	return kind + "s " + strings.Join(names, ", ")
}

func databases(of map[zab.Sid]uint64) string {
	var numbers []string
	for _, number := range slices.Compact(slices.Sorted(maps.Values(of))) {
		numbers = append(numbers, fmt.Sprintf("%x", number))
	}
	return strings.Join(numbers, ", ")
}
