package quorum

import (
	"sync"

	"github.com/zkctl/zkctl/pkg/server/zab"
)

// maxBurst is the greatest number of packets in a burst.
const maxBurst = 256

// A burst is packets that have arrived together. They are one event for the loop.
type burst struct {
	packets []packet
	with    received // of a SNAP or TRUNC, which is alone in its burst
}

// received is what the reader of a link knows about a packet before the loop processes it.
type received struct {
	staged Staged // for SNAP: the snapshot
	unable bool   // for TRUNC: the disk has no history that ends at its zxid
}

// A linkReader is the state of [Peer.read].
type linkReader struct {
	p       *Peer
	l       *link
	burst   *burst    // read, and not passed to the loop yet
	spare   sync.Pool // of *burst
	helping bool
}

// read passes the packets of a link to the loop until the link ends. It does the loop's work
// for them before it waits for more, but never the machine's.
func (p *Peer) read(l *link, limit int) error {
	r := &linkReader{p: p, l: l, burst: new(burst)}
	defer r.pause()
	var scanner packetScanner
	for {
		if !r.awaitMachine() {
			return nil
		}
		var err error
		if r.burst.packets, err = scanner.scan(l.in, limit, r.burst.packets); err != nil {
			return err
		}
		if len(r.burst.packets) == maxBurst {
			if !r.pass() {
				return nil
			}
			continue
		}
		if !r.pause() {
			return nil
		}
		in, err := l.nextPacket(limit)
		if err != nil {
			return err
		}
		if in.kind != typeSnap && in.kind != typeTrunc {
			r.burst.packets = append(r.burst.packets, in)
		} else if open, err := r.passRebase(in); !open {
			return err
		}
	}
}

// passRebase prepares a SNAP or TRUNC, which may take long, and passes it to the loop.
func (r *linkReader) passRebase(in packet) (open bool, err error) {
	if !r.pause() {
		return false, nil
	}
	var with received
	if in.kind == typeTrunc {
		with.unable = !r.p.machine.CanTruncate(zab.Zxid(in.zxid))
	} else if with.staged, err = r.l.readSnapshot(r.p.machine); err != nil {
		return false, err
	}
	if staged, ok := with.staged.(epochEndsTaker); ok {
		staged.TakeEpochEnds(epochEndsIn(in.data))
	}
	r.burst.packets, r.burst.with = append(r.burst.packets, in), with
	return r.pass(), nil
}

// pass passes the burst to the loop; it returns false if the loop has ended.
func (r *linkReader) pass() bool {
	b := r.burst
	if len(b.packets) == 0 {
		return true
	}
	r.l.countReceived(b.packets)
	if r.burst, _ = r.spare.Get().(*burst); r.burst == nil {
		r.burst = new(burst)
	}
	if !r.helping {
		r.helping = true
		r.p.helpers.Enter(false)
	}
	open := r.p.inbox.putWhenRoom(len(b.packets), func() {
		for i := range b.packets {
			r.p.receive(r.l, &b.packets[i], b.with)
		}
		clear(b.packets)
		*b = burst{packets: b.packets[:0]}
		r.spare.Put(b)
	})
	if !open {
		discard(b.with.staged)
	}
	return open
}

// pause is pass before the reader waits. It also processes the events in the inbox.
func (r *linkReader) pause() bool {
	open := r.pass()
	if r.helping {
		r.helping = false
		r.p.inbox.leave()
	}
	return open
}

func (l *link) countReceived(packets []packet) {
	requests := int64(0)
	for i := range packets {
		if packets[i].kind == typeRequest {
			requests++
		}
	}
	l.received.Add(int64(len(packets)))
	l.requests.Add(requests)
}
