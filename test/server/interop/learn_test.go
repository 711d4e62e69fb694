package interop

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/sample"
)

// zkctl leaders bring Apache learners up to date, and Apache leaders bring
// zkctl learners up to date, with TRUNC, DIFF and SNAP. The relays report which
// one was used. An observer gets only committed transactions, so it never needs
// a TRUNC. The matrix has each release line in both directions.
func TestLearnersOfOtherKind(t *testing.T) {
	eachPair(t, learn, []pair{{ours, apache, true}, {apache39, ours, true},
		{ours, apache34, false}, {apache34, ours, false}, {apache, ours, false}, {ours, apache39, false}})
}

// A pair is a case with the kind of the leader and that of other servers.
type pair struct {
	leads, other kind
	always       bool // it is in the fixed part
}

func eachPair(t *testing.T, test func(t *testing.T, leads, other kind), pairs []pair) {
	for _, x := range pairs {
		t.Run(fmt.Sprintf("%s leads %s", x.leads, x.other), func(t *testing.T) {
			sample.Case(t, x.always)
			test(t, x.leads, x.other)
		})
	}
}

// These are the servers of [learn]. The first two are of the same kind, and the
// second one leads after the third one has been the leader. The observer is of
// the same kind as the third one.
const (
	spare = iota + 1
	leaderSid
	learnerSid
	observerSid
)

// startLearners starts these servers. patience is that of their relays.
func startLearners(t *testing.T, leads, learns kind, patience time.Duration, config settings) *ensemble.Ensemble {
	t.Helper()
	o := newKinds(t, []kind{leads, leads, learns, learns}).options(1)
	o.Idle, o.Patience = false, patience
	maps.Copy(o.Config, config)
	return ensemble.Start(t, o)
}

func learn(t *testing.T, leads, learns kind) {
	e := startLearners(t, leads, learns, ensemble.Patience, settings{
		// With these settings, a leader does not send transactions from its log if
		// they are not in memory. Apache's 3.4 always keeps 500 in memory.
		"commitLogCount": "500", "snapshotSizeFactor": "-1", "snapCount": "1000",
		"clientHoldTime": "0", // or the next leader would get the write of a failed attempt of loseTail
	})
	loseTail(t, e)
	// This has to happen before the first commit in the new epoch, because only
	// leaders of version 3.4 truncate across epochs (LearnerHandler.java,
	// queueCommittedProposals).
	wantTruncated(t, e, ensemble.Trunc)

	c := dial(t, e.Addr(spare))
	miss(t, e, ensemble.Diff, func() {
		for i := range 10 {
			c.create(fmt.Sprintf("/missed-%d", i), "x", 0)
		}
	})
	miss(t, e, ensemble.Snap, func() { createMany(t, c, "/crowd", 600) })
	c.create("/live", "", 0)
	sameTrees(t, e)
	checkDigests(t, e)
}

// miss lets the learner and the observer miss some writes, and checks how the leader brings them up to date.
func miss(t *testing.T, e *ensemble.Ensemble, how string, write func()) {
	t.Helper()
	e.Kill(learnerSid)
	e.Kill(observerSid)
	write()
	startLearner(t, e, learnerSid, how)
	startLearner(t, e, observerSid, how)
}

// wantTruncated starts the learner after loseTail, and checks that it gives up the last write only.
func wantTruncated(t *testing.T, e *ensemble.Ensemble, how ...string) {
	t.Helper()
	startLearner(t, e, learnerSid, how...)
	if c := dial(t, e.Addr(learnerSid)); c.exists("/ghost") || !c.exists("/known") {
		t.Error("the learner still has what was never committed, or lacks what was")
	}
}

// A learner has missed more transactions than the leader has in memory, but
// they are small compared to a snapshot. It gets a DIFF from the log, which
// version 3.4 does not support.
func TestLearnersFromLog(t *testing.T) {
	eachPair(t, learnFromLog, []pair{{ours, apache, true},
		{apache, ours, false}, {ours, apache39, false}, {apache39, ours, false}, {ours, apache34, false}})
}

func learnFromLog(t *testing.T, leads, learns kind) {
	e := startLearners(t, leads, learns, ensemble.Patience, settings{"preAllocSize": "64"}) // this counts as the size of the log
	c := dial(t, e.Addr(lead(t, e, spare, leaderSid)))
	large := strings.Repeat("large", 8<<10)
	for i := range 100 {
		c.create(fmt.Sprintf("/large-%d", i), large, 0)
	}
	createMany(t, c, "/known", 250) // causes snapshots, and new logs without the large znodes
	e.WaitLevel()
	miss(t, e, ensemble.Diff, func() { createMany(t, c, "/missed", 600) })
	c.create("/live", "", 0)
	sameTrees(t, e)
	checkDigests(t, e)
}

// A zkctl server got its history in one snapshot from a leader that was lost
// later. It cannot truncate to a point before this snapshot, so it asks for a
// new one.
func TestLearnerThatCannotTruncate(t *testing.T) {
	for _, leads := range []kind{apache, ours, apache34, apache39} {
		t.Run(fmt.Sprintf("%s leads", leads), func(t *testing.T) {
			sample.Case(t, leads == apache)
			e := startLearners(t, leads, ours, 0, settings{"clientHoldTime": "0"}) // as in learn
			loseTail(t, e)
			inOneSnapshot(t, e, learnerSid)
			wantTruncated(t, e, ensemble.Trunc, ensemble.Snap)
			sameTrees(t, e)
		})
	}
}

// inOneSnapshot changes a server's disk as if a leader had sent the whole state
// in one snapshot.
func inOneSnapshot(t *testing.T, e *ensemble.Ensemble, sid int) {
	t.Helper()
	// Without Member, this would be a standalone start, which gives the history another number.
	s, err := storage.Open(storage.Options{DataDir: filepath.Join(e.Dir(sid), "zkdata"), LogDir: filepath.Join(e.Dir(sid), "zkdatalog"), Member: true})
	wantErr(t, "open", err, nil)
	r, err := s.Recover(t.Context())
	wantErr(t, "recover", err, nil)
	wantErr(t, "install", s.Install(r.Tree.Snapshot(), nil), nil)
	wantErr(t, "close", s.Close(), nil)
	for _, path := range inOrder(t, e.Dir(sid), "snapshot") {
		if zxidOf(path) < r.LastZxid {
			wantErr(t, "remove", os.Remove(path), nil)
		}
	}
}

// loseTail creates /known. It then kills the learner while it is the leader and
// the only server that has /ghost, and waits for the next leader. On a busy
// machine, the leader may notice that it is alone before it gets the write.
func loseTail(t *testing.T, e *ensemble.Ensemble) {
	t.Helper()
	c := dial(t, e.Addr(spare))
	c.create("/known", "", 0)
	c.Close() // to resume its session would be a transaction of the next epoch
	e.WaitLevel()
	for range 5 {
		if writeAlone(t, e) {
			e.WaitLeader(learnerSid)
			return
		}
		e.Heal()
		e.WaitAll()
	}
	t.Fatal("the leader never logged a write that the others lack")
}

func writeAlone(t *testing.T, e *ensemble.Ensemble) bool {
	t.Helper()
	lead(t, e, learnerSid) // if all have the same history, the last one is elected
	c := dial(t, e.Addr(learnerSid))
	e.WaitLevel()
	had := lastLogged(t, e, learnerSid)
	e.Isolate(learnerSid)
	var written error
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, written = c.Create("/ghost", nil, 0, open)
	}()
	ended := func() bool {
		select {
		case <-done:
			return true
		default:
			return false
		}
	}
	logged := func() bool { return lastLogged(t, e, learnerSid) > had }
	resigned := func() bool { return e.Status(learnerSid).State != fourletter.Serving } // the client then waits for another leader
	ensemble.Eventually(t, "the write to be in the leader's log", func() bool { return logged() || ended() || resigned() })
	if !logged() {
		c.Close()
		<-done
		t.Logf("the leader's log ends at %#x, and ended at %#x before the write: %v", lastLogged(t, e, learnerSid), had, written)
		return false
	}
	e.Kill(learnerSid)
	if <-done; written == nil {
		t.Error("a write was acknowledged that only the leader has")
	}
	for _, sid := range []int{spare, leaderSid, observerSid} {
		e.Reset(learnerSid, sid)
	}
	e.Heal()
	return true
}

// startLearner starts a learner and checks how the leader brings it up to date.
// how has one entry for each connection of the learner.
func startLearner(t *testing.T, e *ensemble.Ensemble, sid int, how ...string) {
	t.Helper()
	leader := e.WaitLeader()
	before := e.Syncs(leader, sid)
	e.Restart(sid)
	e.WaitServing(sid)
	if now := e.WaitLeader(); now != leader {
		t.Fatalf("server %d leads after %d", now, leader)
	}
	if got := e.Syncs(leader, sid)[len(before):]; !slices.Equal(got, how) {
		t.Errorf("server %d brought %d up to date with %v, want %s", leader, sid, got, how)
	}
}

// createMany quickly creates n znodes below a new znode.
func createMany(t *testing.T, c *goClient, dir string, n int) {
	t.Helper()
	const hands = 8
	c.create(dir, "", 0)
	errs := make([]error, hands)
	var all sync.WaitGroup
	for h := range hands {
		all.Go(func() {
			for i := h; i < n && errs[h] == nil; i += hands {
				errs[h] = createWithRetry(c, fmt.Sprintf("%s/%d", dir, i))
			}
		})
	}
	all.Wait()
	for _, err := range errs {
		wantErr(t, "create", err, nil)
	}
}

// createWithRetry creates a znode, and tries again if the connection breaks.
func createWithRetry(c *goClient, path string) error {
	deadline := time.Now().Add(ensemble.Patience)
	for again := false; ; again = true {
		_, err := c.Create(path, nil, 0, open)
		if again && errors.Is(err, zk.ErrNodeExists) {
			return nil
		}
		if !errors.Is(err, zk.ErrConnectionClosed) || time.Now().After(deadline) {
			return err
		}
	}
}
