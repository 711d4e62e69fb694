package zab

import "slices"

// This file handles servers whose data directory is empty, and a server that ran standalone
// and is now in an ensemble.
//
// An empty server may be new, or it may have lost transactions that it acknowledged: it cannot
// know. So it has no vote until it has a leader's history ([Config.Rejoin]). There
// are exceptions. All of them need a vote from every voter:
//
//   - All voters are empty, and no observer has a history: the ensemble is new, and they
//     elect one of them.
//   - One server wrote the history alone ([Config.Alone]) and the others are empty:
//     no server can have more, so it leads them.
//   - The same, but that server runs Apache ZooKeeper, which needs votes to lead: the
//     empty servers vote for it, and for no other.
//
// An empty server announces itself with a vote for no server and zxid 0. A server
// that lost its vote in another way sends None as zxid, as observers do.

// emptyVote is the vote of an empty server that may not vote.
var emptyVote = Vote{Leader: None}

// isEmpty reports whether this server has no vote because it never had a history.
func (p *Peer) isEmpty() bool { return p.noVote && p.cfg.Empty && p.history.logged == 0 }

// voterHistory is what a voter reported of its history in an election.
type voterHistory uint8

const (
	hasHistory    voterHistory = iota
	hasNone                    // the server is empty
	hasSetItAside              // the operator set it aside; the server will copy a leader's
	wroteAlone                 // the server runs Apache ZooKeeper and never had a leader
)

// noteHistory records what a vote says about its sender's history. The vote of a new server
// that may vote names a server, with zxid 0: no server votes for one with less than it has
// itself. The epoch of such a vote may be that of a leader that was lost before it served.
func (e *election) noteHistory(in Packet) {
	switch {
	case in.Role == Leading && in.Vote == e.proposal && e.heard[in.From] == wroteAlone: // as we want it
	case in.Role != Looking:
		e.heard[in.From] = hasHistory
	case in.Vote.Zxid == 0:
		e.heard[in.From] = hasNone
	case in.Vote.Leader == None:
		e.heard[in.From] = hasSetItAside
	case in.Vote.Leader == in.From && in.Database == 0 && in.Vote.PeerEpoch == 0 && in.Vote.Zxid.Epoch() == 0: // leaders begin with epoch 1
		e.heard[in.From] = wroteAlone
	default:
		e.heard[in.From] = hasHistory
	}
}

// answerEmpty, on an empty server, answers each new vote of another server that is looking:
// that server may need an answer from every voter. Two servers with one id seem to change their vote
// with each packet, so the answers in a tick are limited.
func (p *Peer) answerEmpty(in Packet) {
	if p.isEmpty() && in.Role == Looking && p.lastVotes[in.From] != in.Vote && p.election.emptyAnswers < maxAnswers*len(p.voters()) {
		p.election.emptyAnswers++
		p.round = max(p.round, in.Vote.Round)
		p.election.proposal.Round = p.round
		p.notify(in.From, p.election.proposal)
	}
}

// noteObserver records whether an observer has a history. The number of the history shows
// that; observers that run Apache ZooKeeper have none, and their history stays unknown.
func (p *Peer) noteObserver(in Packet) {
	if p.election != nil && slices.Contains(p.members.Observers, in.From) {
		p.election.observers[in.From] = in.Database != 0
	}
}

// witnesses returns the observers that have the history of this ensemble.
func (p *Peer) witnesses() []Sid {
	var found []Sid
	if p.election != nil && p.isEmpty() {
		for _, sid := range p.members.Observers {
			if p.election.observers[sid] {
				found = append(found, sid)
			}
		}
	}
	return found
}

// foundingWait returns the ticks for which all voters must be empty before they found an
// ensemble. Observers that have not reported yet get more time.
func (p *Peer) foundingWait() int {
	if len(p.election.observers) < len(p.members.Observers) {
		return max(p.cfg.InitLimit, p.cfg.FinalizeWait)
	}
	return p.cfg.FinalizeWait
}

// tickFounding lets this server found a new ensemble when all voters have reported for a
// while that they are empty, and no observer has a history. If one voter wrote a history
// alone, this server votes for it instead.
func (p *Peer) tickFounding() {
	e := p.election
	if !p.isEmpty() || !p.cfg.MayFound {
		return
	}
	if p.witnessed && len(p.voters()) == 1 { // the ensemble exists, and no other voter could say so
		return
	}
	allEmpty := p.allVoters(func(sid Sid) bool { return sid == p.cfg.Self || e.heard[sid] == hasNone })
	alone := p.aloneWithHistory()
	if !allEmpty && alone == emptyVote || len(p.witnesses()) > 0 {
		if e.founding = 0; e.proposal.Leader != None { // another server has a history, too, or may have one
			p.startElection()
		}
		return
	}
	if e.founding++; e.founding <= p.foundingWait() {
		return
	}
	if !allEmpty {
		p.electAlone(alone)
		return
	}
	p.noVote = false
	p.startElection()
}

// aloneWithHistory returns the vote of a server that runs Apache ZooKeeper and wrote a
// history alone, if all other voters are empty or vote for it, and emptyVote otherwise. A
// server that votes for it has no more than it has.
func (p *Peer) aloneWithHistory() Vote {
	e := p.election
	if !p.isVoter() {
		return emptyVote
	}
	for sid, h := range e.heard {
		vote := p.lastVotes[sid]
		hasNoMore := func(o Sid) bool {
			v := p.lastVotes[o]
			v.Round = vote.Round
			return o == p.cfg.Self || e.heard[o] == hasNone || v == vote
		}
		if h == wroteAlone && p.allVoters(hasNoMore) {
			return vote
		}
	}
	return emptyVote
}

// electAlone votes for a server that wrote a history alone. This server follows it only
// after it reports that it leads.
func (p *Peer) electAlone(v Vote) {
	e := p.election
	if v.Round = p.round; e.proposal != v {
		e.pause, e.repeat = p.cfg.NotifyMin, p.cfg.NotifyMin
		p.propose(v)
	}
	for _, sid := range p.voters() {
		if sid == p.cfg.Self || p.lastVotes[sid] == v && e.cast[sid].role == Looking {
			e.cast[sid] = ballot{Vote: v}
		}
	}
}

// supporters returns a function that reports whether a server supports our proposal. A
// server does if it votes for it. After every voter was heard from, a server without a
// history may count as well.
func (p *Peer) supporters() func(Sid) bool {
	e := p.election
	agree := func(sid Sid) bool { return e.cast[sid].Vote == e.proposal }
	all := func(sid Sid) bool { return agree(sid) || p.countsWithoutHistory(e.heard[sid], sid) }
	if p.origin.Alone && p.allVoters(all) {
		return all
	}
	return agree
}

// countsWithoutHistory reports whether a server counts in quorums although it has no
// history, and so no vote. It does if the history so far was written without it: then
// nothing can depend on that server.
func (p *Peer) countsWithoutHistory(h voterHistory, sid Sid) bool {
	return (h == hasNone || h == hasSetItAside) && p.origin.Alone && sid != p.cfg.Self
}

// silent returns the voters that a new or growing ensemble still waits for.
func (p *Peer) silent() []Sid {
	e := p.election
	if e == nil || !p.origin.Alone && !(p.isEmpty() && p.cfg.MayFound) {
		return nil
	}
	var silent []Sid
	for _, sid := range p.voters() {
		if _, heard := e.heard[sid]; !heard && sid != p.cfg.Self {
			silent = append(silent, sid)
		}
	}
	return silent
}
