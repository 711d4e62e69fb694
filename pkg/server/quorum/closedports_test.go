package quorum

import (
	"slices"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/server/zab"
)

// A voter that restarts sends no notification to an observer. So the observer does not hear whether it still keeps its
// quorum port open.
func TestObserverReportsPortOfRestartedVoter(t *testing.T) {
	const heartbeat = 2 * time.Second
	for name, keepsOpen := range map[string]bool{"with fast failover": true, "without it": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := newEnsemble(t, 3, 1)
			for _, s := range e.servers {
				s.cfg.Heartbeat, s.cfg.KeepRoster = heartbeat, func(zab.Roster) error { return nil }
			}
			e.start(1, 2) // the observer must hear from both to find the leader
			voter := e.followers(e.leader())[0]
			e.start(4)
			e.serveAll()
			e.start(3)
			e.serveAll()
			observer, id := e.servers[4].peer, int(voter.self)
			isOpen := func() bool { return slices.Contains(observer.Status().Links.Open, id) }
			waitFor(t, "the observer reaches the port", isOpen)

			if e.halt(voter); !keepsOpen {
				voter.cfg.Heartbeat = 0
			}
			waitFor(t, "the observer loses the voter", func() bool { return !observer.canTry(voter.self) })
			observer.checkPorts()
			e.start(voter.self)
			e.serveAll()
			waitFor(t, "the observer connects again", func() bool { return !observer.election.lost(voter.self) })
			if keepsOpen {
				waitFor(t, "the observer reaches the port again", isOpen)
				closed := make(chan struct{})
				voter.peer.inbox.put(func() { closeAll(*voter.peer.acceptor.listeners.Load()); close(closed) })
				<-closed
			}

			observer.checkPorts()
			observer.checkPorts()
			if got := observer.Status().Links.Closed; slices.Contains(got, id) != keepsOpen {
				t.Errorf("after server %d has restarted, the closed ports are %v", id, got)
			}
		})
	}
}
