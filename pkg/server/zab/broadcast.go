package zab

import "fmt"

// NextZxid returns the zxid that the next proposal must have, or 0 when the peer is not a
// serving leader.
func (p *Peer) NextZxid() Zxid {
	lead := p.leading
	if lead == nil || lead.stage != established || lead.successor != nil || !lead.handing.accepts() {
		return 0
	}
	return max(p.history.logged, MakeZxid(lead.epoch, 0)) + 1
}

// Propose orders a transaction. It is logged here and on the followers, and committed when
// a quorum has it on disk, whether or not this server is part of that quorum. The zxid must
// be NextZxid. Before a transaction that changes the membership, the caller must have
// called [Peer.CheckReconfig]. Errors: [ErrNotLeader]; [ErrZxid]; [ErrReconfig];
// [ErrEpochFull], in which case the peer steps down.
func (p *Peer) Propose(pr Proposal) error {
	lead := p.leading
	next := p.NextZxid()
	switch {
	case next == 0:
		return fmt.Errorf("propose %s: %w", pr.Zxid, ErrNotLeader)
	case pr.Zxid != next:
		return fmt.Errorf("propose %s: %w %s", pr.Zxid, ErrZxid, next)
	case pr.Members != nil && p.cfg.Reconfig && (pr.Members.Version != pr.Zxid || len(p.next) > 0):
		return fmt.Errorf("propose %s: %w: another is under way, or the version is not the zxid", pr.Zxid, ErrReconfig)
	case next.Counter() > p.cfg.EpochSize:
		p.lookBecause("the epoch has no number left for another transaction")
		return fmt.Errorf("propose %s: %w", pr.Zxid, ErrEpochFull)
	}
	p.noteMembers(pr.Members)
	p.log(pr)
	for _, l := range lead.learners {
		if l.receives() {
			p.sendProposal(l, pr)
		}
	}
	p.whenLogged(pr.Zxid, (*Peer).onOwnAck)
	return nil
}

// onOwnAck counts the leader's own disk.
func (p *Peer) onOwnAck(z Zxid) {
	p.leading.acked = z
	p.commitAcked()
	p.finishProposals()
}

func (p *Peer) sendProposal(l *learner, pr Proposal) {
	l.proposed(pr.Zxid)
	p.send(l.sid, Packet{Kind: Propose, Zxid: pr.Zxid, Data: pr.Data, Members: pr.Members})
}

// onAck handles the acknowledgement of a proposal, or of NEWLEADER.
func (p *Peer) onAck(l *learner, in Packet) error {
	switch {
	case l.stage < syncing:
		return p.drop(l, "ACK of %s before anything was sent to it", in.Zxid)
	case in.Zxid == MakeZxid(p.leading.epoch, 0):
		p.onNewLeaderAck(l)
		return nil
	case in.Zxid.Counter() == 0 || in.Zxid <= 0 || in.Zxid > max(l.sent, l.last, p.history.committed):
		return p.drop(l, "ACK of %s, which was not sent to it", in.Zxid)
	}
	l.acknowledged(in.Zxid)
	p.commitAcked()
	p.finishProposals()
	return nil
}

// commitAcked commits, in order, the proposals that a quorum has on disk. The ACK of a
// learner does not count before the learner has taken over the history of this epoch.
func (p *Peer) commitAcked() {
	lead := p.leading
	for lead.stage == established && lead.successor == nil && len(p.history.pending) > 0 {
		z := p.history.pending[0].Zxid
		if !p.hasQuorumFor(z, func(sid Sid) bool {
			if sid == p.cfg.Self {
				return lead.acked >= z
			}
			l := lead.learner(sid)
			return l != nil && l.stage >= synced && l.acked >= z
		}) {
			return
		}
		if pr := p.commitNext(); pr.Members == nil {
			p.publish(pr)
		} else {
			p.reconfigure(pr)
		}
	}
}

// reconfigure puts a committed membership in force here and on the learners. When it
// designates another leader, nothing more is committed here: this server steps down when
// the designated leader has closed its link, or after TickTime.
func (p *Peer) reconfigure(pr Proposal) {
	designated := p.designate(pr.Members, pr.Zxid)
	for _, l := range p.leading.learners {
		out := Packet{Kind: CommitAndActivate, Zxid: pr.Zxid, Leader: designated}
		if l.observer {
			out = Packet{Kind: InformAndActivate, Zxid: pr.Zxid, Data: pr.Data, Leader: designated, Members: pr.Members}
		}
		if l.stage >= syncing {
			p.send(l.sid, out)
		}
	}
	p.activate(pr.Members)
	if designated != p.cfg.Self {
		p.leading.successor, p.leading.wait = &designated, p.cfg.TickTime
	}
}

// publish sends the learners the commit of a proposal.
func (p *Peer) publish(pr Proposal) {
	for _, l := range p.leading.learners {
		switch {
		case l.stage < syncing:
		case l.observer:
			p.send(l.sid, Packet{Kind: Inform, Zxid: pr.Zxid, Data: pr.Data})
		default:
			p.send(l.sid, Packet{Kind: Commit, Zxid: pr.Zxid})
		}
	}
}
