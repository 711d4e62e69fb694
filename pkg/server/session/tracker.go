package session

import (
	"cmp"
	"slices"
	"sync"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// Tracker keeps the expiry time and the owner of sessions. Time is divided into ticks: a
// session expires at the end of the tick in which its timeout ends, together with all
// others of that tick (ExpiryQueue.java). It is safe for concurrent use.
//
// O identifies the owner, the server whose client connection uses a session: a learner, or
// a value for the leader's own connections.
type Tracker[O comparable] struct {
	tick int64

	mu       sync.Mutex
	sessions map[int64]*tracked[O]
	buckets  map[int64]*tracked[O] // by time of expiry; heads of lists
	next     int64                 // no bucket is earlier; 0 if there was none yet
}

// tracked is a session; prev and next link it in its bucket.
type tracked[O comparable] struct {
	id         int64
	made       int32 // timeout with which it was added
	timeout    int32
	closing    bool
	owner      O
	owned      bool
	expiry     int64 // its bucket; 0 if it is in none
	prev, next *tracked[O]
}

// NewTracker returns a Tracker without sessions; tick is in ms and must be positive.
func NewTracker[O comparable](tick int64) *Tracker[O] {
	return &Tracker[O]{
		tick:     max(tick, 1),
		sessions: make(map[int64]*tracked[O]), buckets: make(map[int64]*tracked[O]),
	}
}

// Add starts to track a session, with its full timeout (ms) from now on. If it is already
// tracked, it is touched.
func (t *Tracker[O]) Add(id int64, timeout int32, now int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.sessions[id]
	if s == nil {
		s = &tracked[O]{id: id, made: timeout}
		t.sessions[id] = s
	}
	if !s.closing {
		t.touch(s, timeout, now)
	}
}

// Touch records that a session was used, and sets its timeout (ms). It returns false, and
// has no effect, if the session is unknown or closing.
func (t *Tracker[O]) Touch(id int64, timeout int32, now int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.sessions[id]
	if s == nil || s.closing {
		return false
	}
	t.touch(s, timeout, now)
	return true
}

// TouchBy is Touch on behalf of an owner. It also returns false if the session has another
// owner now. The session then keeps its timeout, which the former owner does not know. The touch
// still counts, because that server has answered a client.
func (t *Tracker[O]) TouchBy(owner O, id int64, timeout int32, now int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.sessions[id]
	if s == nil || s.closing {
		return false
	}
	if s.owned && s.owner != owner {
		t.touch(s, s.timeout, now)
		return false
	}
	t.touch(s, timeout, now)
	return true
}

func (t *Tracker[O]) touch(s *tracked[O], timeout int32, now int64) {
	s.timeout = timeout
	expiry := t.roundUp(now + int64(timeout))
	if expiry == s.expiry {
		return
	}
	t.unlink(s)
	s.expiry = expiry
	if head := t.buckets[expiry]; head != nil {
		s.next, head.prev = head, s
	}
	t.buckets[expiry] = s
	if t.next == 0 || expiry < t.next {
		t.next = expiry
	}
}

// Postpone lets all sessions expire at least ms later, but not later than if they were touched now.
func (t *Tracker[O]) Postpone(ms, now int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range t.sessions {
		if !s.closing {
			t.touch(s, s.timeout, min(s.expiry-1+ms-int64(s.timeout), now))
		}
	}
}

// roundUp returns the end of the tick that contains at. It is always later than at.
func (t *Tracker[O]) roundUp(at int64) int64 { return (at/t.tick + 1) * t.tick }

// unlink removes a session from its bucket.
func (t *Tracker[O]) unlink(s *tracked[O]) {
	switch {
	case s.expiry == 0:
		return
	case s.prev != nil:
		s.prev.next = s.next
	case s.next != nil:
		t.buckets[s.expiry] = s.next
	default:
		delete(t.buckets, s.expiry)
	}
	if s.next != nil {
		s.next.prev = s.prev
	}
	s.prev, s.next, s.expiry = nil, nil, 0
}

// SetClosing marks a session that is being closed. Requests for it fail, and it can be
// neither touched nor expire. It returns false for an unknown session.
func (t *Tracker[O]) SetClosing(id int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.sessions[id]
	if s == nil {
		return false
	}
	s.closing = true
	t.unlink(s)
	return true
}

// Remove stops tracking a session.
func (t *Tracker[O]) Remove(id int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.sessions[id]; s != nil {
		t.unlink(s)
		delete(t.sessions, id)
	}
}

// Expired returns the sessions that have expired at now, sorted, and marks them as closing.
func (t *Tracker[O]) Expired(now int64) []int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.next == 0 || t.next > now {
		return nil
	}
	var ids []int64
	next := int64(0)
	for expiry := range t.buckets {
		if expiry > now && (next == 0 || expiry < next) {
			next = expiry
		}
	}
	for expiry, s := range t.buckets {
		for expiry <= now && s != nil {
			ids = append(ids, s.id)
			after := s.next
			s.closing = true
			t.unlink(s)
			s = after
		}
	}
	t.next = next
	slices.Sort(ids)
	return ids
}

// Next returns the earliest time at which [Tracker.Expired] can return sessions, and false
// if no session can expire.
func (t *Tracker[O]) Next() (int64, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.next, t.next != 0
}

// SetOwner sets the owner of a session after its client has connected there. The error is
// [proto.ErrSessionExpired] for a session that is unknown or closing.
func (t *Tracker[O]) SetOwner(id int64, owner O) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.sessions[id]
	if s == nil || s.closing {
		return proto.ErrSessionExpired
	}
	s.owner, s.owned = owner, true
	return nil
}

// CheckOwner checks that a request for the session may come from owner. The first request
// sets the owner. The error is [proto.ErrSessionExpired] for a session that is unknown or
// closing, and [proto.ErrSessionMoved] if it has another owner.
func (t *Tracker[O]) CheckOwner(id int64, owner O) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.sessions[id]
	if s == nil || s.closing {
		return proto.ErrSessionExpired
	}
	return s.check(owner)
}

func (s *tracked[O]) check(owner O) error {
	if !s.owned {
		s.owner, s.owned = owner, true
	}
	if s.owner != owner {
		return proto.ErrSessionMoved
	}
	return nil
}

// Use combines [Tracker.Touch] and [Tracker.CheckOwner]. It also touches a session that has
// moved.
func (t *Tracker[O]) Use(id int64, timeout int32, now int64, owner O) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.sessions[id]
	if s == nil || s.closing {
		return proto.ErrSessionExpired
	}
	t.touch(s, timeout, now)
	return s.check(owner)
}

// Alive reports whether a session is known and not closing.
func (t *Tracker[O]) Alive(id int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.sessions[id]
	return s != nil && !s.closing
}

// Known reports whether a session is tracked, closing or not.
func (t *Tracker[O]) Known(id int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.sessions[id] != nil
}

// made returns the timeout (ms) with which a session was added, if it is alive.
func (t *Tracker[O]) made(id int64) (timeout int32, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.sessions[id]
	if s == nil || s.closing {
		return 0, false
	}
	return s.made, true
}

// Len returns the number of tracked sessions, including closing ones.
func (t *Tracker[O]) Len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.sessions)
}

// Bucket is a set of sessions, sorted, that expire at the same time. At is in ms of the
// caller's clock.
type Bucket struct {
	At  int64
	IDs []int64
}

// Buckets returns the sessions by expiry time, earliest first, for the command dump.
func (t *Tracker[O]) Buckets() []Bucket {
	t.mu.Lock()
	list := make([]Bucket, 0, len(t.buckets))
	for at, s := range t.buckets {
		b := Bucket{At: at}
		for ; s != nil; s = s.next {
			b.IDs = append(b.IDs, s.id)
		}
		list = append(list, b)
	}
	t.mu.Unlock()
	for _, b := range list {
		slices.Sort(b.IDs)
	}
	slices.SortFunc(list, func(a, b Bucket) int { return cmp.Compare(a.At, b.At) })
	return list
}
