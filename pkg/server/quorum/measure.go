package quorum

import (
	"strconv"
	"time"

	"github.com/zkctl/zkctl/pkg/server/metrics"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// measures holds the times that the loop needs for metrics.
type measures struct {
	now            time.Time // when the loop took its current events; the clock costs too much for each packet
	idleSince      time.Time // since when clients are not served; zero while they are
	searchReported time.Time // when the log last reported that there is no leader
	joiningSince   time.Time // when this learner's synchronisation began
	servingSince   time.Time // when this leader began to serve
	proposals      [4096]proposedAt
}

// proposedAt is when the leader proposed a transaction.
type proposedAt struct {
	zxid zab.Zxid
	at   time.Time
}

func (m *measures) slot(z zab.Zxid) *proposedAt {
	return &m.proposals[int(z.Counter())%len(m.proposals)]
}

// since returns how long ago a transaction was proposed, in ms; false if that is unknown.
func (m *measures) since(z zab.Zxid) (ms int64, ok bool) {
	if s := m.slot(z); s.zxid == z {
		return m.now.Sub(s.at).Milliseconds(), true
	}
	return 0, false
}

// proposed counts a proposal of this leader.
func (p *Peer) proposed(z zab.Zxid) {
	p.cfg.Metrics.Proposals.Inc()
	*p.counts.slot(z) = proposedAt{z, p.counts.now}
}

// committed counts what this leader has committed.
func (p *Peer) committed(ps []zab.Proposal) {
	if p.place.Role != zab.Leading {
		return
	}
	p.cfg.Metrics.Commits.Add(int64(len(ps)))
	for _, pr := range ps {
		if ms, ok := p.counts.since(pr.Zxid); ok {
			p.cfg.Metrics.QuorumAckLatency.Observe(ms)
		}
	}
}

// received counts a packet of the quorum port.
func (p *Peer) received(in *zab.Packet) {
	m := p.cfg.Metrics
	switch in.Kind {
	case zab.Propose:
		m.LearnerProposals.Inc()
		observeAge(&m.ProposalLatency, in.Data, p.counts.now)
	case zab.Commit:
		m.LearnerCommits.Inc()
	case zab.Inform: // both at once
		m.LearnerProposals.Inc()
		m.LearnerCommits.Inc()
	case zab.Ack:
		if in.Zxid.Counter() == 0 { // the ACK of NEWLEADER
			p.countSyncing(in.From, 0)
		}
		if ms, ok := p.counts.since(in.Zxid); ok && p.place.Role == zab.Leading {
			m.AckLatency.Observe(sidKey(in.From), ms)
		}
	}
}

// countSync counts how a learner is brought up to date (LearnerHandler.java).
func (p *Peer) countSync(learner zab.Sid, kind zab.Kind) {
	switch kind {
	case zab.Diff, zab.Trunc:
		p.cfg.Metrics.DiffSyncs.Inc()
		p.countSyncing(learner, zab.Diff)
	case zab.Snap:
		p.cfg.Metrics.SnapSyncs.Inc()
		p.countSyncing(learner, zab.Snap)
	}
}

// countSyncing observes how many learners are being brought up to date in the same way,
// each time that this begins or, if way is 0, ends for one of them.
func (p *Peer) countSyncing(learner zab.Sid, way zab.Kind) {
	l := p.links[learner]
	if l == nil || l.syncing == way {
		return
	}
	was := l.syncing
	l.syncing = way
	if way == 0 {
		way = was
	}
	n := int64(0)
	for _, l := range p.links {
		if l.syncing == way {
			n++
		}
	}
	if way == zab.Snap {
		p.cfg.Metrics.SnapsUnderWay.Observe(n)
	} else {
		p.cfg.Metrics.DiffsUnderWay.Observe(n)
	}
}

// countAcks measures how old proposals are when they are on disk, which is when
// this server acknowledges them.
func (d *disk) countAcks(jobs []diskJob) {
	now := time.Now()
	for _, j := range jobs {
		for _, pr := range j.proposals {
			observeAge(&d.m.AckCreation, pr.Data, now)
		}
	}
}

// observeAge observes how old a transaction is. Its time is from the leader's clock, which
// may be ahead of ours.
func observeAge(s *metrics.Summary, data []byte, now time.Time) {
	if made, ok := txn.TimeOf(data); ok {
		s.Observe(now.UnixMilli() - made)
	}
}

// entered observes the change from the current role to the next one.
func (p *Peer) entered(next zab.RoleChange, now time.Time) {
	m, c := p.cfg.Metrics, &p.counts.measures
	switch {
	case next.Role == zab.Looking:
		m.Looking.Inc()
	case p.place.Role == zab.Looking:
		m.ElectionTime.Observe(p.counts.electionTime.Milliseconds())
	}
	if next.Phase == zab.Synchronization && p.place.Phase != zab.Synchronization {
		c.joiningSince = now
	}
	switch {
	case next.Serving && !p.place.Serving:
		p.measureServing(next, now)
	case !next.Serving && p.place.Serving:
		c.idleSince, c.servingSince = now, time.Time{}
	}
}

// measureServing observes how long it took until clients are served.
func (p *Peer) measureServing(next zab.RoleChange, now time.Time) {
	m, c := p.cfg.Metrics, &p.counts.measures
	idle := now.Sub(c.idleSince).Milliseconds()
	m.UnavailableTime.Observe(idle)
	c.idleSince = time.Time{}
	joining := now.Sub(c.joiningSince).Milliseconds()
	switch next.Role {
	case zab.Leading:
		m.LeaderUnavailable.Observe(idle)
		c.servingSince = now
	case zab.Following:
		m.FollowerSyncTime.Observe(joining)
	case zab.Observing:
		m.ObserverSyncTime.Observe(joining)
	}
}

// sidKey returns a server's key in a metric.
func sidKey(sid zab.Sid) string { return strconv.FormatInt(int64(sid), 10) }
