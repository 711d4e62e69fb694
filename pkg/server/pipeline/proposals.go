package pipeline

import (
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/internal/tuning"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// This file limits the size of each proposal, and of all outstanding ones together. The size of
// the requests does not limit either: "auth" in an ACL becomes all identities of the client, and
// the end of a session lists its ephemerals.

// errTooLong refuses a write whose transaction is longer than Config.MaxTxn.
var errTooLong = fmt.Errorf("%w: the transaction is too long", proto.ErrBadArguments)

// encode returns the bytes of t, which prepare has just returned for w. If they are too many,
// it reverts the changes, and returns an error transaction instead.
func (p *preparer) encode(t *txn.Txn, w *write) []byte {
	data := t.Encode(len(w.Body) + txnRoom)
	if len(data) <= p.maxTxn {
		return data
	}
	p.fail(t, errTooLong)
	return t.Append(nil)
}

// logTooLong reports the last write that was refused for its length; the tree is not locked.
func (p *Pipeline) logTooLong(prep *preparer) {
	if prep.tooLong != 0 {
		p.log.Warn("refused a write whose transaction is too long for the servers; split the multi, shorten its ACLs, or raise jute.maxbuffer on all servers",
			"session", sessionText(prep.tooLong), "limit in bytes", prep.maxTxn)
		prep.tooLong = 0
	}
}

// A window counts the bytes of the proposals that have not been applied. A leader that proposed
// much faster than a quorum acknowledges would fill the queues of all followers, and drop them.
type window struct {
	batches []proposedBatch // oldest first
	bytes   int
}

type proposedBatch struct {
	last  int64 // zxid
	bytes int
}

func (w *window) add(last int64, bytes int) {
	w.batches = append(w.batches, proposedBatch{last, bytes})
	w.bytes += bytes
}

// used returns the bytes of the proposals after the zxid applied.
func (w *window) used(applied int64) int {
	n := 0
	for ; n < len(w.batches) && w.batches[n].last <= applied; n++ {
		w.bytes -= w.batches[n].bytes
	}
	w.batches = slices.Delete(w.batches, 0, n)
	return w.bytes
}

// room returns how many bytes the leader may propose now. If there is no room, resumeWrites
// calls the handler of writes after the next transactions have been applied.
func (p *Pipeline) room(cur *leaderTerm) int {
	size := p.cfg.Tuning.Value(tuning.Window, int(p.memory.limit/2))
	if l := p.diskLimits.Load(); l != nil {
		size = int(min(int64(size), l.Window))
	}
	if room := size - cur.window.used(p.applied.Load()); room > 0 {
		return room
	}
	p.cfg.Tuning.Reach(tuning.Window)
	p.windowFull.Store(true)
	return size - cur.window.used(p.applied.Load()) // they may have been applied before the line above
}

// resumeWrites lets delayed writes go on. Call it after p.applied has changed.
func (p *Pipeline) resumeWrites() {
	if p.windowFull.Load() && p.windowFull.Swap(false) {
		p.writes.Put(prepItem{resume: true})
	}
}
