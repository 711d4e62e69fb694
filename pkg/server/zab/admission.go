package zab

import "slices"

// This file has the leader's part of incarnation.go: it grants numbers and spreads the roster.
//
// A server with a history counts at once, and gets its number while it serves. A server without
// one takes the place of a former data directory, which may still run somewhere. It gets its number
// first. It gets the leader's history, and with that a vote, only when so many others have stored
// the number that every quorum has one of them. The former server can then be in no quorum.
//
// A leader grants numbers only after a quorum has promised its epoch. By then it knows of every
// such replacement, and no earlier leader can complete another one.

// admission is the leader's state of a learner's incarnation.
type admission struct {
	sender   *Identity // the last one received; nil if the learner sends none
	nameless bool      // it sends neither an Identity nor the number of its history, see unproven.go
	told     int64     // version of the roster that it got with LEADERINFO
	recorded int64     // version of the roster that it has on disk
	granted  Zxid      // a number that it has not confirmed yet; 0 if none
	awaits   int64     // without a vote: the first version of the roster with its number; 0 before that
	admitted bool      // without a vote: enough others have stored that version
}

// waits reports whether a learner must not get the leader's history yet.
func (l *learner) waits() bool { return l.sender != nil && l.sender.NoVote && !l.counts && !l.admitted }

// nextNumber returns a new number for an id, or 0 if a later leader has granted one.
func (p *Peer) nextNumber(sid Sid) Zxid {
	lead, last := p.leading, p.ids.roster.Servers[sid].Number
	if last.Epoch() > lead.epoch {
		return 0
	}
	lead.number = max(lead.number, last, MakeZxid(lead.epoch, 0)) + 1
	return lead.number
}

// grant sends a learner a new number, unless one is on its way. Rival is the process that gave the
// reason, or 0.
func (p *Peer) grant(l *learner, rival uint64) {
	if l.sender == nil || l.granted != 0 {
		return
	}
	if l.granted = p.nextNumber(l.sid); l.granted != 0 {
		p.sendRecord(l.sid, p.ids.version, l.granted, rival)
	}
}

// grantAfterStart gives a learner a number if its process has none yet.
func (p *Peer) grantAfterStart(l *learner) {
	if l.sender != nil && p.ids.roster.Servers[l.sid].Run != l.sender.Run {
		p.grant(l, 0)
	}
}

// grantSelf gives the leader a new number if its process has none yet, or has a new rival.
func (p *Peer) grantSelf(rival uint64) {
	own := p.ids.roster.Servers[p.cfg.Self]
	if p.cfg.Run != 0 && p.leading.stage == established && (own.Run != p.cfg.Run || rival != 0 && rival != own.Rival) {
		p.takeNumber(p.nextNumber(p.cfg.Self), rival)
	}
}

// nameRoster makes the roster that of the history which this server is about to lead.
func (p *Peer) nameRoster() {
	if database := wireDatabase(p.leading.database); p.cfg.Run != 0 && p.ids.roster.Database != database {
		p.ids.roster.Database = database
		if len(p.ids.roster.Servers) > 0 {
			p.setRoster(p.ids.roster)
		}
	}
}

// spreadRoster sends a changed roster to the learners, if this server leads.
func (p *Peer) spreadRoster() {
	if p.leading == nil {
		return
	}
	for _, l := range p.leading.learners {
		if l.sender != nil && l.stage >= informed {
			p.sendRecord(l.sid, p.ids.version, 0, 0)
		}
	}
}

// onLearnerRecord handles a learner's roster, which is mostly the answer to ours.
func (p *Peer) onLearnerRecord(l *learner, in Packet) error {
	lead := p.leading
	if l.sender == nil || in.Sender == nil || l.stage < informed || in.Epoch > p.ids.version {
		return p.drop(l, "unexpected RECORD")
	}
	l.sender, l.recorded = in.Sender, max(l.recorded, in.Epoch)
	if p.learn(in); p.leading != lead || lead.learner(l.sid) != l {
		return nil
	}
	if l.granted != 0 && p.ids.roster.Servers[l.sid].Number == l.granted {
		version := p.ids.version
		l.granted, l.awaits = 0, version
		p.whenDurable(func() {
			lead.recorded = version
			p.admitWaiting()
		})
	}
	p.grantSelf(in.Sender.Rival)
	p.admitWaiting()
	return nil
}

// admitWaiting starts to synchronize the learners whose predecessors are retired.
func (p *Peer) admitWaiting() {
	for _, l := range p.leading.learners {
		if l.waits() && l.awaits != 0 && p.isRecorded(l.awaits) {
			l.admitted = true
			p.startSync(l)
			p.admitWaiting() // it may be the one that another learner waits for
			return
		}
	}
}

// isRecorded reports whether every quorum has a server that has stored a version of the roster. A
// learner that waits itself does not speak for its predecessor. One that sends no Identity stores
// nothing, but counts: otherwise no server could be replaced in a mixed ensemble.
func (p *Peer) isRecorded(version int64) bool {
	lacks := func(sid Sid) bool {
		if sid == p.cfg.Self {
			return p.leading.recorded < version
		}
		l := p.leading.learner(sid)
		return l == nil || l.stage < confirmed || l.waits() || l.sender != nil && max(l.told, l.recorded) < version
	}
	lists := slices.Concat([]*Membership{p.members}, p.next, p.formerLists)
	return !slices.ContainsFunc(lists, func(m *Membership) bool { return m.HasQuorum(lacks) })
}
