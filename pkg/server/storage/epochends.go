package storage

import (
	"math"
	"slices"

	"github.com/zkctl/zkctl/internal/logwalk"
)

// A learner that gets a snapshot keeps the committed part of its files. Only the leader can say where the learner's last
// epoch has ended, and any server may lead one day. So every server notes the end of each epoch that it logs, and takes
// over those that come with a snapshot. They outlast the logs, in zkctl.reached.

// mostEpochEnds is how many of the latest ends are kept.
const mostEpochEnds = 64

// EpochEnds returns the last zxids of earlier epochs in ascending order. Any goroutine may call it.
func (s *Store) EpochEnds() []int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.reached.ends)
}

// setEpochEnds sets the ends to those in a list that are before the epoch of last. The next writeReached stores them.
func (s *Store) setEpochEnds(list []int64, last int64) {
	var ends []int64
	for _, end := range slices.Sorted(slices.Values(list)) {
		if _, known := logwalk.EndOf(end, ends); !known && int32(end) != 0 && end > 0 && epochOf(end) < epochOf(last) {
			ends = append(ends, end)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reached.ends = ends[max(len(ends)-mostEpochEnds, 0):]
}

// noteEpochEnds notes where the epoch changes in records that follow last in the log. Those in the newest file are not
// stored yet, so Recover notes them again.
func (s *Store) noteEpochEnds(last int64, records ...Record) {
	for _, r := range records {
		if epochOf(r.Zxid) > epochOf(last) {
			s.setEpochEnds(append(s.EpochEnds(), last), r.Zxid)
		}
		last = r.Zxid
	}
}

// committedBefore returns the zxid up to which the files are known to be a part of the history in a snapshot, or 0.
func (s *Store) committedBefore(sent logwalk.FromLeader, zxid int64) int64 {
	if !s.o.Member || s.rejoin || !s.origin.sameAs(sent) {
		return 0
	}
	if epochOf(s.last) != epochOf(zxid) && int32(s.last) == 0 { // nothing shows that this epoch had a quorum
		return 0
	}
	return max(logwalk.Committed(s.last, zxid, s.reached.ends, sent.EpochEnds()), 0)
}

// sameAs reports whether equal zxids mean equal transactions here and in a leader's history. The number of the history
// shows that. After a migration from Apache ZooKeeper there may be none, and the one that a leader would derive from the
// tree takes its place. A leader of Apache ZooKeeper is never trusted, since a backup restored there has the same.
func (o Origin) sameAs(sent logwalk.FromLeader) bool {
	numbered := func(n uint64) bool { return n != 0 && n != math.MaxUint64 }
	if o.Alone || numbered(o.Database) && o.Proposed == 0 {
		return !o.Alone
	}
	own, leaders := sent.HistoryIDs()
	if numbered(o.Database) {
		own = o.Database
	}
	if numbered(o.Proposed) {
		leaders = o.Proposed
	}
	return sent.EpochEnds() != nil && own != 0 && own == leaders
}
