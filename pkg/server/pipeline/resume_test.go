package pipeline

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// resuming runs a test in which the fixture follows in epoch 2, and the client has resumed its
// session there.
func resuming(t *testing.T, name string, test func(t *testing.T, f *fixture, c *client)) {
	keeping(t, name, nil, func(t *testing.T, f *fixture, old *client) {
		old.c.Close()
		f.look()
		f.follow(2)
		c := f.dial()
		done := make(chan error)
		go func() { done <- c.handshake(old.resp.SessionID, old.resp.Password, 0) }()
		synctest.Wait()
		f.p.Revalidated(old.resp.SessionID, true)
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		f.inContact()
		test(t, f, c)
	})
}

func (f *fixture) hasForwarded(t *testing.T, want ...proto.Op) {
	t.Helper()
	synctest.Wait()
	if got := f.forwarded(); !slices.Equal(got, want) {
		t.Fatalf("forwarded %v, want %v", got, want)
	}
}

func TestResumedSession(t *testing.T) {
	resuming(t, "an earlier write has the same xid", func(t *testing.T, f *fixture, c *client) {
		created := func(xid int32, counter uint32, path string) *txn.Txn {
			header := txn.Header{ClientID: c.resp.SessionID, Cxid: xid, Zxid: int64(zab.MakeZxid(2, counter)), Type: proto.OpCreate}
			return &txn.Txn{Header: header, Body: &txn.Create{Path: path, ParentCVersion: -1}}
		}
		first := c.send(proto.OpCreate, create("/new", 0))
		c.send(proto.OpSetData, setData("/new", "", -1))
		f.hasForwarded(t, proto.OpSync)
		f.commit(created(first, 1, "/old"))
		f.p.Synced()
		c.waits()
		f.hasForwarded(t, proto.OpCreate, proto.OpSetData)
		f.commit(created(first, 2, "/new"))
		if path := c.answered(first).d.String(); path != "/new" {
			t.Errorf("the result of %s is the answer to the create of /new", path)
		}
		c.send(proto.OpDelete, versioned("/new", -1))
		f.hasForwarded(t, proto.OpDelete)
	})
	resuming(t, "reads do not wait", func(t *testing.T, f *fixture, c *client) {
		c.must(proto.OpExists, watched("/a", false))
		f.hasForwarded(t)
	})
	resuming(t, "the client closes its session and leaves", func(t *testing.T, f *fixture, c *client) {
		c.send(proto.OpCloseSession, nil)
		c.c.Close()
		f.p.Synced()
		f.hasForwarded(t, proto.OpSync, proto.OpCloseSession)
	})
	resuming(t, "the leader changes before the sync is complete", func(t *testing.T, f *fixture, c *client) {
		c.send(proto.OpCreate, create("/new", 0))
		f.hasForwarded(t, proto.OpSync)
		f.look()
		f.follow(3)
		c.waits()
		f.hasForwarded(t, proto.OpCreate)
	})
	resuming(t, "the same leader is found again", func(t *testing.T, f *fixture, c *client) {
		c.send(proto.OpCreate, create("/new", 0))
		f.hasForwarded(t, proto.OpSync)
		f.look()
		f.follow(2)
		c.dropped()
		f.hasForwarded(t)
	})
}

// TestResumedSessionOnLeader lets the leader's own client restart its xids while a write that a
// learner forwarded is not committed yet.
func TestResumedSessionOnLeader(t *testing.T) {
	keeping(t, "same xid", nil, func(t *testing.T, f *fixture, old *client) {
		id := old.resp.SessionID
		old.c.Close()
		if !f.p.Revalidate(2, id, 10000) {
			t.Fatal("the session did not move to server 2")
		}
		f.consensus.holding(true)
		f.p.Request(2, quorum.Request{Session: id, Cxid: 1, Op: proto.OpCreate, Body: create("/old", 0)})
		synctest.Wait()
		c := f.reconnect(old)
		if err := c.sendAs(1, proto.OpCreate, create("/new", 0)); err != nil {
			t.Fatal(err)
		}
		c.waits()
		f.consensus.holding(false)
		if path := c.answered(1).d.String(); path != "/new" {
			t.Errorf("the result of %s is the answer to the create of /new", path)
		}
	})
}
