package zab

// A server whose disk hangs leaves the work to the others, if they have shown that they can do it. A
// leader hands over, and a learner leaves. It then sends no vote until the disk works again, so it is
// not elected, and does not help to elect a server that lacks what it has acknowledged.

// stallAfter is the number of heartbeats after which a disk counts as hanging.
const stallAfter = 12

// diskWatch measures the disk work that is not durable yet, in ticks.
type diskWatch struct {
	appended uint64 // mark of the last append
	waited   int    // since the disk last finished anything, while it has work
	awaited  Zxid   // a proposal for which it has waited; 0 if there is none
	needed   int    // the part of waited in which the others had not committed that, or committed nothing more
	last     Zxid   // committed at the last tick
	stuck    int    // for how long proposals have waited without a commit
	stalled  bool
	retreats int // how often this server has given up leading before it served, since it last served
}

// stallLimit grows with each retreat, so that servers whose disks are all slow still get a leader.
func (p *Peer) stallLimit() int { return p.heartbeats(stallAfter) << min(p.disk.retreats, 8) }

// joins reports whether this is a learner that may be writing a large snapshot.
func (p *Peer) joins() bool { return p.following != nil && p.following.stage != inService }

func (p *Peer) diskSlow() bool {
	return p.disk.stalled || !p.joins() && p.disk.waited > p.heartbeats(2*stallAfter)
}

// allDisksWait reports whether the ensemble waits for this server's disk as much as for those of others.
func (p *Peer) allDisksWait() bool { return p.disk.waited > 0 && p.disk.waited == p.disk.needed }

// diskProgressed is called when more work has become durable.
func (p *Peer) diskProgressed() {
	d := &p.disk
	returns := d.stalled && p.election != nil
	d.waited, d.awaited, d.needed, d.stalled = 0, 0, 0, false
	if returns {
		p.startElection()
	}
}

// measureDisk counts a tick.
func (p *Peer) measureDisk() {
	d := &p.disk
	if d.stuck++; d.last != p.history.committed || len(p.history.pending) == 0 {
		d.last, d.stuck = p.history.committed, 0
	}
	if p.out.disk <= p.durable {
		return
	}
	if d.waited++; d.awaited == 0 && d.appended > p.durable {
		d.awaited = p.history.logged
	}
	if d.awaited == 0 || d.awaited > p.history.committed || d.stuck > p.heartbeats(suspectAfter) {
		d.needed = d.waited
	}
}

// tickDisk gives up this server's role if its disk hangs.
func (p *Peer) tickDisk() {
	const why = "the disk of this server does not finish its writes"
	d := &p.disk
	p.measureDisk()
	if !d.stalled && d.waited <= p.stallLimit() || !p.hasQuorum(func(sid Sid) bool { return sid != p.cfg.Self && p.beating(sid) }) {
		return
	}
	switch {
	case p.election != nil:
		d.stalled = true
	case p.joins() && !d.stalled:
	case p.place.Serving && d.waited-d.needed <= p.stallLimit()+min(2*d.needed, p.cfg.SyncLimit): // the others are not much faster
	case p.leading != nil && p.place.Serving:
		d.stalled = true
		_ = p.HandOver(None, true) // if that is not possible now, it is tried again
	default:
		if d.stalled = true; p.leading != nil {
			d.retreats++
		}
		p.lookBecause(why)
	}
}
