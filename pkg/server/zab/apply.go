package zab

import "fmt"

// tail returns the zxid of the last proposal received from the leader, or of the last one
// logged if none waits in the queue.
func (p *Peer) tail() Zxid {
	if q := p.following.queue; len(q) > 0 {
		return q[len(q)-1].Zxid
	}
	return p.history.logged
}

// accept reports whether a proposal is the next one. A proposal that this server already
// has is skipped without an error. A gap is never accepted, and neither is another epoch
// once the learner is in service.
func (p *Peer) accept(in Packet) (bool, error) {
	f, tail := p.following, p.tail()
	switch {
	case f.stage < catchingUp:
		return false, p.leave("%s %s before DIFF, TRUNC or SNAP", in.Kind, in.Zxid)
	case in.Zxid <= tail:
		return false, nil
	case !tail.precedes(in.Zxid) || in.Zxid.Epoch() > f.epoch || f.stage == inService && in.Zxid.Epoch() != f.epoch:
		return false, p.leave("%s %s cannot follow %s in epoch %d", in.Kind, in.Zxid, tail, f.epoch)
	}
	return true, nil
}

// onPropose queues a proposal during synchronization, and logs it afterwards.
func (p *Peer) onPropose(in Packet) error {
	f := p.following
	if f.stage == inService && p.isObserver() {
		return fmt.Errorf("%w: PROPOSAL %s sent to an observer: ignored", ErrProtocol, in.Zxid)
	}
	if ok, err := p.accept(in); !ok {
		return err
	}
	pr := Proposal{in.Zxid, in.Data, in.Members}
	p.noteMembers(in.Members)
	if f.stage == inService {
		p.logAndAck(pr)
	} else {
		f.queue = append(f.queue, pr)
	}
	return nil
}

// logAndAck logs a proposal and acknowledges it when it is on disk.
func (p *Peer) logAndAck(pr Proposal) {
	p.log(pr)
	if p.following.sender == nil || !p.extendAck(pr.Zxid) {
		p.whenLogged(pr.Zxid, (*Peer).sendAck)
	}
}

// extendAck lets the ACK of the previous proposal name z instead, if both become durable together.
// For a leader of zkctl, an ACK covers all earlier proposals. One of Apache needs an ACK for each.
func (p *Peer) extendAck(z Zxid) bool {
	if len(p.after) == 0 {
		return false
	}
	last := &p.after[len(p.after)-1]
	if last.mark != p.out.disk || last.zxid == 0 || last.zxid != z-1 {
		return false
	}
	last.zxid = z
	return true
}

func (p *Peer) sendAck(z Zxid) { p.send(p.following.leader, Packet{Kind: Ack, Zxid: z}) }

// onCommit applies the oldest uncommitted proposal, which must be the one that the packet
// names.
func (p *Peer) onCommit(in Packet) error {
	f := p.following
	if f.stage < catchingUp {
		return p.leave("COMMIT %s before DIFF, TRUNC or SNAP", in.Zxid)
	}
	done, open := p.history.committed, p.history.pending
	if f.stage != inService {
		open = f.queue[f.committed:]
		if f.committed > 0 {
			done = f.queue[f.committed-1].Zxid
		}
	}
	switch {
	case in.Zxid <= done:
		return nil // a repetition
	case len(open) == 0 || open[0].Zxid != in.Zxid:
		return p.leave("COMMIT %s does not match what follows %s", in.Zxid, done)
	}
	members := open[0].Members
	if f.stage == inService {
		p.commitNext()
	} else {
		f.committed++
	}
	if in.Kind == CommitAndActivate {
		p.activateCommitted(in, members)
	}
	return nil
}

// activateCommitted puts a committed membership in force, and follows the leader that it
// designates.
func (p *Peer) activateCommitted(in Packet, m *Membership) {
	changed := p.activate(m)
	switch {
	case !p.cfg.Reconfig:
	case p.following.stage == inService && in.Leader != p.following.leader && p.votes(in.Leader):
		p.handOver(in.Leader, MembersChanged)
	case changed || in.Leader != p.following.leader:
		p.lookBecause(MembersChanged)
	}
}

// onInform handles a committed proposal, which an observer logs and applies at once.
func (p *Peer) onInform(in Packet) error {
	f := p.following
	if !p.isObserver() {
		return p.leave("INFORM %s sent to a follower", in.Zxid)
	}
	if ok, err := p.accept(in); !ok {
		return err
	}
	pr := Proposal{in.Zxid, in.Data, in.Members}
	p.noteMembers(in.Members)
	switch {
	case f.stage == inService:
		p.log(pr)
		p.commitNext()
	case f.committed < len(f.queue):
		return p.leave("INFORM %s while %s is not committed", in.Zxid, f.queue[f.committed].Zxid)
	default:
		f.queue, f.committed = append(f.queue, pr), f.committed+1
	}
	if in.Kind == InformAndActivate {
		p.activateCommitted(in, in.Members)
	}
	return nil
}
