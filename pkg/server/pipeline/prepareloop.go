package pipeline

import (
	"cmp"
	"time"

	"github.com/zkctl/zkctl/internal/tuning"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// A prepItem is work that is prepared in order: a write or sync, or the begin or end of a
// term in which this server leads.
type prepItem struct {
	begin  *leaderTerm
	end    bool
	resume bool // no work; the window has room again
	write  write
	conn   *Conn // the client's connection, if it is connected to this server
	queued int64 // ns on the pipeline's clock
}

// A leaderTerm is what prepareItems needs for one term.
type leaderTerm struct {
	epoch  int64
	prep   *preparer
	stop   <-chan struct{} // closed when the term ends
	window window
}

func (t *leaderTerm) ended() bool {
	select {
	case <-t.stop:
		return true
	default:
		return false
	}
}

func (p *Pipeline) newPreparer(t *term) *leaderTerm {
	prep := &preparer{
		auth: p.cfg.Auth, quotas: p.newQuotas(), sessions: t.sessions, local: t.local, self: p.cfg.Self,
		kinds: p.kinds(), digests: p.cfg.Digests, noPaths: p.cfg.NoClosePaths, maxTxn: cmp.Or(p.cfg.MaxTxn, 2*jute.DefaultMaxBuffer),
		now: func() int64 { return time.Now().UnixMilli() }, monotonic: p.monotonic, next: int64(t.Next),
	}
	prep.room = room{limit: &p.treeLimit, refused: &p.m.MemoryRefused}
	prep.changes.byPath, prep.changes.lock = make(map[string]*change), preparerLock{p}
	return &leaderTerm{epoch: t.Epoch, prep: prep, stop: t.stop}
}

// prepareItems handles the items of p.writes.
func (p *Pipeline) prepareItems(items []prepItem) {
	p.m.PrepQueueSize.Observe(int64(len(p.delayed) + len(items)))
	if len(p.delayed) == 0 {
		p.delayed = append([]prepItem(nil), p.prepareInOrder(items)...)
		return
	}
	all := append(p.delayed, items...)
	p.delayed = p.prepareInOrder(all)
	if clear(all[:len(all)-len(p.delayed)]); len(p.delayed) == 0 {
		p.delayed = nil
	}
}

// prepareInOrder handles items, and returns those that must wait for room in the window.
func (p *Pipeline) prepareInOrder(items []prepItem) []prepItem {
	for len(items) > 0 {
		switch it := &items[0]; {
		case it.begin != nil:
			p.forgetChanges(p.preparing)
			p.preparing = it.begin
			p.mu.RLock()
			p.preparing.prep.changes.digest = p.tree.Digest()
			p.mu.RUnlock()
			items = items[1:]
		case it.end:
			p.forgetChanges(p.preparing)
			p.preparing = nil
			items = items[1:]
		case it.resume, p.preparing == nil, p.preparing.ended():
			items = items[1:] // no write, or one of a term that has ended
		default:
			room := p.room(p.preparing)
			if room <= 0 {
				return items
			}
			items = items[p.prepareBatch(p.preparing, items, room):]
		}
	}
	return nil
}

// txnRoom is the usual difference in bytes between a transaction and the body of its
// request: header, digest, and the counters that replace those of the request.
const txnRoom = txn.HeaderSize + 32

// partsMemory returns about the memory for the further parts of a decoded multi, until it is applied. It counts in the
// window, because a multi of deletes needs forty times its length.
func (w *write) partsMemory() int { return max(len(w.ops)-1, 0) << 10 }

// decodeBatch decodes the writes at the front of items that are prepared together, and returns their number.
func (p *Pipeline) decodeBatch(items []prepItem, room int) (n int) {
	for ; n < len(items) && n < p.cfg.Tuning.Value(tuning.Batch, applyBatch) && items[n].batched() && room > 0; n++ {
		items[n].write.decode()
		room -= items[n].write.partsMemory()
	}
	return n
}

// prepareBatch handles the writes at the front of items and returns their number. It stops
// after the one whose transaction uses up the room, in bytes.
func (p *Pipeline) prepareBatch(cur *leaderTerm, items []prepItem, room int) int {
	start := p.clock()
	n := p.decodeBatch(items, room)
	p.startBatch(cur.prep, items[:n])
	outstanding := len(cur.prep.changes.order)
	out := make([]zab.Proposal, 0, n)
	var unreadable *prepItem
	bytes := 0
	for n = 0; n < cap(out) && bytes < room; {
		t := p.prepare(cur.prep, &items[n].write)
		if t == nil {
			unreadable = &items[n]
			n++
			break
		}
		data := cur.prep.encode(t, &items[n].write)
		cur.prep.releaseFrame(&items[n].write, t, data)
		out, bytes = append(out, zab.Proposal{Zxid: zab.Zxid(t.Zxid), Data: data}), bytes+len(data)+items[n].write.partsMemory()
		n++
	}
	cur.prep.last.Body, cur.prep.lastSet = nil, txn.SetData{} // they may be large
	cur.prep.changes.release()
	cur.prep.quotas.logWarnings()
	p.logTooLong(cur.prep)
	p.logIncompatible(cur.prep)
	p.m.ChangesQueued.Add(int64(len(cur.prep.changes.order) - outstanding))
	p.countPrepared(items[:n], start)
	if len(out) > 0 {
		cur.window.add(int64(out[len(out)-1].Zxid), bytes)
		start := time.Now()
		p.consensus.Propose(cur.epoch, out)
		p.m.ProposeTime.ObserveN((time.Since(start) / time.Duration(len(out))).Milliseconds(), len(out))
	}
	if unreadable != nil {
		p.refuseUnreadable(cur, unreadable)
		return n
	}
	if n == len(items) || items[n].begin != nil || items[n].end {
		return n
	}
	switch items[n].write.Op {
	case proto.OpSync:
		p.requestSync(cur, &items[n])
		n++
	case proto.OpReconfig:
		p.prepareReconfig(cur, &items[n])
		n++
	}
	return n
}

// prepare calls [preparer.prepare], and measures the preparation of closeSession.
func (p *Pipeline) prepare(prep *preparer, w *write) *txn.Txn {
	if w.Op == proto.OpCloseSession {
		defer p.m.CloseSessionTime.Since(time.Now())
	}
	return prep.prepare(w)
}

// forgetChanges counts the outstanding changes of a finished term as removed.
func (p *Pipeline) forgetChanges(finished *leaderTerm) {
	if finished != nil {
		p.m.ChangesRemoved.Add(int64(len(finished.prep.changes.order)))
	}
}

// refuseUnreadable answers a malformed write, after all earlier writes.
func (p *Pipeline) refuseUnreadable(cur *leaderTerm, it *prepItem) {
	conn, xid := it.conn, it.write.Cxid
	p.consensus.Sync(cur.epoch, p.cfg.Self, func() { p.whenApplied(func() { conn.refuseWrite(xid, proto.ErrMarshalling) }) })
}

// batched reports whether the item is a write that the preparer can handle without the
// order.
func (it *prepItem) batched() bool {
	return it.begin == nil && !it.end && !it.resume && it.write.Op != proto.OpSync && it.write.Op != proto.OpReconfig
}

// requestSync asks the consensus to report when all current proposals have been committed.
func (p *Pipeline) requestSync(cur *leaderTerm, it *prepItem) {
	if it.conn == nil {
		p.consensus.Sync(cur.epoch, it.write.from, nil)
		return
	}
	s := pendingSync{conn: it.conn, xid: it.write.Cxid}
	p.consensus.Sync(cur.epoch, p.cfg.Self, func() { p.completeSync(s) })
}

// completeSync answers a sync after everything committed so far has been applied.
func (p *Pipeline) completeSync(s pendingSync) {
	p.whenApplied(func() { s.conn.synced(s.xid) })
}

// whenApplied calls f after everything committed so far has been applied. It runs like
// Conn.applied.
func (p *Pipeline) whenApplied(f func()) {
	p.applying.PutSoon(applyItem{run: func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		f()
	}})
}

// queueWrite queues a write or sync to be prepared.
func (p *Pipeline) queueWrite(it prepItem) {
	it.queued = int64(p.clock())
	p.m.PrepQueued.Inc()
	p.writes.PutSoon(it)
}

// countPrepared measures writes whose preparation began at start, on the pipeline's clock.
func (p *Pipeline) countPrepared(items []prepItem, start time.Duration) {
	if len(items) == 0 {
		return
	}
	for i := range items {
		p.m.PrepQueueTime.Observe((int64(start) - items[i].queued) / int64(time.Millisecond))
	}
	took := p.clock() - start
	p.m.PrepTime.ObserveN((took / time.Duration(len(items))).Milliseconds(), len(items))
}
