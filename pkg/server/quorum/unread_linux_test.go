package quorum

import (
	"sync"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/server/workqueue"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// Helpers implements [Helped].
func (m *memory) Helpers() *workqueue.Helpers {
	h := new(workqueue.Helpers)
	if m.stage != nil {
		h.Add(m.stage)
	}
	return h
}

// A turnstile is a stage that stops all helpers while it is locked.
type turnstile struct{ sync.RWMutex }

func (g *turnstile) Help(bool) bool { return false }

func (g *turnstile) Wake() {
	g.RLock()
	defer g.RUnlock()
}

// TestUnreadIsNotSilence stops the readers of all links, as a lack of processor time does, for
// longer than any server bears silence.
func TestUnreadIsNotSilence(t *testing.T) {
	t.Parallel()
	const heartbeat = 200 * time.Millisecond
	e, readers := newEnsemble(t, 3, 0), new(turnstile)
	for _, s := range e.servers {
		s.stage, s.cfg.Heartbeat, s.cfg.TickTime = readers, heartbeat, 2*time.Second
		s.cfg.KeepRoster = func(zab.Roster) error { return nil }
	}
	e.start(e.all()...)
	leader := e.leader()
	e.write(leader, 1, "before")
	e.equal()
	before := leader.peer.Status().RoleChange

	readers.Lock()
	time.Sleep(20 * heartbeat)
	readers.Unlock()

	if after := e.leader().peer.Status().RoleChange; after != before {
		t.Fatalf("the leader was %+v, and is %+v", before, after)
	}
	e.write(leader, 1, "after")
	e.equal()
}
