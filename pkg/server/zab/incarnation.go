package zab

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// This file keeps out a second server with the id of a member: one that was replaced, or a copy
// of a data directory. admission.go has the part of the leader.
//
// A leader grants a server a number when it first joins after a start. The server stores the
// number, and only then shows it. All servers store the highest number that they have seen for
// each id (the [Roster]), and pass it on with their votes. A server with a lower number is
// retired: nobody counts it, and it takes no part once it knows. So a copy of a data directory
// is retired as soon as the original has restarted.
//
// Until then both have the same number, and only [Config.Run] differs. The process that has a
// link to the leader keeps it. It also gets a new number at once, which retires the other one. If
// the original is down, only the driver can tell that the copy is [Packet.Elsewhere].
//
// A directory with a history but without a number is from an earlier release, or has lost the
// file. It is judged by its currentEpoch, since the holder of a number has taken over the history
// of the leader that granted it. Servers of Apache ZooKeeper and of earlier releases send no
// [Identity], and are judged by the epoch in their packets.

// incarnations is what a peer knows about the holders of ids.
type incarnations struct {
	roster  Roster      // as written, or as the driver was last asked to write it
	version int64       // counts the changes of what this server tells others
	own     Incarnation // our entry of the roster, as far as it is on disk
	ownAt   uint64      // mark of the disk work that stores a newer one; 0 if there is none

	replacedBy *Incarnation           // not nil if this server is retired
	voters     map[Sid]*Identity      // the senders of the votes in the current election
	strangers  map[process]*sightings // processes that were refused lately
	listed     map[Sid]int            // when a process was last heard that has the address in our list
	shunned    map[process]int        // until when a process is refused, see shun
	now        int                    // ticks since the start
}

// process is a running server. Run is 0 if it sends no Identity.
type process struct {
	sid Sid
	run uint64
}

// sightings records when a process was refused.
type sightings struct {
	Duplicate
	first, last int // see incarnations.now
	certain     bool
	answers     int // how many of its votes were answered in the last tick in which it was seen
}

// maxAnswers limits the answers to a refused process in one tick. It replies to each vote of a server
// that is no voter in its list, so the two would never stop.
const maxAnswers = 16

// maxStrangers limits the number of refused processes that a peer remembers.
const maxStrangers = 64

// A Duplicate is a server that is refused because another one has its id.
type Duplicate struct {
	Sid     Sid
	Address string // its quorum address in its own member list; "" if it does not tell
	Source  string // see [Packet.Source]
	Holder  string // the quorum address of the server that has the id; "" if it is not known
}

func (s *Identity) run() uint64 {
	if s == nil {
		return 0
	}
	return s.Run
}

// loadRoster starts with the roster on the disk, unless that belongs to a former history of the
// data directory.
func (p *Peer) loadRoster() {
	r, database := p.cfg.Roster, wireDatabase(p.origin.Database)
	p.ids = incarnations{roster: r, voters: map[Sid]*Identity{}, strangers: map[process]*sightings{}, listed: map[Sid]int{}, shunned: map[process]int{}}
	foreign := r.Database != 0 && database != 0 && r.Database != database
	switch {
	case p.cfg.Run == 0:
	case len(r.Servers) == 0:
		p.ids.roster.Database = database
	case p.cfg.Rejoin || p.origin.Alone || foreign || r.Servers[p.cfg.Self].Number.Epoch() > p.epochs.Accepted:
		p.setRoster(Roster{Database: database})
	}
	p.ids.own = p.ids.roster.Servers[p.cfg.Self]
}

// setRoster has the driver store another roster.
func (p *Peer) setRoster(r Roster) {
	p.ids.roster = r
	p.ids.version++
	p.out.roster(r)
}

// takeNumber stores a number that was granted to this server. See showNumber.
func (p *Peer) takeNumber(number Zxid, rival uint64) {
	if number > p.ids.roster.Servers[p.cfg.Self].Number {
		p.setRoster(p.ids.roster.with(p.cfg.Self, Incarnation{Number: number, Run: p.cfg.Run, Rival: rival, Address: p.address()}))
		p.ids.ownAt = p.out.disk
	}
}

// showNumber begins to use a new number when it is on disk. If others learned of it earlier, a
// crash would leave this server retired.
func (p *Peer) showNumber() {
	if p.ids.ownAt != 0 && p.ids.ownAt <= p.durable {
		p.ids.own, p.ids.ownAt = p.ids.roster.Servers[p.cfg.Self], 0
		p.ids.version++
		p.spreadRoster()
	}
}

// address returns our quorum address at the start. A later membership may have that of our successor.
func (p *Peer) address() string {
	return cmp.Or(p.cfg.Addresses[p.cfg.Self], p.members.Addresses[p.cfg.Self])
}

// identity returns what this server tells about itself; nil without [Config.Run].
func (p *Peer) identity() *Identity {
	if p.cfg.Run == 0 {
		return nil
	}
	return &Identity{Roster: p.ids.roster.with(p.cfg.Self, p.ids.own), Run: p.cfg.Run, Address: p.address(), Epoch: p.epochs.Current, NoVote: p.noVote, Health: p.health(), Rank: p.cfg.Rank}
}

// retires reports whether the roster shows that another server than s has the id.
func (r Roster) retires(sid Sid, s *Identity) bool {
	holder, known := r.Servers[sid]
	switch number := s.Servers[sid].Number; {
	case !known || holder.Run == s.Run:
		return false
	case holder.Rival == s.Run:
		return true
	case s.Database != r.Database && s.Database != 0: // the numbers of another history say nothing
		return false
	case number != 0 && s.Database == r.Database:
		return number < holder.Number
	case s.NoVote || s.Epoch == 0: // a new directory, see admission.go
		return false
	default:
		return s.Epoch < holder.Number.Epoch() || s.Epoch == holder.Number.Epoch() && s.Address != holder.Address
	}
}

// isRetired reports whether our roster shows that the sender of a packet has lost its id.
func (p *Peer) isRetired(in Packet) bool {
	if in.Sender != nil {
		return p.ids.roster.retires(in.From, in.Sender)
	}
	epoch := in.Epoch
	if in.Kind == Notification && in.Role == Looking && in.Vote.Leader == in.From {
		epoch = in.Vote.PeerEpoch
	}
	return in.Kind != LeaderInfo && epoch > 0 && epoch < p.ids.roster.Servers[in.From].Number.Epoch()
}

// Screen reports whether the sender of a Notification, FollowerInfo or ObserverInfo is refused: the
// error then wraps [ErrDuplicate] or [ErrForeign]. The driver calls it before a connection replaces
// an earlier one to the same id. If the sender is refused, the driver sends the answer, unless it is
// nil, over the sender's own connection, closes that, and does not call Step.
func (p *Peer) Screen(in Packet) (answer *Packet, err error) {
	if in.From == p.cfg.Self {
		return nil, nil // Step refuses it
	}
	if p.isForeign(in.From, in.Database) {
		err = p.foreignError(in)
	} else if err = p.screen(in); err == nil || in.Sender == nil || p.election != nil && !p.isRetired(in) {
		return nil, err
	} else if s := p.sight(in); in.Kind == Notification {
		if s.answers++; s.answers > maxAnswers {
			return nil, err
		}
	}
	if in.Kind == Notification && in.Role == Looking && !p.noVote && p.ids.replacedBy == nil {
		out := p.notification(p.currentVote())
		out.From, out.To = p.cfg.Self, in.From
		answer = &out
	}
	return answer, err
}

// screen takes over what the sender of a packet knows about incarnations, and returns an error if
// the sender must not count.
func (p *Peer) screen(in Packet) error {
	if !in.Kind.introduces() || p.cfg.Run == 0 || p.differs(in.Database) {
		return nil
	}
	if !in.Elsewhere {
		p.learn(in)
		if p.isListed(in.From, in.Sender) {
			p.ids.listed[in.From] = p.ids.now
		}
	}
	var why string
	switch {
	case p.isRetired(in):
		p.sight(in).certain = true
		why = "it was replaced, or is a copy"
	case p.challenges(in):
		p.sight(in)
		why = "another process with that id is connected"
	case in.Elsewhere:
		p.sight(in)
		why = "it is not at the address that our member list has for that id"
	case p.ids.shunned[process{in.From, in.Sender.run()}] > p.ids.now:
		p.sight(in)
		why = "our member list has another process with that id"
	case p.hasMoved(in) && p.ids.now-p.sight(in).first < movedWait*p.cfg.TickTime:
		why = "its data directory was at another address, where the server may be starting as well"
	default:
		if in.Sender == nil || !p.hasMoved(in) {
			delete(p.ids.strangers, process{in.From, in.Sender.run()})
		}
		if in.Kind == Notification && in.Sender != nil && p.election != nil && p.votes(in.From) {
			if was := p.ids.voters[in.From]; was == nil || was.NoVote || !in.Sender.NoVote {
				p.ids.voters[in.From] = in.Sender
			}
		}
		return nil
	}
	return fmt.Errorf("%w: server %d: %s", ErrDuplicate, in.From, why)
}

// refuseDuplicate ends the link, if there is one, over which Step got a packet of a refused server.
func (p *Peer) refuseDuplicate(in Packet, err error) error {
	switch {
	case in.Kind == Notification:
		return err
	case in.Kind == LeaderInfo && p.following != nil && p.following.leader == in.From:
		return errors.Join(p.leave("another server has its id"), err)
	}
	return fmt.Errorf("%w: %w", ErrCloseLink, err)
}

// movedWait is for how many TickTimes a moved data directory is refused. If a server and a copy
// of it start together, the one at the address in the member list thus keeps the id.
const movedWait = 2

// hasMoved reports whether the sender's data directory has left the address that our list still has.
func (p *Peer) hasMoved(in Packet) bool {
	holder, known := p.ids.roster.Servers[in.From]
	s := in.Sender
	return known && holder.Number != absent.Number && s != nil && s.Run != holder.Run && s.Address != holder.Address && p.members.Addresses[in.From] == holder.Address
}

// isListed reports whether a server has the address that our list has for its id.
func (p *Peer) isListed(sid Sid, s *Identity) bool {
	return s != nil && s.Address != "" && s.Address == p.members.Addresses[sid]
}

// displaces reports whether the sender of a packet is the empty server that an operator has put in
// the place of a running one: our list has its address, and not that of the other.
func (p *Peer) displaces(in Packet, holder *Identity) bool {
	return p.isListed(in.From, in.Sender) && in.Sender.NoVote && holder != nil && !p.isListed(in.From, holder)
}

// shun refuses an elected server for a while if we cannot connect to it because another process
// with its id is at the address in our list. Otherwise it would win each election, and its successor
// could never be admitted.
func (p *Peer) shun(leader Sid) {
	s := p.ids.voters[leader]
	if at, heard := p.ids.listed[leader]; heard && p.ids.now-at <= 3*p.cfg.NotifyMax && s != nil && !p.isListed(leader, s) {
		p.ids.shunned[process{leader, s.Run}] = p.ids.now + p.cfg.InitLimit
	}
}

// challenges reports whether we have a link to another process with the sender's id. That process
// may have ended without closing the link. If it still runs, it gets a new number, which retires
// the sender.
func (p *Peer) challenges(in Packet) bool {
	run := in.Sender.run()
	if f := p.following; f != nil && f.leader == in.From && f.stage >= catchingUp && f.sender.run() != run && !p.displaces(in, f.sender) {
		if f.sender != nil && run != 0 {
			p.sendRecord(f.leader, 0, 0, run)
		}
		return true
	}
	if p.leading == nil {
		return false
	}
	l := p.leading.learner(in.From)
	if l == nil || l.stage < syncing || l.sender.run() == run || p.displaces(in, l.sender) {
		return false
	}
	if run != 0 && l.stage == served {
		p.grant(l, run)
	}
	return true
}

// sight records that the sender of a packet was seen, and returns the record.
func (p *Peer) sight(in Packet) *sightings {
	who := process{in.From, in.Sender.run()}
	s := p.ids.strangers[who]
	if s == nil {
		s = &sightings{first: p.ids.now}
		if len(p.ids.strangers) < maxStrangers {
			p.ids.strangers[who] = s
		}
	}
	if s.last != p.ids.now {
		s.answers = 0
	}
	s.Sid, s.Source, s.last = in.From, in.Source, p.ids.now
	if in.Sender != nil {
		s.Address = in.Sender.Address
	}
	return s
}

// tickIncarnations forgets the refused processes that have stopped. A running one repeats its vote
// after at most twice NotifyMax.
func (p *Peer) tickIncarnations() {
	p.ids.now++
	maps.DeleteFunc(p.ids.strangers, func(_ process, s *sightings) bool { return p.ids.now-s.last > 3*p.cfg.NotifyMax })
	maps.DeleteFunc(p.ids.shunned, func(_ process, until int) bool { return until <= p.ids.now })
}

// duplicates returns the processes that are refused again and again. A single refusal may be that of
// a late packet, or of a server that has restarted before its link timed out.
func (p *Peer) duplicates() []Duplicate {
	var all []Duplicate
	for who, s := range p.ids.strangers {
		holder := p.ids.roster.Servers[who.sid]
		if lasts := s.last - s.first; (who.run == 0 || who.run != holder.Run) && (s.certain && lasts >= p.cfg.NotifyMin || lasts > p.cfg.InitLimit+p.cfg.SyncLimit) {
			s.Holder = holder.Address
			all = append(all, s.Duplicate)
		}
	}
	slices.SortFunc(all, func(a, b Duplicate) int {
		return cmp.Or(cmp.Compare(a.Sid, b.Sid), cmp.Compare(a.Address, b.Address), cmp.Compare(a.Source, b.Source))
	})
	return slices.Compact(all)
}

// learn takes over the newer incarnations in the roster of a packet's sender. It may end our role.
func (p *Peer) learn(in Packet) {
	s, self := in.Sender, p.cfg.Self
	if s == nil {
		return
	}
	same := s.Database == p.ids.roster.Database
	if holder := s.Servers[self]; (same || holder.Rival == p.cfg.Run) && s.retires(self, p.identity()) {
		p.withdraw(holder)
	}
	if !same || in.Kind == Notification && p.epochs.Current == 0 { // a new server may yet found another history
		return
	}
	r, changed := p.ids.roster, false
	for sid, other := range s.Servers {
		// A server without a vote takes an id only through the leader that admits it.
		if other.follows(r.Servers[sid]) && sid != self && (sid != in.From || !s.NoVote || in.Kind == Record) {
			r, changed = r.with(sid, other), true
		}
	}
	if changed {
		p.setRoster(r)
		p.dropRetired()
		p.spreadRoster()
	}
}

// withdraw ends this server's part in the ensemble. It goes on to send a vote for no server, so
// that the others can report it.
func (p *Peer) withdraw(holder Incarnation) {
	was := p.ids.replacedBy
	if was == nil || holder.Number > was.Number {
		p.ids.replacedBy = &holder
	}
	if was == nil {
		p.lookBecause("another server has the id %d", p.cfg.Self)
	}
}

// dropRetired stops counting the servers that the roster has just retired.
func (p *Peer) dropRetired() {
	retired := func(sid Sid, s *Identity) bool { return s != nil && p.ids.roster.retires(sid, s) }
	switch lead := p.leading; {
	case p.election != nil:
		for sid, s := range p.ids.voters {
			if retired(sid, s) {
				p.startElection()
				return
			}
		}
	case lead != nil:
		for _, l := range slices.Clone(lead.learners) {
			if p.leading == lead && retired(l.sid, l.sender) {
				delete(lead.promises, l.sid)
				p.out.hangup(l.sid)
				p.LinkDown(l.sid)
			}
		}
	case p.following != nil && retired(p.following.leader, p.following.sender):
		p.lookBecause("another server has the id of the leader, %d", p.following.leader)
	}
}

// takeRoster handles the Identity in LEADERINFO. The roster of another history replaces ours.
func (p *Peer) takeRoster(in Packet) {
	f := p.following
	if p.cfg.Run == 0 || in.Sender == nil {
		return
	}
	f.sender = in.Sender
	if in.Sender.Database != p.ids.roster.Database {
		p.setRoster(in.Sender.Roster.with(p.cfg.Self, Incarnation{}))
		p.ids.own, p.ids.ownAt = Incarnation{}, 0
	}
}

// tellRoster sends the leader the incarnations that it lacks. It must know them before it counts
// our ACKEPOCH.
func (p *Peer) tellRoster() {
	if f := p.following; f.sender != nil && p.ids.roster.with(p.cfg.Self, Incarnation{}).hasNewsFor(f.sender.Roster) {
		p.sendRecord(f.leader, 0, 0, 0)
	}
}

// onLeaderRecord stores the leader's roster and the number that it may grant, and then answers.
func (p *Peer) onLeaderRecord(in Packet) error {
	f := p.following
	if f.sender == nil || in.Sender == nil {
		return p.leave("unexpected RECORD")
	}
	f.sender = in.Sender
	if p.learn(in); p.following == f {
		p.takeNumber(in.Zxid, in.Sender.Rival)
		p.whenDurable(func() { p.sendRecord(f.leader, in.Epoch, 0, 0) })
	}
	return nil
}

func (p *Peer) sendRecord(to Sid, version int64, number Zxid, rival uint64) {
	s := p.identity()
	s.Rival = rival
	p.send(to, Packet{Kind: Record, Epoch: version, Zxid: number, Sender: s})
}

// introduces reports whether packets of this kind say who their sender is.
func (k Kind) introduces() bool {
	return k == Notification || k == FollowerInfo || k == ObserverInfo || k == LeaderInfo
}
