package logwalk

// FromLeader is a snapshot that a learner has received. The files that it replaces may have committed transactions.
type FromLeader interface {
	// EpochEnds returns the last committed zxids of earlier epochs in ascending order, as far as the leader knows them. It
	// is nil for a leader that tells nothing, such as one of Apache ZooKeeper.
	EpochEnds() []int64
	// HistoryIDs returns those of the learner's tree and of the snapshot. They stand in for a history's missing number.
	HistoryIDs() (own, sent uint64)
}

// Committed returns the zxid up to which a log is part of the history in a leader's snapshot. The log ends at last, and
// both have the same origin. own and told say where epochs have ended for the log and for the leader. A result with the
// counter 0 stands for the start of that epoch.
func Committed(last, snapshot int64, own, told []int64) int64 {
	committed := last >> 32 << 32 // a leader proposes only after the earlier epochs are committed
	if _, known := EndOf(last, told); known || last>>32 == snapshot>>32 {
		committed = last
	}
	for _, end := range told {
		mine, known := EndOf(end, own) // it differs only if an operator has made the ensemble go back
		switch {
		case end>>32 == last>>32:
			committed = min(committed, end)
		case known && mine != end:
			committed = min(committed, mine, end)
		}
	}
	return min(committed, snapshot)
}

// EndOf returns the first of ends that is in the epoch of a zxid.
func EndOf(zxid int64, ends []int64) (end int64, known bool) {
	for _, end := range ends {
		if end>>32 == zxid>>32 {
			return end, true
		}
	}
	return 0, false
}
