package quorum

import (
	"slices"
	"time"

	"github.com/zkctl/zkctl/pkg/server/zab"
)

// execute processes one Ready, in the order that zab.Ready documents.
func (p *Peer) execute(r zab.Ready) {
	if r.Role != nil && !r.Role.Serving {
		p.enter(*r.Role)
	}
	if r.Seen != nil || r.Activate != nil {
		p.takeMembers(r.Seen, r.Activate)
	}
	if r.NeedsDisk() {
		p.toDisk(r)
	}
	p.commit(r.Commit)
	for i := range r.Send {
		out := &r.Send[i]
		switch out.Kind {
		case zab.Commit, zab.Inform, zab.CommitAndActivate, zab.InformAndActivate:
			p.answerSyncs(out.To, out.Zxid)
		}
		p.send(out)
	}
	p.zab.Sent(r.Send)
	for _, sid := range r.Hangup {
		p.hangup(sid)
	}
	if r.Dial != nil {
		p.dialLeader(*r.Dial)
	}
	if r.Role != nil && r.Role.Serving {
		p.enter(*r.Role)
	}
}

// commit passes committed proposals to the machine. The answer to a sync goes between the
// proposals before it and those after it: a client that sends a sync, a write and a read
// without waiting must not read what it wrote later.
func (p *Peer) commit(ps []zab.Proposal) {
	for len(ps) > 0 {
		part := ps[:p.untilSync(ps)]
		if len(part) > 0 {
			p.whenRebased(func() { p.machine.Commit(part) })
			if p.place.Role != zab.Leading { // a leader proposes only while it has room
				p.backlog.add(part)
			}
			p.applied = part[len(part)-1].Zxid
			p.committed(part)
		}
		if ps = ps[len(part):]; len(ps) > 0 {
			p.answerSyncs(p.cfg.Self, ps[0].Zxid)
		}
	}
}

// untilSync returns how many of the proposals precede the oldest sync of this server's
// clients.
func (p *Peer) untilSync(ps []zab.Proposal) int {
	for _, s := range p.syncs {
		if s.from != p.cfg.Self {
			continue
		}
		if i := slices.IndexFunc(ps, func(pr zab.Proposal) bool { return pr.Zxid > s.after }); i >= 0 {
			return i
		}
		break
	}
	return len(ps)
}

// toDisk queues a Ready's work for the disk.
func (p *Peer) toDisk(r zab.Ready) {
	job := diskJob{mark: r.Mark, truncate: r.Truncate, install: r.Install, proposals: r.Append, epochs: r.Epochs, members: p.keep(r)}
	if roster := r.Roster; roster != nil {
		job.roster = func() error { return p.cfg.KeepRoster(*roster) }
	}
	if r.Install != nil {
		job.staged, p.staged = p.staged, nil
	}
	if r.Truncate != nil || r.Install != nil {
		p.rebasing = r.Mark
	}
	p.disk.put(job)
}

// enter changes the role: it opens or closes the quorum port and informs the machine.
func (p *Peer) enter(place zab.RoleChange) {
	now := time.Now()
	p.settled.Store(place.Role != zab.Looking)
	p.observing.Store(place.Role == zab.Observing)
	switch {
	case place.Role == zab.Looking:
		p.counts.lookingSince = now
		p.endMeeting(now)
		p.tryForElection(now)
		p.closeLinks()
		clear(p.followed)
	case p.place.Role == zab.Looking:
		p.counts.electionTime, p.meeting = now.Sub(p.counts.lookingSince), meeting{began: now}
	}
	p.keepAcceptor(place.Role)
	p.countJoins(place)
	p.reportMove(place, now)
	p.entered(place, now)
	p.place, p.readOnly = place, false
	term := p.termFor(place)
	p.log.Info("role", "role", place.Role.String(), "phase", place.Phase.String(), "leader", leaderText(place.Leader),
		"epoch", place.Epoch, "serving", place.Serving)
	p.whenRebased(func() {
		p.machine.Term(term)
		p.beginContact()
	})
	p.publish()
}

// reportMove calls Config.Moved, before p.entered.
func (p *Peer) reportMove(next zab.RoleChange, now time.Time) {
	if p.cfg.Moved == nil || next.Serving == p.place.Serving {
		return
	}
	m := Move{From: p.place, To: next, Why: p.zab.Left()}
	if next.Serving {
		m.Idle = now.Sub(p.counts.idleSince) + p.silence()
	}
	p.cfg.Moved(m)
}

// countJoins counts the consecutive attempts to join a leader that failed before this
// server served.
func (p *Peer) countJoins(next zab.RoleChange) {
	learner := p.place.Role == zab.Following || p.place.Role == zab.Observing
	switch {
	case next.Serving:
		p.failedJoins = 0
	case next.Role == zab.Looking && learner && !p.place.Serving:
		p.failedJoins++
	}
}

// leaderText is a leader's sid for a log line.
func leaderText(sid zab.Sid) any {
	if sid == zab.None {
		return "none"
	}
	return int64(sid)
}

// send passes a packet to the port that it belongs to.
func (p *Peer) send(out *zab.Packet) {
	if out.Kind == zab.Notification {
		p.election.send(*out)
		return
	}
	l := p.links[out.To]
	if l == nil {
		return // the link has ended, and zab has been informed
	}
	switch out.Kind {
	case zab.NewLeader, zab.UpToDate, zab.Ping:
		if p.place.Role != zab.Leading {
			p.pingLeader(l, fromZab(out))
			return
		}
		l.noteQuestion(out.Kind)
	}
	item := outItem{packet: fromZab(out)}
	if item.catchUp = p.catchUp(l, out.Log); item.catchUp == nil {
		p.countSync(out.To, out.Kind)
	}
	if out.Kind == zab.Snap {
		item.snapshot = p.takeSnapshot()
		if ends, ok := p.history.(epochEnder); ok && l.ownLearner {
			item.ends = ends
		}
		l.sending.Store(true)
	}
	p.queue(l, item)
	switch {
	case out.Kind == zab.NewLeader:
		l.synced = true
	case out.Kind == zab.Ack && p.place.Role != zab.Leading:
		l.conn.timeout.Store(int64(p.cfg.syncTimeout()))
	case out.Kind == zab.UpToDate:
		l.pace.on = isNear(l.conn.Conn)
		l.conn.timeout.Store(int64(p.cfg.syncTimeout()))
	}
}

// queue adds an item to a link's queue. zab's window limits what a synchronization needs;
// the rest is limited here.
func (p *Peer) queue(l *link, item outItem) {
	bound := 0
	if l.synced {
		bound = p.cfg.QueueBytes
	}
	if l.sending.Load() {
		bound *= 8
	}
	if !l.out.put(item, bound) {
		p.drop(l, errTooSlow)
	}
	if !l.pace.delays(&item.packet, p.applied) {
		p.inbox.flushLater(l)
	}
}

// takeSnapshot requests a snapshot of everything committed so far from the machine.
func (p *Peer) takeSnapshot() <-chan snapshotResult {
	result := make(chan snapshotResult, 1)
	p.whenRebased(func() {
		s, err := p.machine.Snapshot()
		result <- snapshotResult{s, err}
	})
	return result
}
