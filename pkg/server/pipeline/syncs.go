package pipeline

import "sync"

// A syncQueue holds the syncs that a learner has forwarded, oldest first. The leader's
// answers do not identify them (Learner.java, pendingSyncs).
type syncQueue struct {
	mu    sync.Mutex
	items []pendingSync
}

type pendingSync struct {
	conn *Conn
	xid  int32
}

// push adds s and calls send before another sync can be added. The queue therefore has the
// order in which the leader receives the syncs.
func (q *syncQueue) push(s pendingSync, send func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.items = append(q.items, s)
	send()
}

func (q *syncQueue) pop() (pendingSync, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.items) == 0 {
		return pendingSync{}, false
	}
	s := q.items[0]
	q.items = q.items[1:]
	return s, true
}
