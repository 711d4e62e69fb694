package zab

import (
	"maps"
	"slices"
)

// This file handles member lists that an operator changes in zoo.cfg, server by server.
// Such a change is neither proposed nor committed, so for a time the servers use different
// lists, and majorities of the two need not have a server in common. Therefore each server
// remembers the list with which the ensemble served last. A leader needs a quorum of that one,
// too, until it serves with its own list.
//
// With [Config.Reconfig], transactions change the membership, and none of this is needed.

// former holds the member lists that a server remembers.
type former struct {
	served   *Membership // the list with which the ensemble served last; nil if unknown
	proposed *Membership // the list of a leader whose history this server took over, and which does not serve yet
}

// lists returns the remembered lists whose quorums have to agree in addition to our own.
func (f former) lists(own *Membership) []*Membership {
	var lists []*Membership
	for _, m := range []*Membership{f.served, f.proposed} {
		if m != nil && !m.sameVoters(own) {
			lists = append(lists, m)
		}
	}
	return lists
}

// sameVoters reports whether both memberships have the same voters with the same weights.
func (m *Membership) sameVoters(o *Membership) bool {
	a, b := slices.Sorted(slices.Values(m.Voters)), slices.Sorted(slices.Values(o.Voters))
	return slices.Equal(a, b) && maps.Equal(m.Groups, o.Groups) && maps.Equal(m.Weights, o.Weights)
}

// remember replaces the remembered lists, and has the driver store them.
func (p *Peer) remember(f former) {
	if p.cfg.Reconfig { // transactions and the driver's files have the rest
		if f.proposed = nil; f.served != p.cfg.Alone {
			f.served = nil
		}
	}
	p.former, p.formerLists = f, f.lists(p.members)
	o := p.origin
	o.Alone = o.Alone && f.served == p.cfg.Alone
	if o.Served, o.ServedNext = "", ""; !p.cfg.Reconfig {
		o.Served, o.ServedNext = f.served.text(), f.proposed.text()
	}
	p.setOrigin(o)
}

func (m *Membership) text() string {
	if m == nil {
		return ""
	}
	return m.Text
}

// serveBy records the list with which a leader serves; nil means that the leader did not
// send one.
func (p *Peer) serveBy(m *Membership) {
	if m == nil {
		m = p.members
	}
	p.remember(former{served: m})
}

// leadsBy returns the list whose votes this server needs to lead. A server without a
// history of its own counts votes by it.
func (p *Peer) leadsBy() *Membership {
	if len(p.formerLists) > 0 && !(p.leading != nil && p.leading.stage == established) {
		return p.formerLists[0]
	}
	return p.members
}

// hasFormerQuorum reports whether this server and its followers are a quorum of each remembered list.
// A follower that does not remember them, such as one with a new disk, elects by its own list alone.
// To lead on its word would keep this server in discovery, and out of tickOpposed.
func (p *Peer) hasFormerQuorum(follows func(Sid) bool) bool {
	in := func(sid Sid) bool { return sid == p.cfg.Self || follows(sid) }
	return !slices.ContainsFunc(p.formerLists, func(m *Membership) bool { return !m.HasQuorum(in) })
}

// mayElect reports whether a server's vote currently counts in decisions.
func (p *Peer) mayElect(sid Sid) bool { return p.members.mayElect(sid) || p.wasVoter(sid) }

// wasVoter reports whether a server is a voter of a remembered list that still counts.
func (p *Peer) wasVoter(sid Sid) bool {
	return slices.ContainsFunc(p.formerLists, func(m *Membership) bool { return m.mayElect(sid) })
}

// losesVote reports whether a server is an observer of our list, and a voter of a remembered one
// that still counts. It is not known whether it has restarted since.
func (p *Peer) losesVote(sid Sid) bool { return p.members.IsObserver(sid) && p.wasVoter(sid) }

// tickOpposed withdraws our candidacy for a while if a voter does not accept it, and reports whether
// it has begun another election. A server that still has the former list ignores votes for a server
// that is not a voter there. If its vote is needed, the others would vote for us for ever. The voters
// of the former list have all committed transactions, so they can elect one of themselves.
func (p *Peer) tickOpposed() bool {
	e, self := p.election, p.cfg.Self
	couldVote := func(sid Sid) bool {
		_, heard := e.heard[sid]
		return heard && p.wasVoter(sid) && p.lastVotes[sid].Leader != None
	}
	isNew := slices.ContainsFunc(p.formerLists, func(m *Membership) bool { return !m.IsVoter(self) })
	votes := func(sid Sid) bool { return e.cast[sid].Vote == e.proposal || couldVote(sid) }
	if !isNew || e.proposal.Leader != self || e.finalize > 0 || !p.hasQuorum(votes) {
		e.opposed = 0
		return false
	}
	if e.opposed++; e.opposed <= p.cfg.FinalizeWait+p.cfg.NotifyMin {
		return false
	}
	p.abstain = true
	p.startElection()
	return true
}
