package interop

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/test/ensemble"
)

// A loss is a way to lose the leader, and to get the server back later.
type loss struct {
	name       string
	lose, mend func(e *ensemble.Ensemble, sid int)
}

// losses returns all ways to lose a leader.
func losses() []loss {
	return []loss{
		{"killed", (*ensemble.Ensemble).Kill, (*ensemble.Ensemble).Restart},
		{"stopped", (*ensemble.Ensemble).Stop, (*ensemble.Ensemble).Restart},
		{"paused", (*ensemble.Ensemble).Pause, (*ensemble.Ensemble).Resume},
		{"cut off", (*ensemble.Ensemble).Isolate, func(e *ensemble.Ensemble, _ int) { e.Heal() }},
	}
}

// A mixture is an ensemble of several kinds of servers, with clients that write
// and watch.
type mixture struct {
	t             *testing.T
	e             *ensemble.Ensemble
	k             *kinds
	ws            *writers
	movingClients map[int]*movingClient // by the sid of their home server
}

// newMixture starts the clients of an ensemble that has the common znodes.
func newMixture(t *testing.T, k *kinds, e *ensemble.Ensemble) *mixture {
	t.Helper()
	m := &mixture{t: t, k: k, e: e, ws: startWriters(t, e), movingClients: make(map[int]*movingClient)}
	for sid := 1; sid <= e.Len(); sid++ {
		m.movingClients[sid] = newMovingClient(t, e, sid)
	}
	return m
}

// nextLeader returns a voter of a kind that is not the leader, or 0 if there is
// none. It prefers the highest sid, as this server wins the election if several
// have the same history.
func (m *mixture) nextLeader(of kind) int {
	leader := m.e.WaitLeader()
	for sid := m.e.Voters(); sid > 0; sid-- {
		if sid != leader && m.k.of(sid) == of {
			return sid
		}
	}
	return 0
}

// makeLeader makes a voter the leader. To achieve this, it makes sure that when
// the leader is lost, only this voter has all its transactions. As many of the
// other voters as possible are down at that time, and the rest lacks the newest
// transactions. The leader's clients move to the new leader, and the clients of
// servers that are down wait until their server is back.
//
// It reports whether the voter leads. Only the race that ackedOutOfOrder describes may prevent that.
func (m *mixture) makeLeader(sid int, how loss, dir string) (leads bool) {
	m.t.Helper()
	e, leader := m.e, m.e.WaitLeader()
	helpers, absent := m.splitVoters(leader, sid)
	logged := len(e.Log(sid))
	var set []*watches
	for home, r := range m.movingClients {
		set = append(set, r.setWatches(fmt.Sprintf("%s-%d", dir, home)))
	}
	for _, s := range absent {
		e.Kill(s)
	}
	for _, w := range set {
		w.triggerSome(m.movingClients[sid].goClient)
	}
	m.ws.wait(m.t, 20)
	caughtUp := m.getAhead(leader, sid, helpers)
	m.movingClients[leader].selector.choose(e.Addr(sid))
	how.lose(e, leader)
	m.movingClients[leader].cut() // a server that is paused or cut off may keep the connection
	m.ws.leave(e.Addr(leader))
	for _, h := range helpers {
		e.Reset(leader, h)
		if how.name != "cut off" {
			e.Mend(leader, h)
		}
	}
	e.Restart(absent[0]) // now there is a quorum, but only together with sid
	ensemble.Eventually(m.t, fmt.Sprintf("server %d to lead", sid), func() bool {
		now := e.Leader()
		if now == 0 || now == leader {
			return false
		}
		if leads = now == sid; !leads && !m.ackedOutOfOrder(e.Log(sid)[logged:]) {
			m.t.Fatalf("server %d leads instead of server %d", now, sid) // the ends of the logs still show the election
		}
		return true
	})
	for _, s := range absent[1:] {
		e.Restart(s)
	}
	for _, s := range absent {
		e.WaitServing(s)
	}
	caughtUp()
	for _, r := range m.movingClients {
		r.waitSession()
	}
	for _, w := range set {
		w.triggerOthers(m.movingClients[absent[0]].goClient)
	}
	m.ws.wait(m.t, 20)
	how.mend(e, leader)
	e.WaitAll()
	return leads
}

// ackedOutOfOrder reports whether an Apache leader has logged that an Apache follower acknowledged a proposal before
// NEWLEADER (ZOOKEEPER-4685). The leader does not count that follower. If it needs it, it gives up after initLimit.
func (m *mixture) ackedOutOfOrder(log string) bool {
	for sid := 1; sid <= m.e.Voters(); sid++ {
		if m.k.of(sid) != ours && strings.Contains(log, fmt.Sprintf("NEWLEADER ACK from sid: %d is from a different epoch", sid)) {
			return true
		}
	}
	return false
}

// splitVoters splits the voters other than the leader and the next one: helpers
// are those that the next leader needs for a quorum, and absent are the others.
func (m *mixture) splitVoters(leader, nextLeader int) (helpers, absent []int) {
	for sid := 1; sid <= m.e.Voters(); sid++ {
		if sid != leader && sid != nextLeader {
			absent = append(absent, sid)
		}
	}
	needed := m.e.Voters()/2 - 1
	return absent[:needed], absent[needed:]
}

// getAhead blocks the leader's proposals to the helpers until the next leader
// has more transactions on its disk than they have. From then on nothing is
// committed, so the caller has to end the leader soon. The returned function
// waits for the write that was made in the meantime.
func (m *mixture) getAhead(leader, nextLeader int, helpers []int) (done func()) {
	m.t.Helper()
	if len(helpers) == 0 {
		return func() {}
	}
	for _, h := range helpers {
		m.e.Cut(leader, h)
	}
	cut := time.Now()
	written, marker := make(chan error, 1), fmt.Appendf(nil, "after the cut at %d", cut.UnixNano())
	go func() {
		_, err := m.movingClients[nextLeader].Set("/multi", marker, -1)
		written <- err
	}()
	ensemble.Eventually(m.t, fmt.Sprintf("server %d to have more than %v", nextLeader, helpers), func() bool {
		// A helper may have received more than it has logged so far, but not the marker.
		// The wait has a limit, because a leader without a quorum may step down before it proposes the marker.
		logs := inOrder(m.t, m.e.Dir(nextLeader), "log")
		marked := len(logs) > 0 && bytes.Contains(testutil.ReadFile(m.t, logs[len(logs)-1]), marker)
		if !marked && time.Since(cut) < time.Second {
			return false
		}
		last := lastLogged(m.t, m.e, nextLeader)
		return !slices.ContainsFunc(helpers, func(h int) bool { return lastLogged(m.t, m.e, h) >= last })
	})
	return func() {
		m.t.Helper()
		var broken *net.OpError
		if err := <-written; err != nil && !errors.Is(err, zk.ErrConnectionClosed) && !errors.As(err, &broken) {
			m.t.Errorf("a write while the leader was lost: %v", err)
		}
	}
}

// lastLogged returns the last zxid in a server's log, which the server may be
// writing.
func lastLogged(t *testing.T, e *ensemble.Ensemble, sid int) int64 {
	t.Helper()
	for _, file := range slices.Backward(inOrder(t, e.Dir(sid), "log")) {
		if last := lastIn(t, file); last != 0 {
			return last
		}
	}
	return 0
}

// lastIn returns the last zxid in a log file, or 0 if there is none yet.
func lastIn(t *testing.T, file string) (last int64) {
	t.Helper()
	l, err := storage.OpenLog(file)
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, storage.ErrCorrupt) { // it was purged or just created
		return 0
	}
	testutil.Must(t, err)
	defer l.Close()
	for {
		r, err := l.Next()
		if err != nil {
			return last
		}
		last = r.Zxid
	}
}
