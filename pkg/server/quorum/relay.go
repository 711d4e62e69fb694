package quorum

import (
	"slices"

	"github.com/zkctl/zkctl/pkg/server/internal/claim"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// relay handles the packets that do not concern zab: requests, sessions, syncs.
func (p *Peer) relay(l *link, in *packet) error {
	if p.place.Role == zab.Leading {
		return p.relayToLeader(l, in)
	}
	return p.relayToLearner(l, in)
}

// relayToLeader passes a learner's packets to the leader's machine.
func (p *Peer) relayToLeader(l *link, in *packet) error {
	p.noteAnswer(l, in)
	switch in.kind {
	case typeRequest:
		r, err := parseRequest(*in)
		if err != nil {
			return err
		}
		if p.place.Serving {
			p.machine.Request(l.sid, r)
		}
	case typeRevalidate:
		session, timeout, err := parseRevalidate(in.data)
		if err != nil {
			return err
		}
		if session == probeSession {
			p.answerProbe(l, int64(timeout)<<20)
			return nil
		}
		p.cfg.Metrics.Revalidate.Inc()
		valid := p.place.Serving && p.machine.Revalidate(l.sid, session, timeout)
		if valid && in.zxid != willClaim {
			p.machine.Request(l.sid, Request{Session: session, Cxid: claim.Xid(int64(l.sid), 0), Op: claim.Op, Body: claim.Body()})
		}
		p.queue(l, outItem{packet: revalidatedPacket(session, valid)})
	case typePing:
		touches, err := parseTouches(in.data)
		if err != nil {
			return err
		}
		if p.place.Serving && len(touches) > 0 {
			p.machine.Touch(l.sid, touches)
		}
	}
	return nil
}

// relayToLearner passes the leader's answers to the machine. The answer to a sync follows
// the commits that it waits for.
func (p *Peer) relayToLearner(l *link, in *packet) error {
	switch in.kind {
	case typeSync:
		p.settle()
		p.whenRebased(p.machine.Synced)
	case typeRevalidate:
		session, valid, err := parseRevalidated(in.data)
		if err != nil {
			return err
		}
		if session == probeSession {
			p.probeAnswered(l, in.data)
			return nil
		}
		p.machine.Revalidated(session, valid)
	}
	return nil
}

// Propose proposes transactions, see [Consensus].
func (p *Peer) Propose(epoch int64, ps []zab.Proposal) {
	p.inbox.putSoon(func() { p.propose(epoch, ps) })
}

func (p *Peer) propose(epoch int64, ps []zab.Proposal) {
	if !p.leads(epoch) {
		return
	}
	for _, pr := range ps {
		var err error
		if pr.Members, err = p.cfg.Reconfig.MembersOf(pr.Data); err == nil {
			err = p.zab.Propose(pr)
		}
		switch {
		case err == nil:
			p.counts.proposalSizes.add(len(pr.Data))
			p.proposed(pr.Zxid)
		case p.zab.NextZxid() == 0: // we have stepped down
			p.log.Info("proposals dropped", "from", pr.Zxid.String(), "err", err)
			return
		default: // otherwise the machine and the ensemble would disagree on what was proposed
			p.fail(err)
			return
		}
	}
}

// leads reports whether this server still serves as leader of that epoch.
func (p *Peer) leads(epoch int64) bool {
	return p.place.Role == zab.Leading && p.place.Serving && p.place.Epoch == epoch
}

// pendingSync is a client's sync that the leader has not answered yet.
type pendingSync struct {
	after zab.Zxid // last proposal when the sync arrived; it is answered after that is committed
	from  zab.Sid
	done  func()
}

// Sync answers after everything proposed so far is committed, see [Consensus].
func (p *Peer) Sync(epoch int64, from zab.Sid, done func()) {
	p.inbox.put(func() {
		if next := p.zab.NextZxid(); next != 0 && p.leads(epoch) {
			p.syncs = append(p.syncs, pendingSync{after: next - 1, from: from, done: done})
		}
	})
}

// answerSyncs answers, in order, the syncs of a server that arrived before a zxid was
// proposed. It is called after the transactions they wait for are committed, and before the
// zxid is sent to that server: it gets COMMITs and answers in the order of writes and syncs
// (Leader.java, tryToCommit).
func (p *Peer) answerSyncs(of zab.Sid, before zab.Zxid) {
	if len(p.syncs) == 0 {
		return
	}
	p.syncs = slices.DeleteFunc(p.syncs, func(s pendingSync) bool {
		if s.from != of || s.after >= before {
			return false
		}
		p.answerSync(s)
		return true
	})
}

// answerCommitted answers the syncs whose transactions are all committed. It runs after all
// Readys are processed.
func (p *Peer) answerCommitted() {
	p.syncs = slices.DeleteFunc(p.syncs, func(s pendingSync) bool {
		if s.after.Counter() != 0 && s.after > p.applied {
			return false
		}
		p.answerSync(s)
		return true
	})
}

func (p *Peer) answerSync(s pendingSync) {
	if s.from != p.cfg.Self {
		if l := p.links[s.from]; l != nil {
			p.queue(l, outItem{packet: packet{kind: typeSync}})
		}
	}
	if s.done != nil {
		s.done()
	}
}

// Forward sends a client's request to the leader, see [Consensus].
func (p *Peer) Forward(r Request) {
	p.forwards.Add(1)
	p.inbox.putSoon(func() {
		p.cfg.Metrics.LearnerForwards.Observe(p.forwards.Add(-1))
		p.toLeader(requestPacket(r))
	})
}

// Revalidate asks the leader about a session, see [Consensus].
func (p *Peer) Revalidate(session int64, timeout int32) {
	out := revalidatePacket(session, timeout)
	out.zxid = willClaim
	p.inbox.put(func() { p.toLeader(out) })
}

// willClaim is the zxid of a REVALIDATE whose sender submits the claim itself. The leader does that for
// Apache's servers and earlier releases, which ignore the field.
const willClaim = -2

// toLeader queues a packet for the leader. Without a link the term is ending, and the
// packet is dropped.
func (p *Peer) toLeader(out packet) {
	if p.place.Role == zab.Leading || !p.place.Serving {
		return
	}
	if l := p.links[p.place.Leader]; l != nil {
		p.queue(l, outItem{packet: out})
	}
}
