package interop

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/sample"
)

// An ensemble of Apache servers migrates to zkctl and back while clients write.
// One server after another is replaced, with the same files and the same
// zoo.cfg. The matrix has three and five servers of each release line.
func TestRollingMigration(t *testing.T) {
	for _, x := range []struct {
		line    kind
		servers int
	}{{apache, 3}, {apache34, 3}, {apache39, 3}, {apache34, 5}, {apache, 5}, {apache39, 5}} {
		t.Run(fmt.Sprintf("%d of %s", x.servers, x.line), func(t *testing.T) {
			if x.servers > 3 {
				sample.Long(t)
			} else {
				sample.Omit(t) // the fixed part has TestMixedEnsembles and test/hosts/migration
			}
			migrate(t, x.line, x.servers)
		})
	}
}

func migrate(t *testing.T, line kind, servers int) {
	k := newKinds(t, slices.Repeat([]kind{line}, servers), ours)
	e := k.start(t)
	ws := startWriters(t, e)
	ws.wait(t, 200)
	movingClients := make(map[int]*movingClient)
	for sid := 1; sid <= e.Len(); sid++ {
		movingClients[sid] = newMovingClient(t, e, sid)
	}
	for _, to := range []kind{ours, line} {
		for i, sid := range leaderLast(e) {
			replace(t, e, ws, movingClients, k, sid, to, fmt.Sprintf("/%s-%d", to, i))
		}
		for home, r := range movingClients {
			r.visitAll(e, home)
			r.moveTo(e, home)
		}
		checkDigests(t, e)
	}
	ws.end(t)
	settle(t, e, ws, movingClients)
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
func replace(t *testing.T, e *ensemble.Ensemble, ws *writers, movingClients map[int]*movingClient, k *kinds, sid int, to kind, dir string) {
	t.Helper()
	w := movingClients[sid].setWatches(dir)
	other := movingClients[sid%e.Len()+1]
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
	movingClients[sid].waitServer(e.Addr(sid))
	movingClients[sid].whole()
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
		found, snapshot := newestSnapshot(t, e), ""
		ws.wait(t, 150)
		ensemble.Eventually(t, "a snapshot of this kind", func() bool {
			snapshot = newestSnapshot(t, e)
			return snapshot != found
		})
		w := r.setWatches("/before-" + fmt.Sprint(ws.count.Load()))
		checkDigests(t, e)
		// No client may connect while the server starts. A standalone Apache
		// server already listens before it has a database, and never serves
		// clients that connect at that time.
		ws.hold(true)
		r.selector.choose(nowhere)
		e.Kill(1)
		k.set(1, to)
		e.Restart(1)
		e.WaitServing(1)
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
		e.Kill(1)
		k.set(1, to)
		e.Restart(1)
		e.WaitServing(1)
		after := sameTrees(t, e)
		compareTrees(t, "the same disk before and after "+string(to), before, after)
	}
	checkDigests(t, e)
}

// newestSnapshot returns the name of the snapshot from which a server would
// start, or "" if there is none.
func newestSnapshot(t *testing.T, e *ensemble.Ensemble) string {
	t.Helper()
	files := testutil.Glob(t, filepath.Join(e.Dir(1), "zkdata", "version-2", "snapshot.*"), 0)
	if len(files) == 0 {
		return ""
	}
	return filepath.Base(slices.MaxFunc(files, byZxidName))
}
