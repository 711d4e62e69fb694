package quorum

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/server/zab"
)

// contacts has the latest times that each server has reported.
type contacts struct {
	mu   sync.Mutex
	last map[zab.Sid]Contact
}

// contacts makes all servers report their contact; call it before they start.
func (e *ensemble) contacts() *contacts {
	all := &contacts{last: map[zab.Sid]Contact{}}
	for sid, s := range e.servers {
		s.cfg.Contact = func(c Contact) {
			all.mu.Lock()
			defer all.mu.Unlock()
			if !c.Quorum.Before(all.last[sid].Quorum) {
				all.last[sid] = c
			}
		}
	}
	return all
}

func (c *contacts) of(s *server) Contact {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last[s.self]
}

// A leader that has lost its quorum goes on for a while, and so do the learners that it has left.
// None of them may report a quorum for that time.
func TestContact(t *testing.T) {
	e := newEnsemble(t, 5, 1)
	for _, s := range e.servers {
		s.cfg.SyncLimit = 10 // the test waits for it
	}
	contacts, network := e.contacts(), e.mesh()
	e.start(e.all()...)
	leader := e.leader()
	learners := e.followers(leader)
	follower, observer := learners[0], learners[4]
	touch := Touch{Session: 7, Timeout: 4000}
	view(follower.memory, func() bool { follower.touched = []Touch{touch}; return true })
	began := time.Now()
	waitFor(t, "all prove the contact", func() bool {
		return !slices.ContainsFunc(append(learners, leader), func(s *server) bool { return !contacts.of(s).Quorum.After(began) })
	})
	if !contacts.of(follower).Touched.After(began) || !view(leader.memory, func() bool { return slices.Contains(leader.heard, touch) }) {
		t.Errorf("the follower reports %+v, but the leader does not have its touch", contacts.of(follower))
	}
	for _, s := range learners[1:4] {
		network.between(s.self, (*proxy).freeze)
	}
	lost := time.Now()
	waitFor(t, "the leader gives up", func() bool { return !leader.serving() })
	for _, s := range []*server{leader, follower, observer} {
		if c := contacts.of(s); c.Quorum.After(lost) {
			t.Errorf("server %d reports a quorum %v after its loss", s.self, c.Quorum.Sub(lost))
		}
	}
}

// Apache's leader answers probes, too.
func TestContactWithJava(t *testing.T) {
	e := newEnsemble(t, 3, 0)
	contacts := e.contacts()
	j := e.java(t, 3)
	j.start()
	e.start(1)
	waitFor(t, "Apache's server leads", j.serves("leader"))
	for range 3 {
		began := time.Now()
		waitFor(t, "the follower proves the contact", func() bool {
			c := contacts.of(e.servers[1])
			return c.Touched.After(began) && c.Quorum.After(began)
		})
	}
}
