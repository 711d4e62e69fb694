package quorum

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// A Contact is what a server knows for certain about its leader. The times are those at which a
// question was sent that has been answered. The time of an answer would prove nothing, since it
// may have waited in a buffer. A zero time says nothing.
type Contact struct {
	// Touched means that the leader has received all that [Machine.Touched] had to report at
	// this time. A leader does not set it.
	Touched time.Time
	// Quorum means that a quorum followed the leader at this time, so that no leader of a later
	// epoch served yet.
	Quorum time.Time
}

// A learner asks its question, the probe, after each PING that it sends: a REVALIDATE for a session
// that no client has. All leaders answer that, in order. Those of zkctl append how long ago they
// are known to have had a quorum: long ms. In place of the session's timeout, the probe has
// [Config.TreeLimit] in MiB.
const (
	probeSession    = 0
	probeAnswerSize = 8 + 1 + 8
)

// unaskedPing is the zxid of a learner's PING that answers none of the leader.
const unaskedPing = -1

// questions are the packets on a link whose answers prove the contact. For a learner these are its
// probes. For a leader they are NEWLEADER, and each PING after UPTODATE.
type questions struct {
	sent   []time.Time // of those without an answer, oldest first
	joined bool        // the learner has acknowledged NEWLEADER
	served bool        // it was sent UPTODATE
}

func (q *questions) ask() { q.sent = append(q.sent, time.Now()) }

// answered returns when the oldest question was sent, or the zero time if there is none.
func (q *questions) answered() (sent time.Time) {
	if len(q.sent) > 0 {
		sent, q.sent = q.sent[0], q.sent[1:]
	}
	return sent
}

// noteQuestion is called before a leader queues a NEWLEADER, UPTODATE or PING.
func (l *link) noteQuestion(kind zab.Kind) {
	switch q := &l.questions; {
	case kind == zab.UpToDate:
		q.served = true
	case kind == zab.NewLeader, q.served:
		q.ask()
	}
}

// noteAnswer is called for each packet that a leader receives.
func (p *Peer) noteAnswer(l *link, in *packet) {
	q := &l.questions
	switch {
	case in.kind == typeAck && !q.joined && zab.Zxid(in.zxid).Counter() == 0:
		q.joined = true
	case in.kind != typePing || in.zxid == unaskedPing:
		return
	}
	if sent := q.answered(); !sent.IsZero() && l.sid >= 0 {
		p.followed[l.sid] = sent
		p.reportQuorum()
	}
}

// reportQuorum passes a leader's contact to Config.Contact.
func (p *Peer) reportQuorum() {
	if p.cfg.Contact != nil && p.place.Serving {
		p.cfg.Contact(Contact{Quorum: p.lastQuorum()})
	}
}

// lastQuorum returns the latest time at which a quorum is known to have followed this leader.
func (p *Peer) lastQuorum() (last time.Time) {
	members := p.zab.Status().Members
	try := func(t time.Time) {
		if t.After(last) && members.HasQuorum(func(sid zab.Sid) bool { return sid == p.cfg.Self || !p.followed[sid].Before(t) }) {
			last = t
		}
	}
	try(time.Now())
	for _, t := range p.followed {
		try(t)
	}
	return last
}

// beginContact proves the contact at the start of a term, which may end before the first PING.
func (p *Peer) beginContact() {
	l := p.links[p.place.Leader]
	switch {
	case p.cfg.Contact == nil || !p.place.Serving:
	case p.place.Role == zab.Leading:
		p.reportQuorum()
	case l != nil:
		p.pingLeader(l, packet{kind: typePing, zxid: unaskedPing})
	}
}

// pingLeader sends a learner's PING with the sessions that were used, and a probe.
func (p *Peer) pingLeader(l *link, ping packet) {
	var limit int64
	if p.cfg.TreeLimit != nil {
		limit = min((p.cfg.TreeLimit()+1<<20-1)>>20, math.MaxInt32)
	}
	probes := p.cfg.Contact != nil || limit > 0
	if probes {
		l.questions.ask()
	}
	ping.data = appendTouches(p.machine.Touched())
	p.queue(l, outItem{packet: ping})
	if probes {
		p.queue(l, outItem{packet: revalidatePacket(probeSession, int32(limit))})
	}
}

// answerProbe answers a learner's probe.
func (p *Peer) answerProbe(l *link, treeLimit int64) {
	if treeLimit != l.treeLimit && p.cfg.NewTreeLimit != nil {
		p.cfg.NewTreeLimit() // it can ask only after this event
	}
	l.treeLimit = treeLimit
	out := revalidatedPacket(probeSession, false)
	if last := p.lastQuorum(); !last.IsZero() {
		out.data = jute.AppendLong(out.data, time.Since(last).Milliseconds()+1)
	}
	p.queue(l, outItem{packet: out})
}

// probeAnswered passes a learner's contact to Config.Contact.
func (p *Peer) probeAnswered(l *link, answer []byte) {
	sent := l.questions.answered()
	if sent.IsZero() || p.cfg.Contact == nil {
		return
	}
	p.zab.RoundTrip(int(time.Since(sent) / p.cfg.Tick))
	// A leader drops a learner that is silent for syncLimit, and counts the rest once in a tick.
	age := p.cfg.syncTimeout() + p.cfg.TickTime
	switch {
	case p.zab.Status().Members.HasQuorum(func(sid zab.Sid) bool { return sid == p.cfg.Self || sid == l.sid }):
		age = 0
	case len(answer) >= probeAnswerSize:
		ms := binary.BigEndian.Uint64(answer[probeAnswerSize-8:])
		age = time.Duration(min(ms, uint64(time.Hour.Milliseconds()))) * time.Millisecond
	}
	p.cfg.Contact(Contact{Touched: sent, Quorum: sent.Add(-age)})
}
