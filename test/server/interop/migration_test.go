package interop

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/sample"
)

// An ensemble of Apache servers migrates to zkctl and back while clients write.
// One server after another is replaced, with the same files and the same
// zoo.cfg. The matrix has three and five servers of each release line.
func TestRollingMigration(t *testing.T) {
	for i, x := range []struct {
		line    kind
		servers int
	}{{apache, 3}, {apache34, 3}, {apache39, 3}, {apache34, 5}, {apache, 5}, {apache39, 5}} {
		t.Run(fmt.Sprintf("%d of %s", x.servers, x.line), func(t *testing.T) {
			if x.servers > 3 {
				sample.Long(t)
			} else {
				sample.Omit(t) // the fixed part has TestMixedEnsembles and test/hosts/migration
			}
			sample.Rotate(t, i, 4)
			migrate(t, x.line, x.servers)
		})
	}
}

func migrate(t *testing.T, line kind, servers int) {
	k := newKinds(t, slices.Repeat([]kind{line}, servers), ours)
	m := newMixture(t, k, k.start(t))
	m.ws.wait(t, 200)
	for _, to := range []kind{ours, line} {
		for i, sid := range leaderLast(m.e) {
			m.replace(sid, to, fmt.Sprintf("/%s-%d", to, i))
		}
		m.look()
	}
	m.settle()
}

// leaderLast returns the order of the servers for a rolling change.
func leaderLast(e *ensemble.Ensemble) []int {
	leader, order := e.WaitLeader(), []int(nil)
	for sid := 1; sid <= e.Len(); sid++ {
		if sid != leader {
			order = append(order, sid)
		}
	}
	return append(order, leader)
}

// replace stops a server and starts one of another kind in its place. The
// server's moving client waits until it is back; meanwhile, other clients
// change the znodes that it watches.
func (m *mixture) replace(sid int, to kind, dir string) {
	t, e, k, ws := m.t, m.e, m.k, m.ws
	t.Helper()
	w := m.movingClients[sid].setWatches(dir)
	other := m.movingClients[sid%e.Len()+1]
	was := e.WaitLeader()
	checkDigests(t, e)
	e.Stop(sid)
	k.set(sid, to)
	e.WaitLeader(sid)
	other.waitSession()
	w.triggerSome(other.goClient)
	ws.wait(t, 150) // enough for a snapshot
	// When an Apache server joins an Apache leader, it may lose a transaction
	// that is proposed at this moment (ZOOKEEPER-4394, in 3.8.0). This happens
	// on a busy machine, so the writers pause. It cannot happen with a zkctl
	// leader.
	if to != ours && k.of(e.WaitLeader()) != ours {
		ws.rest.Lock()
		defer ws.rest.Unlock()
	}
	e.Restart(sid)
	e.WaitAll()
	var st fourletter.Status
	ensemble.Eventually(t, "the new server to tell its version", func() bool { st = e.Status(sid); return st.Version != "" })
	is := strings.HasPrefix(st.Version, to.version()) && strings.Contains(st.Version, "zkctl") == (to == ours)
	if st.Role != fourletter.ModeFollower || !is {
		t.Errorf("server %d, of kind %s, is a %s of version %s", sid, to, st.Role, st.Version)
	}
	m.movingClients[sid].waitServer(e.Addr(sid))
	m.movingClients[sid].whole()
	w.triggerOthers(other.goClient)
	t.Logf("server %d is %s now; %d led before, %d leads", sid, to, was, e.WaitLeader())
}

// A server is replaced on the same files several times, each time after kill
// -9. Each kind starts from the snapshots and logs of the other one, including
// the sessions in them.
func TestAlternatingServersOnSameFiles(t *testing.T) {
	sample.Omit(t) // the fixed part has TestDataDirectories
	k := newKinds(t, []kind{apache}, ours)
	e := k.start(t)
	ws := startWriters(t, e)
	r := newMovingClient(t, e, 1)
	for _, to := range []kind{ours, apache, ours, apache} {
		snapshot := nextSnapshot(t, e, func() { ws.wait(t, 150) })
		w := r.setWatches("/before-" + fmt.Sprint(ws.count.Load()))
		checkDigests(t, e)
		// No client may connect while the server starts. A standalone Apache
		// server already listens before it has a database, and never serves
		// clients that connect at that time.
		ws.hold(true)
		r.selector.choose(nowhere)
		k.swap(e, to)
		ws.hold(false)
		r.selector.choose(e.Addr(1))
		r.waitSession()
		r.whole()
		r.multi()
		c := dial(t, e.Addr(1))
		w.triggerSome(c)
		w.triggerOthers(c)
		checkDigests(t, e)
		t.Logf("%s serves from %s", to, snapshot)
	}
	ws.end(t)
	before := sameTrees(t, e)
	ws.check(t, before)
	for _, to := range []kind{ours, apache} {
		k.swap(e, to)
		after := sameTrees(t, e)
		compareTrees(t, "the same disk before and after "+string(to), before, after)
	}
	checkDigests(t, e)
}

// nextSnapshot makes some writes, waits until server 1 would start from a newer snapshot, and returns its name.
func nextSnapshot(t *testing.T, e *ensemble.Ensemble, write func()) string {
	t.Helper()
	newest := func() string {
		files := slices.Insert(inOrder(t, e.Dir(1), "snapshot"), 0, "none")
		return filepath.Base(files[len(files)-1])
	}
	found := newest()
	write()
	ensemble.Eventually(t, "a snapshot of this kind", func() bool { return newest() != found })
	return newest()
}
