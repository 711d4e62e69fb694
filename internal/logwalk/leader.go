package logwalk

// FromLeader is a snapshot that a learner has received. The files that it replaces may have committed transactions.
type FromLeader interface {
	// EpochEnds returns the last committed zxids of earlier epochs, as far as the leader has told them.
	EpochEnds() []int64
}

// Committed returns the zxid up to which a log is part of the history in a leader's snapshot. The log ends at last, which
// is before the snapshot, and both have the same origin. A result with the counter 0 stands for the start of that epoch.
func Committed(last, snapshot int64, epochEnds []int64) int64 {
	if last>>32 == snapshot>>32 {
		return last
	}
	for _, end := range epochEnds {
		if end>>32 == last>>32 {
			return min(end, last)
		}
	}
	return last >> 32 << 32 // a leader proposes only after the earlier epochs are committed
}
