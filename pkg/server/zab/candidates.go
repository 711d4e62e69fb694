package zab

import "slices"

// Fast leader election picks the server with the best history, whether or not the others can reach it. With
// [Config.Heartbeat], only a server that can lead stands for election:
//
//   - Voters that do not serve send their vote in each heartbeat, with the servers that they refuse: those that they
//     do not hear, and for a while one whose quorum port they could not reach, or that they left for its silence.
//   - A voter backs no server that it refuses, whoever passes that vote on.
//   - A server withdraws while the voters that would back it are no quorum. It keeps its vote for itself, so it
//     still helps no server with less history to win.
//   - A server that has won and could not lead, for whatever reason, leaves the next elections to another one that stands.
//
// In a quorum whose servers all reach each other, the one with the best history stands. The best server that stands
// gets the votes of all that back it. These rules only begin or delay elections. Safety does not depend on them.

// Durations in heartbeats.
const (
	heardFor     = 3   // how long a notification shows that its sender is heard
	connectIn    = 5   // how long a voter tries to connect to a new leader, at first
	unreachedFor = 18  // how long it then refuses that server
	staysOutFor  = 15  // how long a winner that was not joined does not count on older servers, at first
	provenAfter  = 50  // how long a leader must serve until its end is no failure
	yieldsFor    = 100 // how long one that has failed gives way; several such servers must not take turns
)

// vainJoins is how often a voter joins a winner in vain until it refuses it.
const vainJoins = 3

// Standing is what a server says in its notifications about the election.
type Standing struct {
	Last    Zxid  // the end of its log
	Refuses []Sid // the voters that it does not back; it is among them if it has withdrawn, or follows another
}

// unreached is the record of a server that has won and was not reached.
type unreached struct {
	times int
	until int // it is not elected before then
	joins int // connections to it that ended before this server served
}

// failures records the elections that this server has won in vain since it last followed, or led for long.
type failures struct {
	weight       int // one for each that it gave up at once, as after a race, and two for the others
	since, until int // of the time in which it yields
}

// noteFailure is called at the end of a role.
func (p *Peer) noteFailure() {
	lead, f := p.leading, &p.live.failures
	switch {
	case p.place.Serving && (lead == nil || lead.ticks > p.heartbeats(provenAfter) || lead.handing != nil || p.left == MembersChanged):
		*f = failures{}
	case lead != nil && p.choosesCandidates():
		if f.weight++; lead.ticks > p.heartbeats(heardFor) {
			f.weight++
		}
		if f.weight >= 2 {
			f.since, f.until = p.ids.now, p.ids.now+p.heartbeats(yieldsFor)
		}
	}
}

// yields reports whether this server leaves the election to the others, because it has failed to lead. Its port may accept
// connections and pass no data, which no voter takes for a closed one. If no other server stands after a moment, it tries again.
func (p *Peer) yields() bool {
	f := p.live.failures
	other := func(sid Sid) bool { return sid != p.cfg.Self && p.tells(sid) && p.hears(sid) }
	if p.ids.now >= f.until || !p.hasQuorum(other) {
		return false
	}
	return p.ids.now-f.since <= p.heartbeats(heardFor) || slices.ContainsFunc(p.voters(), func(rival Sid) bool {
		return other(rival) && !p.refuses(rival, rival) && p.hasQuorum(func(sid Sid) bool { return other(sid) && !p.refuses(sid, rival) })
	})
}

// standing returns what this server says about the election; nil without heartbeats.
func (p *Peer) standing() *Standing {
	if p.cfg.Heartbeat == 0 {
		return nil
	}
	s := &Standing{Last: p.history.logged}
	for _, sid := range p.voters() {
		withdrawn := p.following != nil || p.election != nil && p.election.withdrawn
		unheard := !p.hears(sid) && !p.place.Serving && !p.justBegan()
		if sid == p.cfg.Self && withdrawn || sid != p.cfg.Self && (unheard || p.avoids(sid)) {
			s.Refuses = append(s.Refuses, sid)
		}
	}
	return s
}

// tells reports whether a server sends its Standing. Those of Apache ZooKeeper and of earlier releases do not.
func (p *Peer) tells(sid Sid) bool {
	c := p.live.others[sid]
	return c != nil && c.says != nil
}

// hears reports whether a server is heard on the election port. One that does not send its Standing may be silent for long.
func (p *Peer) hears(sid Sid) bool {
	c := p.live.others[sid]
	return c != nil && c.notified && (c.says == nil || p.ids.now-c.heardAt <= p.heartbeats(heardFor))
}

// avoids reports whether this server has lately left another one, or failed to connect to it.
func (p *Peer) avoids(sid Sid) bool {
	return max(p.live.avoidUntil[sid], p.live.unreached[sid].until) > p.ids.now && sid != p.cfg.Self
}

// staysOut reports whether this server has lately won and was not joined. It then counts only on voters that can say
// whether they reach it.
func (p *Peer) staysOut() bool { return p.live.unreached[p.cfg.Self].until > p.ids.now }

// justBegan reports whether the other voters may not have had the time to answer.
func (p *Peer) justBegan() bool { return p.ids.now-p.live.idleSince <= p.heartbeats(heardFor) }

// choosesCandidates reports whether the rules of this file apply. Nobody can stand in for a server that wrote the history alone.
func (p *Peer) choosesCandidates() bool {
	return p.cfg.Heartbeat > 0 && p.isVoter() && !p.noVote && !p.origin.Alone && !p.disk.stalled && p.ids.replacedBy == nil
}

// mayBack reports whether this server may vote for a server.
func (p *Peer) mayBack(sid Sid) bool {
	switch {
	case !p.choosesCandidates():
		return !p.avoids(sid)
	case sid == p.cfg.Self:
		return !p.election.withdrawn
	}
	return !p.avoids(sid) && p.hears(sid) && !p.refuses(sid, sid)
}

// refuses reports whether a voter has lately said that it does not back a server.
func (p *Peer) refuses(voter, sid Sid) bool {
	return p.tells(voter) && p.hears(voter) && slices.Contains(p.live.others[voter].says.Standing.Refuses, sid)
}

// wouldBack reports whether a voter would vote for this server if no better one stands.
func (p *Peer) wouldBack(voter Sid) bool {
	c := p.live.others[voter]
	switch {
	case voter == p.cfg.Self:
		return true
	case !p.hears(voter):
		return p.justBegan()
	case c.says == nil:
		return !p.staysOut()
	}
	ahead := c.says.Epoch > p.epochs.Current || c.says.Epoch == p.epochs.Current && c.says.Standing.Last > p.history.logged
	return !c.says.NoVote && !p.refuses(voter, p.cfg.Self) && !ahead && (!c.bound || p.justBegan())
}

// prefers reports whether this server gives up its vote for another one.
func (p *Peer) prefers(v, own Vote) bool {
	if own.Leader == p.cfg.Self && p.election.withdrawn {
		own.Leader = -1 // loses against every server with the same history
	}
	return p.mayBack(v.Leader) && p.beats(v, own)
}

// withdraws reports whether this server must not stand now.
func (p *Peer) withdraws() bool {
	return p.choosesCandidates() && (!p.hasQuorum(p.wouldBack) || p.yields())
}

// reviewCandidacy withdraws this server from the election, or lets it stand again.
func (p *Peer) reviewCandidacy() {
	e := p.election
	withdrawn := p.withdraws()
	if withdrawn == e.withdrawn {
		return
	}
	e.withdrawn = withdrawn
	switch {
	case !withdrawn && p.beats(e.initial, e.proposal):
		p.propose(e.initial)
		p.countVotes()
	case !withdrawn:
		p.announce()
	}
}

// reviewVote takes back a vote that cannot win, which needs a new round, and takes up one that was refused earlier.
func (p *Peer) reviewVote() {
	e := p.election
	if leader := e.proposal.Leader; leader != None && leader != p.cfg.Self && !p.mayBack(leader) {
		p.round++
		clear(e.cast)
		p.propose(e.initial)
		p.countVotes()
		return
	}
	for _, sid := range p.voters() {
		if b, ok := e.cast[sid]; ok && e == p.election && b.role == Looking && p.prefers(b.Vote, e.proposal) {
			p.propose(b.Vote)
			p.countVotes()
		}
	}
}

// tickCandidates applies the rules of this file while this server does not serve.
func (p *Peer) tickCandidates() {
	if e := p.election; e != nil {
		if p.reviewCandidacy(); e == p.election && p.choosesCandidates() {
			p.reviewVote()
		}
	}
	if p.ids.now%p.cfg.Heartbeat != 0 || !p.choosesCandidates() {
		return
	}
	for _, sid := range p.voters() {
		if p.tells(sid) {
			p.notify(sid, p.currentVote())
		}
	}
}

// hidesFrom reports whether a server must not get a vote. It would elect this one, since it does not know of withdrawals.
func (p *Peer) hidesFrom(sid Sid, v Vote) bool {
	return p.staysOut() && p.election != nil && p.election.withdrawn && v.Leader == p.cfg.Self && !p.tells(sid)
}

// hasWon reports whether a notification says that the server which we back has its quorum. We may not hear the other
// voters of it.
func (p *Peer) hasWon(in Packet) bool {
	return p.choosesCandidates() && p.tells(in.From) && in.Role == Leading && in.Vote.Leader == in.From && in.Vote == p.election.proposal
}

// hasGivenUp reports whether a notification says that the server which we are joining will not lead. The end of its link
// may never arrive. After LEADERINFO, the sender's epoch shows that the notification is not an earlier one.
func (p *Peer) hasGivenUp(in Packet) bool {
	switch f := p.following; {
	case !p.joins() || f.leader != in.From || !p.tells(in.From):
		return false
	case f.stage <= registering:
		return p.refuses(in.From, in.From)
	}
	return in.Role != Leading && in.Sender.Epoch >= p.epochs.Accepted
}

// connects reports whether this is a learner whose leader has not accepted a connection yet.
func (p *Peer) connects() bool {
	f := p.following
	return f != nil && f.stage == dialing && !f.connected
}

// connectsTooLate reports whether a new leader has not accepted a connection in time. The limit doubles for slow networks.
func (p *Peer) connectsTooLate() bool {
	f := p.following
	return p.connects() && !f.latecomer && f.silent > p.heartbeats(connectIn)<<min(p.live.unreached[f.leader].times, 8)
}

// leaveUnreached gives up on a leader whose quorum port cannot be reached.
func (p *Peer) leaveUnreached() {
	p.shun(p.following.leader)
	p.lookBecause("cannot connect to server %d, which was elected", p.following.leader)
}

// Unreached reports that a voter does not accept a connection to its quorum port. Calling it is optional. If the
// driver tries all ports when an election begins, several such voters do not cost an election each. It returns whether
// the voter is heard and so is passed over.
func (p *Peer) Unreached(sid Sid) bool {
	if !p.tells(sid) || !p.hears(sid) || p.place.Serving {
		return false
	}
	u := p.live.unreached[sid]
	u.until = max(u.until, p.ids.now+p.heartbeats(unreachedFor))
	p.live.unreached[sid] = u
	return true
}

// Reached reports that a voter accepts connections to its quorum port again, so that it is no longer passed over.
// The network is then not slow either, so a winner whose port is still closed gets no more time than at first.
func (p *Peer) Reached(sid Sid) {
	for other, u := range p.live.unreached {
		if other != sid && other != p.cfg.Self {
			u.times = 0
			p.live.unreached[other] = u
		}
	}
	if u, ok := p.live.unreached[sid]; ok && u.joins < vainJoins && sid != p.cfg.Self {
		u.until = 0
		p.live.unreached[sid] = u
	}
}

// noteUnreached is called at the end of a role, and records a leader that was not reached. That may be this server.
func (p *Peer) noteUnreached() {
	f, lead, u := p.following, p.leading, p.live.unreached[p.place.Leader]
	switch {
	case !p.choosesCandidates():
		return
	case p.connects() && f.silent > p.heartbeats(heardFor):
		if u.until = p.ids.now + p.heartbeats(unreachedFor); !f.latecomer { // others may not have given up yet
			p.live.avoidUntil[f.leader] = p.ids.now + p.heartbeats(connectIn)
		}
	case f != nil && !p.connects() && p.tells(f.leader) && p.live.others[f.leader].leadsUntil <= p.ids.now:
		return // it has not led: we had heard votes for it that it had not
	case f != nil && !p.connects() && !p.place.Serving: // the winner may not hear enough voters to yield
		if u.joins++; u.joins >= vainJoins && !f.latecomer {
			u.until = p.ids.now + p.heartbeats(unreachedFor)<<min(u.joins-vainJoins, 2)
		}
		p.live.unreached[f.leader] = u
		return
	case lead != nil && lead.stage == proposing && lead.ticks > p.heartbeats(heardFor):
		u.until = p.ids.now + min(p.heartbeats(staysOutFor)<<min(u.times, 8), p.cfg.InitLimit)
	default:
		return
	}
	if f == nil || !f.latecomer {
		u.times++
	}
	p.live.unreached[p.place.Leader] = u
}
