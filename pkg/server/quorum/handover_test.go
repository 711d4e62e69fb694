package quorum

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/server/zab"
)

// longTicks gives a busy machine time for the steps of a hand-over, whose limits are parts of a tick.
func (e *ensemble) longTicks() {
	for _, s := range e.servers {
		s.cfg.TickTime, s.cfg.InitLimit, s.cfg.SyncLimit = 5*time.Second, 2, 2
	}
}

// leaderOf returns the leader when its status, which HandOver reads, shows that many followers.
func (e *ensemble) leaderOf(followers int) *server {
	e.t.Helper()
	leader := e.leader()
	waitFor(e.t, "the leader's status has its followers", func() bool { return leader.peer.Status().SyncedFollowers == followers })
	return leader
}

// Each voter can take over the lead from the others, in the next epoch and with everything
// that was committed.
func TestHandOver(t *testing.T) {
	e := newEnsemble(t, 3, 1)
	e.longTicks()
	e.start(e.all()...)
	leader := e.leaderOf(2)
	for i, to := range []zab.Sid{1, 2, 3, 1} {
		if to == leader.self {
			continue
		}
		e.write(leader, 5, fmt.Sprint("before ", i))
		epoch := view(leader.memory, func() int64 { return leader.term.Epoch })
		began := time.Now()
		if err := leader.peer.HandOver(t.Context(), to, false); err != nil {
			t.Fatalf("server %d to %d: %v", leader.self, to, err)
		}
		successor := e.servers[to]
		waitFor(t, "the successor leads", func() bool {
			return view(successor.memory, func() bool { return successor.term.Role == zab.Leading && successor.term.Serving })
		})
		t.Logf("server %d leads after %v", to, time.Since(began))
		leader = e.leaderOf(2)
		if got := view(leader.memory, func() int64 { return leader.term.Epoch }); leader.self != to || got != epoch+1 {
			t.Fatalf("server %d leads epoch %d, want %d and %d", leader.self, got, to, epoch+1)
		}
		t.Logf("all serve after %v", time.Since(began))
	}
	e.write(leader, 5, "after")
}

// A successor whose disk needs longer than one question waits still takes over.
func TestHandOverToSlowDisk(t *testing.T) {
	e := newEnsemble(t, 3, 0)
	e.start(e.all()...)
	leader := e.leaderOf(2)
	next := e.followers(leader)[0]
	hold := make(chan struct{})
	next.mu.Lock()
	next.holdSync = hold
	next.mu.Unlock()
	leader.propose([]byte("slow"))
	waitFor(t, "the sync begins", func() bool { return view(next.memory, func() bool { return next.held > 0 }) })
	time.AfterFunc(2*next.cfg.TickTime, func() { close(hold) }) // the duration of the sync
	if err := leader.peer.HandOver(t.Context(), next.self, false); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "the successor leads", func() bool {
		return view(next.memory, func() bool { return next.term.Role == zab.Leading && next.term.Serving })
	})
}

// A leader that stops hands over to a voter, if the others are a quorum without it.
func TestHandOverBeforeStop(t *testing.T) {
	e := newEnsemble(t, 3, 0)
	e.longTicks()
	e.start(e.all()...)
	leader := e.leaderOf(2)
	epoch := view(leader.memory, func() int64 { return leader.term.Epoch })
	if err := leader.peer.HandOver(t.Context(), zab.None, true); err != nil {
		t.Fatal(err)
	}
	e.halt(leader)
	next := e.leader()
	if got := view(next.memory, func() int64 { return next.term.Epoch }); got != epoch+1 {
		t.Errorf("epoch %d after %d", got, epoch)
	}
	e.start(leader.self)
	next = e.leader()
	for _, s := range e.followers(next) {
		e.halt(s)
	}
	waitFor(t, "the leader has lost its followers", func() bool { return next.peer.Status().SyncedFollowers == 0 })
	if err := next.peer.HandOver(t.Context(), zab.None, true); !errors.Is(err, zab.ErrSuccessor) && !errors.Is(err, zab.ErrNotLeader) {
		t.Errorf("without a quorum of others: error %v", err)
	}
}

// A server that cannot take over leaves the leader as it is.
func TestHandOverRefused(t *testing.T) {
	e := newEnsemble(t, 3, 1)
	e.start(1, 2, 4)
	leader := e.leaderOf(1)
	for _, to := range []zab.Sid{3, 4, 9, leader.self} {
		if err := leader.peer.HandOver(t.Context(), to, false); !errors.Is(err, zab.ErrSuccessor) {
			t.Errorf("server %d: error %v", to, err)
		}
	}
	if err := e.followers(leader)[0].peer.HandOver(t.Context(), leader.self, false); !errors.Is(err, zab.ErrNotLeader) {
		t.Errorf("a follower: error %v", err)
	}
	e.write(leader, 1, "still leads")
}

// With a follower of Apache ZooKeeper, which ignores the question, one of our servers can
// still take over, and Apache's follows it. Apache's cannot take over.
func TestHandOverBesideJava(t *testing.T) {
	e := newEnsemble(t, 3, 0)
	j1 := e.java(t, 1)
	e.start(2, 3)
	leader := e.leader()
	j1.start()
	waitFor(t, "Apache's server follows", j1.serves("follower"))
	if err := leader.peer.HandOver(t.Context(), 1, false); !errors.Is(err, zab.ErrSuccessor) {
		t.Errorf("to Apache's server: error %v", err)
	}
	if err := leader.peer.HandOver(t.Context(), zab.None, true); !errors.Is(err, zab.ErrSuccessor) {
		t.Errorf("before a stop, with too few others: error %v", err)
	}
	if !leader.serving() || !j1.serves("follower")() {
		t.Fatal("a refused hand-over interrupts the service")
	}
	next := e.servers[2+3-leader.self]
	if err := leader.peer.HandOver(t.Context(), next.self, false); err != nil {
		t.Fatal(err)
	}
	if now := e.leader(); now != next {
		t.Errorf("server %d leads, want %d", now.self, next.self)
	}
	waitFor(t, "Apache's server follows the new leader", func() bool {
		return j1.serves("follower")() && next.peer.Status().SyncedFollowers == 2
	})
}
