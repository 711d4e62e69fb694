package zab

import "slices"

// With [Config.Heartbeat], servers leave a silent leader long before SyncLimit, but only together.
//
// The leader sends a PING in each heartbeat. A follower suspects it when nothing has arrived for a
// while, or when the leader keeps saying that it does not hear this follower. It says so to the other
// voters, and goes on following until a quorum says the same. So one bad link causes no election.
// A link that loses many packets counts as silent, because TCP stalls on it for seconds, but not for all followers at once.
//
// These rules, and those of stall.go, only begin or delay elections. Safety does not depend on them.

// Durations in heartbeats.
const (
	suspectAfter  = 4  // the least silence that makes a follower suspect its leader
	complainAfter = 3  // the silence of which a leader tells a follower, and for how long it must do so
	reportLasts   = 2  // how long a report of either counts
	meetWithin    = 8  // how long an elected leader waits for its followers to connect; they wait three times as long
	avoidFor      = 10 // how long an election ignores a leader that was left
	lapseAfter    = 9  // the silence that counts against a link
	lossLasts     = 15 // how long a report of lost packets counts; the next one may be late
	resignAfter   = 14 // the time without answers of a quorum that makes a leader step down
)

// Health is what a server says in its [Identity] about its contact to the others.
type Health uint8

// The flags of Health.
const (
	// Heartbeats means that the sender has a [Config.Heartbeat].
	Heartbeats Health = 1 << iota
	// Suspects means that a follower has lost contact to its leader, or a leader to the receiver.
	Suspects
	// losesPackets means that many packets from a leader to the receiver are lost.
	losesPackets
	// chosen means that an operator has chosen the successor that a HandOver names.
	chosen
	// holdsClients means that a learner would lose its clients by a snapshot.
	holdsClients
	// Answers means that the sender's driver tells who it is when it is asked at its address, see [Packet.Elsewhere].
	Answers
)

// liveness is what a peer knows about its contact to the others. Times are values of incarnations.now.
type liveness struct {
	others         map[Sid]*contact
	caution        int // ticks that false alarms add to suspectAfter
	silence        int // see Liveness
	bearsLossUntil int // until then, lost packets are no reason to leave another leader: all links may lose them
	misses         int // elections since this server last served whose winner did not meet its followers

	// See candidates.go. The maps are reset when this server serves.
	avoidUntil map[Sid]int // until then, a server is neither elected nor joined
	unreached  map[Sid]unreached
	idleSince  int // when this server ceased to serve

	failures failures
}

// contact is the state of another server's process.
type contact struct {
	leadsUntil   int // until when its last notification as a leader counts
	run          uint64
	beats        bool
	suspectUntil int    // until then, it counts as having lost contact with our leader
	lossyUntil   int    // until then, our link with it counts as losing packets
	stuckUntil   int    // until then, it counts as delivering nothing
	leavingUntil int    // until then, it counts as a follower of our leader that wants to leave
	lapses       [2]int // when it fell silent the last two times, the older one first; 0 is never

	notified bool      // it was heard on the election port
	heardAt  int       // the last time
	says     *Identity // then; nil without a Standing
	bound    bool      // it had a leader, other than this server in its current round
}

// suspicion is a follower's state.
type suspicion struct {
	roundTrip int // the shortest one to the leader, in ticks, plus 1; 0 if unknown
	unheard   int // ticks for which the leader has complained
	suspected int // ticks for which the leader was suspected
}

// Liveness describes a peer's disk and links. Durations are in ticks.
type Liveness struct {
	Fast     bool  // the leader and a quorum use heartbeats
	Stalled  bool  // the disk hangs, so this server leaves the work to the others
	DiskSlow bool  // the disk hangs, whether or not the others can do without it
	Silence  int   // for how long the last leader was silent before this server left it for that
	Unsteady []Sid // servers that have repeatedly fallen silent without a restart, or whose link loses packets
}

// Liveness returns the current state.
func (p *Peer) Liveness() Liveness {
	l := Liveness{Fast: p.beating(p.place.Leader) && p.hasQuorum(p.beating), Stalled: p.disk.stalled, DiskSlow: p.diskSlow(), Silence: p.live.silence}
	for sid, c := range p.live.others {
		if p.lossy(sid) || c.lapses[0] > 0 && p.ids.now-c.lapses[0] < 12*p.cfg.SyncLimit {
			l.Unsteady = append(l.Unsteady, sid)
		}
	}
	slices.Sort(l.Unsteady)
	return l
}

// RoundTrip reports after how many ticks the leader has answered. A distant one is suspected later.
func (p *Peer) RoundTrip(ticks int) {
	if f := p.following; f != nil && (f.roundTrip == 0 || ticks < f.roundTrip) {
		f.roundTrip = ticks + 1
	}
}

// Lossy reports that the link to a server loses many packets. The caller repeats it while that lasts.
func (p *Peer) Lossy(sid Sid) {
	if c := p.live.others[sid]; c != nil {
		c.lossyUntil = p.ids.now + p.heartbeats(lossLasts)
	}
}

// Stuck reports that the host of a learner does not acknowledge what we send, although the kernel has sent it again several
// times. The caller repeats it while that lasts.
func (p *Peer) Stuck(sid Sid) {
	if c := p.live.others[sid]; c != nil {
		c.stuckUntil = p.ids.now + p.heartbeats(reportLasts)
	}
}

func (p *Peer) lossy(sid Sid) bool {
	c := p.live.others[sid]
	return c != nil && c.lossyUntil > p.ids.now
}

func (p *Peer) heartbeats(n int) int { return n * p.cfg.Heartbeat }

// beating reports whether both this server and the given one use heartbeats.
func (p *Peer) beating(sid Sid) bool {
	c := p.live.others[sid]
	return p.cfg.Heartbeat > 0 && (sid == p.cfg.Self || c != nil && c.beats)
}

func (p *Peer) health() (h Health) {
	if p.cfg.Heartbeat > 0 {
		h = Heartbeats
	}
	if p.cfg.Answers {
		h |= Answers
	}
	return h
}

// noteHealth records what a packet says about its sender.
func (p *Peer) noteHealth(in Packet) {
	if p.cfg.Heartbeat == 0 || !p.votes(in.From) && !p.members.IsObserver(in.From) {
		return
	}
	c := p.live.others[in.From]
	if c == nil || c.run != in.Sender.run() {
		c = &contact{run: in.Sender.run(), beats: in.Sender != nil && in.Sender.Health&Heartbeats != 0}
		p.live.others[in.From] = c
		delete(p.live.unreached, in.From)
	}
	if in.Kind == Notification {
		if c.notified, c.heardAt = true, p.ids.now; c.beats && in.Sender.Standing != nil {
			c.says, c.bound = in.Sender, in.Role != Looking && (in.Vote.Leader != p.cfg.Self || in.Vote.Round != p.round)
		}
		if in.Role == Leading {
			c.leadsUntil = p.ids.now + p.heartbeats(heardFor)
		}
	}
	if in.Kind == Notification && c.beats && !in.Sender.NoVote && !p.differs(in.Database) {
		p.noteSuspicion(c, in)
	}
}

// noteSuspicion records whether the sender of a notification has lost its leader, which may be an earlier or later one than ours.
func (p *Peer) noteSuspicion(c *contact, in Packet) {
	switch f, suspects := p.following, in.Sender.Health&Suspects != 0; {
	case f != nil && in.From == f.leader && in.Sender.Health&losesPackets != 0:
		p.Lossy(f.leader)
	case f != nil && (in.Role == Looking && in.From != f.leader || suspects && (in.Role == Following || in.Vote.Leader == f.leader)):
		if c.suspectUntil = p.ids.now + p.heartbeats(reportLasts); in.Role == Following && in.Vote.Leader == f.leader {
			c.leavingUntil = c.suspectUntil
		}
	case p.election != nil && suspects && !p.disk.stalled: // we have no leader either
		p.answer(in.From, p.election.proposal)
	}
}

func (p *Peer) suspects(sid Sid) bool {
	c := p.live.others[sid]
	return c != nil && c.suspectUntil > p.ids.now
}

func (p *Peer) sendHealth(to Sid, h Health) {
	out := p.notification(p.vote)
	out.Sender.Health |= h
	p.send(to, out)
}

func (p *Peer) noteLapse(sid Sid) {
	c := p.live.others[sid]
	c.lapses = [2]int{c.lapses[1], p.ids.now}
}

// watchesLeader reports whether silence on the link counts against the leader. While a voter joins, the link may be silent
// for long. It then counts only if the leader is silent on the election port too, does not accept the connection, or is
// suspected by another of its followers.
func (p *Peer) watchesLeader() bool {
	f := p.following
	if !p.joins() {
		return p.beating(f.leader)
	}
	leaves := func(sid Sid) bool { return p.tells(sid) && p.live.others[sid].leavingUntil > p.ids.now }
	return p.choosesCandidates() && p.tells(f.leader) && (!p.hears(f.leader) || p.connects() && f.latecomer || slices.ContainsFunc(p.voters(), leaves))
}

// tickSuspicion leaves a leader that a quorum suspects.
func (p *Peer) tickSuspicion() {
	f := p.following
	if !p.watchesLeader() {
		return
	}
	if f.unheard++; !p.suspects(f.leader) {
		f.unheard = 0
	}
	agrees := func(sid Sid) bool { return sid != f.leader && p.suspects(sid) }
	silence, limit := f.silent, p.heartbeats(suspectAfter)+4*f.roundTrip
	if f.unheard > p.heartbeats(complainAfter) {
		silence = max(silence, f.unheard+p.heartbeats(complainAfter))
	}
	heard := silence <= limit || f.suspected == 0 && silence <= limit+p.live.caution && !slices.ContainsFunc(p.voters(), agrees)
	if heard && (!p.lossy(f.leader) || p.live.bearsLossUntil > p.ids.now) {
		p.trustLeader()
		return
	}
	if p.hasQuorum(func(sid Sid) bool { return sid == p.cfg.Self || agrees(sid) }) {
		p.leaveSilent(silence)
		return
	}
	if f.suspected++; (f.suspected-1)%p.cfg.Heartbeat == 0 && !p.isObserver() {
		for _, sid := range slices.Concat(p.voters(), p.members.Observers) {
			if sid != p.cfg.Self && sid != f.leader {
				p.sendHealth(sid, Suspects)
			}
		}
	}
}

// trustLeader makes this server more cautious after a false alarm, and slowly less so without one.
func (p *Peer) trustLeader() {
	switch f := p.following; {
	case f.suspected > 0:
		f.suspected, p.live.caution = 0, min(2*p.live.caution+p.heartbeats(2), p.cfg.SyncLimit)
	case p.live.caution > 0 && p.ids.now%p.heartbeats(5) == 0:
		p.live.caution--
	}
}

// leaveSilent begins an election without the leader. That may still answer votes, and would win with its longer log.
func (p *Peer) leaveSilent(silence int) {
	leader := p.following.leader
	for _, sid := range p.members.Observers { // they get no votes
		if sid != p.cfg.Self && !p.isObserver() {
			p.sendHealth(sid, Suspects)
		}
	}
	p.noteLapse(leader)
	p.lostLeader = leader
	why := "a quorum lost contact with the leader, server %d"
	if p.lossy(leader) {
		why, p.live.bearsLossUntil = why+", whose link loses packets", p.ids.now+60*p.cfg.SyncLimit
		p.noteLapse(leader) // two of them name the link
	}
	p.live.avoidUntil[leader] = p.ids.now + p.heartbeats(avoidFor)
	p.lookBecause(why, leader)
	p.live.silence = silence
}

// ignores reports whether the election takes no notice of a notification.
func (p *Peer) ignores(in Packet) bool {
	return p.election != nil && (p.disk.stalled || in.Role != Looking && p.live.avoidUntil[in.Vote.Leader] > p.ids.now)
}

// tickHeartbeat sends a leader's additional PINGs and its complaints. It steps down if a quorum may have another leader by now.
func (p *Peer) tickHeartbeat() {
	lead := p.leading
	beats := lead.ticks%p.cfg.Heartbeat == 0
	if beats && p.lacksQuorum() {
		if lead.stage != established {
			p.live.misses++
		}
		p.lookBecause("no quorum: the followers do not answer")
		return
	}
	if lead.stage != established {
		return
	}
	for _, l := range lead.learners {
		if !p.beating(l.sid) {
			continue
		}
		if l.silent == p.heartbeats(lapseAfter) {
			p.noteLapse(l.sid)
		}
		if beats && l.stage == served && lead.ticks%(p.cfg.TickTime/2) != 0 {
			p.ping(l)
		}
		if beats && l.stage == served && (l.silent >= p.heartbeats(complainAfter) || lead.lacking > 0) {
			p.sendHealth(l.sid, Suspects)
		}
		if beats && l.stage == served && p.lossy(l.sid) {
			p.sendHealth(l.sid, losesPackets)
		}
	}
}

// lacksQuorum counts a heartbeat, and reports whether no quorum has answered this leader for so long that an election
// may find one. Meanwhile it complains to the followers that it still has, so that they can leave with the others.
func (p *Peer) lacksQuorum() bool {
	lead := p.leading
	answers := func(l *learner) bool {
		joins := l.stage > informed && l.stage < served && (p.hears(l.sid) || l.sender != nil && l.sender.NoVote) // it may be writing a snapshot
		return lead.helps(l) && (!p.beating(l.sid) || joins && p.live.others[l.sid].stuckUntil <= p.ids.now || l.silent < p.heartbeats(complainAfter))
	}
	if lead.lacking++; lead.stage == proposing || p.hasLearnerQuorum(answers) {
		lead.lacking = 0
	}
	return lead.lacking > (resignAfter-complainAfter)<<min(p.live.misses, 8)
}

// meetsTooLate reports whether an election must be repeated, because its winner or its voters have failed
// or follow another leader. The limit doubles each time, for slow networks and logins.
func (p *Peer) meetsTooLate() bool {
	limit := p.heartbeats(meetWithin) << min(p.live.misses, 8)
	if lead := p.leading; lead != nil {
		return lead.stage == proposing && lead.ticks > limit && p.allVoters(func(sid Sid) bool { return !lead.electors[sid] || p.beating(sid) })
	}
	f := p.following
	return f != nil && f.stage <= registering && f.silent > 3*limit && p.beating(f.leader)
}

// tickLiveness applies the rules of this file, of stall.go and of candidates.go.
func (p *Peer) tickLiveness() {
	if p.cfg.Heartbeat == 0 {
		return
	}
	if p.place.Serving {
		p.live.misses, p.disk.retreats = 0, 0
		clear(p.live.avoidUntil)
		clear(p.live.unreached)
	} else {
		p.tickCandidates()
	}
	switch p.tickDisk(); {
	case p.connectsTooLate():
		p.leaveUnreached()
	case p.meetsTooLate():
		p.live.misses++
		p.lookBecause("the elected leader, server %d, did not meet a quorum", p.place.Leader)
	case p.following != nil:
		p.tickSuspicion()
	case p.leading != nil:
		p.tickHeartbeat()
	}
}

// idleLiveness is the part of [Peer.Idle] for these rules. It is short, so that a pause of this process
// is not taken for the silence of others.
func (p *Peer) idleLiveness() int {
	switch f := p.following; {
	case p.cfg.Heartbeat == 0:
		return p.cfg.InitLimit + p.cfg.SyncLimit
	case p.disk.waited > p.cfg.Heartbeat || !p.place.Serving:
		return 0
	case f == nil:
		return p.cfg.Heartbeat - 1 - p.leading.ticks%p.cfg.Heartbeat
	case p.beating(f.leader) && (f.silent > p.heartbeats(2) || p.suspects(f.leader) || p.lossy(f.leader)):
		return 0
	}
	return p.heartbeats(2) - 1
}
