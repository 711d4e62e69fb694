package simulation

import (
	"time"

	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// contact is what a server knows of the times at which its peers were there.
// The driver finds that out with the same packets as package quorum, but the
// packets carry the times.
type contact struct {
	asked    time.Time             // learner: when the leader sent the last NEWLEADER or PING
	followed map[zab.Sid]time.Time // leader: the last such time that each learner has confirmed
}

// stamp adds the time of a question to an item that is about to be sent.
func (s *server) stamp(it *item) {
	switch kind, leading := it.packet.Kind, s.place.Role == zab.Leading; {
	case leading && (kind == zab.NewLeader || kind == zab.Ping):
		it.asked = time.Now()
	case !leading && (kind == zab.Ack || kind == zab.Ping):
		it.asked = s.contact.asked
	}
}

// withTouches adds the used sessions and a probe to a learner's item.
func (s *server) withTouches(it item) item {
	it.touches, it.probe = s.pipe.Touched(), &quorum.Contact{Touched: time.Now()}
	return it
}

// beginContact proves the contact at the start of a term.
func (s *server) beginContact() {
	if s.place.Role == zab.Leading {
		s.pipe.Contact(quorum.Contact{Quorum: s.lastQuorum()})
	} else {
		s.toLeader(s.withTouches(item{}))
	}
}

// noteFollower records a learner's answer to a question.
func (s *server) noteFollower(from zab.Sid, it item) {
	if it.asked.IsZero() || s.place.Role != zab.Leading {
		return
	}
	if s.contact.followed == nil {
		s.contact.followed = map[zab.Sid]time.Time{}
	}
	if s.contact.followed[from] = it.asked; s.place.Serving {
		s.pipe.Contact(quorum.Contact{Quorum: s.lastQuorum()})
	}
}

// lastQuorum returns the latest time at which a quorum is known to have
// followed this leader.
func (s *server) lastQuorum() (last time.Time) {
	members := s.peer.Status().Members
	try := func(t time.Time) {
		if t.After(last) && members.HasQuorum(func(sid zab.Sid) bool { return sid == s.sid || !s.contact.followed[sid].Before(t) }) {
			last = t
		}
	}
	try(time.Now())
	for _, t := range s.contact.followed {
		try(t)
	}
	return last
}

// probeAnswered passes a learner's contact to its pipeline.
func (s *server) probeAnswered(c quorum.Contact) {
	if s.peer.Status().Members.HasQuorum(func(sid zab.Sid) bool { return sid == s.sid || sid == s.place.Leader }) {
		c.Quorum = c.Touched
	}
	s.pipe.Contact(c)
}
