package pipeline

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// TestSnapshotFromOtherServer takes a snapshot on one server and installs it on another
// one, which then serves it.
func TestSnapshotFromOtherServer(t *testing.T) {
	from := leader(t, nil)
	c := from.connect()
	c.must(proto.OpCreate, create("/a", 0))
	c.must(proto.OpCreate, create("/e", 1))
	snap, err := from.p.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	c.must(proto.OpDelete, versioned("/a", -1)) // later than the snapshot
	var b bytes.Buffer
	if _, err := snap.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	to := newFixture(t, testConfig(), nil)
	staged, err := to.p.Receive(&b)
	if err != nil {
		t.Fatal(err)
	}
	if err := to.p.Install(staged, zab.Zxid(snap.Zxid())); err != nil {
		t.Fatal(err)
	}
	if to.p.LastZxid() != snap.Zxid() {
		t.Errorf("installed up to %x, want %x", to.p.LastZxid(), snap.Zxid())
	}
	to.lead(2)
	r := to.reconnect(c)
	r.must(proto.OpExists, watched("/a", false))
	r.must(proto.OpSetData, setData("/e", "", -1))
	if err := to.p.Install(nil, 1); err == nil {
		t.Error("nothing was installed")
	}
	if _, err := to.p.Receive(bytes.NewReader([]byte{1})); err == nil {
		t.Error("garbage was accepted as a snapshot")
	}
}

// TestTruncate removes the part of the log that the leader does not have.
func TestTruncate(t *testing.T) {
	store, err := storage.Open(storage.Options{DataDir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	if _, err := store.Recover(context.Background()); err != nil {
		t.Fatal(err)
	}
	var records []storage.Record
	for i := int64(1); i <= 5; i++ {
		x := txn.Txn{Header: txn.Header{Zxid: i, Type: proto.OpCreate}, Body: &txn.Create{Path: "/" + string(rune('a'+i)), ParentCVersion: int32(i)}}
		records = append(records, storage.Record{Zxid: i, Data: x.Append(nil)})
	}
	if err := store.Append(records); err != nil {
		t.Fatal(err)
	}
	if err := store.Sync(); err != nil {
		t.Fatal(err)
	}
	recovered, err := store.Recover(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	p := New(testConfig(), store, recovered)
	p.Start(&fakeConsensus{})
	defer p.Stop()
	if err := p.Truncate(3); err != nil {
		t.Fatal(err)
	}
	p.View(func(tr *tree.Tree) {
		_, kept := tr.Get("/d")
		_, gone := tr.Get("/e")
		if p.LastZxid() != 3 || !kept || gone {
			t.Errorf("truncated to %x", p.LastZxid())
		}
	})
}

// differing returns a transaction whose digest matches no tree.
func differing(zxid int64) *txn.Txn {
	return &txn.Txn{Header: txn.Header{Zxid: zxid, Type: proto.OpError}, Body: &txn.Error{Code: proto.ErrNoNode},
		Digest: &txn.Digest{Version: txn.DigestVersion, Tree: 12345}}
}

// TestDigestMismatch applies a transaction whose digest differs. Clients are then never
// served again.
func TestDigestMismatch(t *testing.T) {
	f := newFixture(t, testConfig(), nil)
	f.wrong = true
	f.follow(1)
	c := f.dial()
	for _, x := range []*txn.Txn{differing(1), {Header: txn.Header{Zxid: 2, Type: proto.OpCreate}, Body: &txn.Create{Path: "/a", ParentCVersion: 1}}} {
		f.commit(x)
		if err := f.p.Alive(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if f.p.DigestMismatch() == nil {
		t.Fatal("the difference was not detected")
	}
	if n := f.p.Metrics().DigestMismatches.Load(); n != 1 {
		t.Errorf("%d mismatches", n)
	}
	var differs *DigestMismatchError
	if err := <-f.p.Failed(); !errors.As(err, &differs) || differs.Zxid != 1 || differs.Leader != 2 || differs.Leading || f.p.DigestMismatch() != differs {
		t.Errorf("%v", err)
	}
	if !c.c.closed.Load() {
		t.Error("a client is still connected")
	}
	for epoch := int64(1); epoch < 3; epoch++ { // the current term and a later one
		f.follow(epoch)
		f.lead(epoch)
		if f.p.Serving() {
			t.Error("it serves")
		}
	}
	f.p.View(func(tr *tree.Tree) {
		if _, found := tr.Get("/a"); found {
			t.Error("a later transaction was applied")
		}
	})
	if _, err := f.p.Snapshot(); err == nil {
		t.Error("a learner would get the wrong tree")
	}
	if _, err := f.p.TakeSnapshot(); err == nil {
		t.Error("a snapshot has the wrong tree")
	}
}

// TestDigestMismatchOfLeader: the tree of a leader differs from the digest that it computed
// itself.
func TestDigestMismatchOfLeader(t *testing.T) {
	f := leader(t, nil)
	f.wrong = true
	f.commit(differing(int64(zab.MakeZxid(1, 1))))
	var differs *DigestMismatchError
	if err := <-f.p.Failed(); !errors.As(err, &differs) || !differs.Leading || f.p.Serving() {
		t.Errorf("%v; serving: %t", err, f.p.Serving())
	}
}

// install installs the tree of another pipeline, as if it were the leader's.
func (f *fixture) install(zxid zab.Zxid) {
	f.t.Helper()
	from := leader(f.t, nil)
	snap, err := from.p.Snapshot()
	if err != nil {
		f.t.Fatal(err)
	}
	var b bytes.Buffer
	if _, err := snap.WriteTo(&b); err != nil {
		f.t.Fatal(err)
	}
	staged, err := f.p.Receive(&b)
	if err == nil {
		err = f.p.Install(staged, zxid)
	}
	if err != nil {
		f.t.Fatal(err)
	}
}

// TestWrongLeaderDigests: a tree that was copied from a leader and differs from that
// leader's digests is not copied again. Under another leader it is.
func TestWrongLeaderDigests(t *testing.T) {
	for _, copied := range []bool{true, false} {
		reported := make(chan *DigestMismatchError, 9)
		cfg := testConfig()
		cfg.OnWrongDigests = func(d *DigestMismatchError) { reported <- d }
		if copied {
			cfg.CopiedFrom = new(zab.Sid(zab.None))
		}
		f := newFixture(t, cfg, nil)
		f.wrong = true
		f.follow(1) // the snapshot is from this leader
		f.look()
		f.p.Term(quorum.Term{RoleChange: zab.RoleChange{Role: zab.Following, Phase: zab.Synchronization, Leader: 2}})
		f.install(zab.MakeZxid(1, 0))
		f.follow(1)
		for i := range zab.Zxid(3) {
			f.commit(differing(int64(zab.MakeZxid(1, 1) + i)))
		}
		if err := f.p.Alive(t.Context()); err != nil {
			t.Fatal(err)
		}
		if f.p.Serving() != copied {
			t.Errorf("copied: %t, serving: %t", copied, f.p.Serving())
		}
		if !copied {
			continue
		}
		if n := f.p.Metrics().DigestMismatches.Load(); len(reported) != 1 || n != 3 {
			t.Errorf("reported %d times for %d mismatches", len(reported), n)
		}
		f.p.Term(quorum.Term{RoleChange: zab.RoleChange{Role: zab.Following, Phase: zab.Broadcast, Epoch: 2, Leader: 3, Serving: true}})
		f.commit(differing(int64(zab.MakeZxid(2, 1))))
		if err := f.p.Alive(t.Context()); err != nil {
			t.Fatal(err)
		}
		if f.p.Serving() {
			t.Error("it serves under a leader whose tree it has not copied")
		}
	}
}

// TestDigestsThatMatched: after digests have matched, a difference counts again once the
// copy is an hour old.
func TestDigestsThatMatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig()
		cfg.CopiedFrom = new(zab.Sid(zab.None))
		f := newFixture(t, cfg, nil)
		f.wrong = true
		f.p.Term(quorum.Term{RoleChange: zab.RoleChange{Role: zab.Following, Phase: zab.Synchronization, Leader: 2}})
		f.install(zab.MakeZxid(1, 0))
		f.follow(1)
		match := func(zxid int64) {
			x := differing(zxid)
			f.p.View(func(tr *tree.Tree) { x.Digest.Tree = tr.Digest() })
			f.commit(x)
		}
		match(int64(zab.MakeZxid(1, 1)))
		f.commit(differing(int64(zab.MakeZxid(1, 2))))
		synctest.Wait()
		if !f.p.Serving() {
			t.Error("it would copy the same state again immediately")
		}
		time.Sleep(trustCopyFor)
		match(int64(zab.MakeZxid(1, 3)))
		f.commit(differing(int64(zab.MakeZxid(1, 4))))
		synctest.Wait()
		if f.p.Serving() {
			t.Error("it serves a tree that differs")
		}
	})
}

// TestFuzzySnapshot installs a tree that is newer than its zxid, as an Apache leader sends
// it under load. Digests are compared again from the first term on.
func TestFuzzySnapshot(t *testing.T) {
	from := leader(t, nil)
	from.connect().must(proto.OpCreate, create("/a", 0))
	ahead, err := from.p.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if _, err := ahead.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	f := newFixture(t, testConfig(), nil)
	f.wrong = true
	staged, err := f.p.Receive(&b)
	if err != nil {
		t.Fatal(err)
	}
	base := zab.Zxid(ahead.Zxid()) - 1
	if err := f.p.Install(staged, base); err != nil {
		t.Fatal(err)
	}
	for i, want := range []int64{0, 1} {
		f.commit(differing(int64(base) + 1 + int64(i)))
		f.follow(2)
		if err := f.p.Alive(t.Context()); err != nil {
			t.Fatal(err)
		}
		if n := f.p.Metrics().DigestMismatches.Load(); n != want {
			t.Errorf("%d mismatches after %d transactions, want %d", n, i+1, want)
		}
	}
}

// TestInvalidProposal: after a proposal that cannot be decoded, nothing more is applied.
func TestInvalidProposal(t *testing.T) {
	f := newFixture(t, testConfig(), nil)
	f.p.Commit([]zab.Proposal{{Zxid: 1, Data: []byte("garbage")}})
	f.commit(&txn.Txn{Header: txn.Header{Zxid: 2, Type: proto.OpCreate}, Body: &txn.Create{Path: "/a", ParentCVersion: 1}})
	if err := f.p.Alive(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := <-f.p.Failed(); err == nil || f.p.LastZxid() != 0 {
		t.Errorf("went on to %x after %v", f.p.LastZxid(), err)
	}
}

func TestAlive(t *testing.T) {
	f := leader(t, nil)
	if err := f.p.Alive(t.Context()); err != nil {
		t.Error(err)
	}
	f.p.mu.RLock() // never released
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if f.p.Alive(ctx) == nil {
		t.Error("a server that hangs was reported as alive")
	}
	f.p.mu.RUnlock()
}

// TestOrphanedSessions closes sessions that own znodes but are in no table.
func TestOrphanedSessions(t *testing.T) {
	f := newFixture(t, testConfig(), func(tr *tree.Tree) {
		tr.Apply(&txn.Txn{Header: txn.Header{Zxid: 1, ClientID: 77, Type: proto.OpCreate}, Body: &txn.Create{Path: "/e", Ephemeral: true, ParentCVersion: 1}})
	})
	f.lead(1)
	c := f.connect() // after the orphans were closed
	if r := c.do(proto.OpExists, watched("/e", false)); r.Err != proto.ErrNoNode {
		t.Error("an orphan remains")
	}
}

// TestContainers removes empty containers and expired TTL znodes.
func TestContainers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := leader(t, func(c *Config) {
			c.ExtendedTypes, c.ContainerCheck, c.MaxSessionTimeout = true, time.Minute, time.Hour
		})
		c := f.connect()
		stop := make(chan struct{})
		defer close(stop)
		go func() {
			for {
				select {
				case <-stop:
					return
				case <-time.After(time.Second):
					f.p.Touch(1, []quorum.Touch{{Session: c.resp.SessionID, Timeout: 40000}})
				}
			}
		}()
		c.must(proto.OpCreateContainer, create("/used", 4))
		c.must(proto.OpCreateContainer, create("/new", 4))
		c.must(proto.OpCreate, create("/used/x", 0))
		c.must(proto.OpDelete, versioned("/used/x", -1))
		c.must(proto.OpCreateTTL, createTTL("/ttl", 5, 90_000))
		time.Sleep(70 * time.Second)
		synctest.Wait()
		for path, want := range map[string]proto.Code{"/used": proto.ErrNoNode, "/new": 0, "/ttl": 0} {
			if r := c.do(proto.OpExists, watched(path, false)); r.Err != want {
				t.Errorf("%s: %v, want %v", path, r.Err, want)
			}
		}
		time.Sleep(60 * time.Second)
		synctest.Wait()
		if r := c.do(proto.OpExists, watched("/ttl", false)); r.Err != proto.ErrNoNode {
			t.Errorf("/ttl: %v", r.Err)
		}
	})
}

// A client may write between the choice of a znode and its deletion.
func TestContainerWrittenAfterItWasChosen(t *testing.T) {
	f := leader(t, func(c *Config) { c.ExtendedTypes = true })
	c := f.connect()
	for _, path := range []string{"/due", "/renewed", "/replaced", "/parent", "/gone"} {
		c.must(proto.OpCreateTTL, createTTL(path, proto.ModePersistentTTL, 1))
	}
	chosen := f.p.LastZxid()
	c.must(proto.OpSetData, setData("/renewed", "", -1))
	c.must(proto.OpDelete, versioned("/replaced", -1))
	c.must(proto.OpCreate, create("/replaced", 0))
	c.must(proto.OpCreate, create("/parent/x", 0))
	c.must(proto.OpDelete, versioned("/gone", -1))
	for path, want := range map[string]proto.Code{"/due": proto.ErrNoNode, "/renewed": 0, "/replaced": 0, "/parent": 0, "/gone": proto.ErrNoNode} {
		f.p.Request(f.p.cfg.Self, quorum.Request{Op: proto.OpDeleteContainer, Body: jute.AppendLong(text(path), chosen)})
		c.must(proto.OpSync, text("/"))
		if r := c.do(proto.OpExists, watched(path, false)); r.Err != want {
			t.Errorf("%s: %v, want %v", path, r.Err, want)
		}
	}
}

// TestTouches collects the active sessions of a learner for its leader.
func TestTouches(t *testing.T) {
	f := newFixture(t, testConfig(), nil)
	f.follow(1)
	c := f.dial()
	c.c.term.Store(f.p.term.Load())
	c.c.session.Store(5)
	c.c.sessionTimeout.Store(4000)
	c.must(proto.OpPing, nil) // a learner does not know that the session has expired
	if got := f.p.Touched(); len(got) != 1 || got[0] != (quorum.Touch{Session: 5, Timeout: 4000}) {
		t.Errorf("touched %v", got)
	}
	if got := f.p.Touched(); len(got) != 0 {
		t.Errorf("touched %v again", got)
	}
	if f.p.Revalidate(2, 5, 4000) {
		t.Error("a learner confirms sessions")
	}
	f.p.Touch(2, []quorum.Touch{{Session: 5}}) // ignored, as this server does not lead
}

// TestSnapshotsAreWritten exceeds SnapCount.
func TestSnapshotsAreWritten(t *testing.T) {
	f := leader(t, func(c *Config) { c.SnapCount = 10 })
	c := f.connect()
	for i := 0; i < 1000 && !f.p.RollWanted(); i++ {
		c.must(proto.OpSetData, setData("/", "", -1))
	}
	eventually(t, "a snapshot", func() bool { return f.p.Metrics().SnapshotTime.Count() > 0 }) // Stop would end it
	f.p.Stop()
	if n := f.p.Metrics().SnapshotTime.Count(); n == 0 || f.p.Metrics().SnapshotErrors.Load() != 0 {
		t.Errorf("%d snapshots, %d errors", n, f.p.Metrics().SnapshotErrors.Load())
	}
	if n := len(f.p.Connections()); n != 0 {
		t.Errorf("%d connections after the end", n)
	}
}
