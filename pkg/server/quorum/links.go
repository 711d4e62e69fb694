package quorum

import (
	"errors"
	"math"
	"time"

	"github.com/zkctl/zkctl/pkg/server/zab"
)

// startLink registers a link and starts its goroutines. First is a packet that was already
// read from it. Without one, the link is the one that was dialed to the leader.
func (p *Peer) startLink(l *link, first ...zab.Packet) {
	p.links[l.sid] = l
	p.noteOldLearners()
	l.conn.moved = func() {
		p.inbox.put(func() {
			if p.links[l.sid] == l {
				p.zab.Heard(l.sid)
			}
		})
	}
	// A learner accepts whatever the leader has logged. Otherwise it could never join again.
	limit := math.MaxInt32
	if p.place.Role == zab.Leading {
		limit = p.cfg.MaxPacket
		key := sidKey(l.sid)
		l.queued = func(n int, waited time.Duration) {
			p.cfg.Metrics.LearnerQueue.Observe(key, int64(n))
			p.cfg.Metrics.LearnerQueueTime.Observe(key, waited.Milliseconds())
		}
	}
	ended := func(err error) { p.inbox.put(func() { p.drop(l, err) }) }
	p.running.Go(func() { ended(l.write(p.ctx)) })
	p.running.Go(func() { ended(p.read(l, limit)) })
	for _, in := range first {
		l.ownLearner = in.Sender != nil
		p.step(l, &in)
	}
}

// receive processes a packet of the quorum port.
func (p *Peer) receive(l *link, in *packet, with received) {
	staged := with.staged
	if p.links[l.sid] != l {
		discard(staged)
		return
	}
	if l.conn.arrived.Load() {
		p.noteArrivals()
	}
	if err := p.relay(l, in); err != nil {
		p.drop(l, err)
		return
	}
	var message zab.Packet
	ok, err := toZab(in, &message)
	switch {
	case err != nil:
		p.drop(l, err)
		return
	case !ok:
		return
	}
	if err := p.addMembers(&message, in, staged); err != nil {
		p.drop(l, err)
		return
	}
	if message.Kind == zab.LeaderInfo {
		l.ownLeader = message.Sender != nil
	}
	message.Unable = with.unable
	p.staged = staged
	p.step(l, &message)
	if staged != nil {
		p.settle()
		discard(p.staged) // unless it is being installed
		p.staged = nil
	}
	if message.Kind == zab.Propose {
		p.limitBatch(len(message.Data))
	}
}

// limitBatch hands the proposals to the disk before they exceed its batch. It cannot report a part of a job as durable.
func (p *Peer) limitBatch(bytes int) {
	p.unsettled += int64(bytes)
	if limit := p.disk.batchLimit(); limit > 0 && p.unsettled >= limit {
		p.settle()
	}
}

// step passes a packet to zab.
func (p *Peer) step(l *link, in *zab.Packet) {
	in.From, in.To = l.sid, p.cfg.Self
	p.received(in)
	err := p.zab.Step(*in)
	if err == nil {
		return
	}
	p.log.Warn("packet refused", "from", l.sid, "packet", in.Kind.String(), "zxid", in.Zxid.String(), "err", err)
	if errors.Is(err, zab.ErrCloseLink) && p.links[l.sid] == l {
		p.hangup(l.sid)
	}
}

// closeLinks closes all links, and everything that depends on them.
func (p *Peer) closeLinks() {
	p.giveUpDialling()
	for sid := range p.links {
		p.hangup(sid)
	}
	p.syncs = nil
}

// hangup closes the link to a server, or cancels dialing it, without informing zab.
func (p *Peer) hangup(sid zab.Sid) {
	if d := p.dialling; d != nil && d.sid == sid {
		p.giveUpDialling()
	}
	if l := p.links[sid]; l != nil {
		delete(p.links, sid)
		p.noteOldLearners()
		p.close(l)
	}
}

// close closes a link, and measures how long that takes.
func (p *Peer) close(l *link) {
	defer p.cfg.Metrics.LinkCloseTime.Since(time.Now())
	l.close()
}

// drop closes a link after an error on either side, and informs zab.
func (p *Peer) drop(l *link, err error) {
	if p.links[l.sid] != l {
		return
	}
	delete(p.links, l.sid)
	p.noteOldLearners()
	p.close(l)
	if benign(err) {
		p.log.Info("link ended", "with", l.sid)
	} else {
		p.log.Warn("link ended", "with", l.sid, "err", err)
	}
	p.zab.LinkDown(l.sid)
}

// errTooSlow is the reason for dropping a learner.
var errTooSlow = errors.New("the learner is too slow: its queue is full")
