package pipeline

import (
	"errors"
	"testing"

	"github.com/zkctl/zkctl/pkg/server/internal/claim"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// TestOrder sends requests of all kinds that may have to wait, without waiting for the
// replies. They arrive in order.
func TestOrder(t *testing.T) {
	f := leader(t, nil)
	c := f.connect()
	f.consensus.holding(true)
	var want []int32
	add := func(op proto.Op, body []byte) { want = append(want, c.send(op, body)) }
	add(proto.OpExists, watched("/a", false))
	add(proto.OpCreate, create("/a", 0))
	add(proto.OpExists, watched("/a", false))
	add(proto.OpPing, nil)
	add(proto.OpSync, text("/"))
	add(proto.OpSetData, setData("/a", "1", 0))
	add(proto.OpGetData, watched("/a", false))
	add(proto.OpSync, text("/"))
	add(proto.OpSync, text("/"))
	add(proto.OpDelete, versioned("/a", -1))
	add(proto.OpExists, watched("/a", false))
	f.consensus.wait(t, "the proposals", func() bool { return len(f.consensus.proposed) == 3 && len(f.consensus.syncs) == 3 })
	if r := c.next(); r.Xid != want[0] || r.Err != proto.ErrNoNode {
		t.Errorf("the read before the writes: %d %v", r.Xid, r.Err)
	}
	c.none()
	f.consensus.holding(false)
	codes := []proto.Code{0, 0, 0, 0, 0, 0, 0, 0, 0, proto.ErrNoNode}
	for i, xid := range want[1:] {
		if r := c.next(); r.Xid != xid || r.Err != codes[i] {
			t.Fatalf("reply %d: xid %d, %v; want xid %d, %v", i, r.Xid, r.Err, xid, codes[i])
		}
	}
	c.none()
}

// TestTransactionPassesSync: the consensus answers a sync after transactions that were
// proposed later.
func TestTransactionPassesSync(t *testing.T) {
	f := leader(t, nil)
	c := f.connect()
	f.consensus.late = true
	f.consensus.holding(true)
	first, sync, second, read := c.send(proto.OpCreate, create("/a", 0)), c.send(proto.OpSync, text("/a")), c.send(proto.OpCreate, create("/b", 0)), c.send(proto.OpExists, watched("/b", false))
	f.consensus.wait(t, "the proposals", func() bool { return len(f.consensus.proposed) == 2 && len(f.consensus.syncs) == 1 })
	f.consensus.holding(false)
	for _, xid := range []int32{first, sync, second, read} {
		if r := c.next(); r.Xid != xid || r.Err != proto.OK {
			t.Fatalf("xid %d, %v; want %d", r.Xid, r.Err, xid)
		}
	}
}

func TestResultsWaitBehindSync(t *testing.T) {
	f := leader(t, nil)
	c := f.connect()
	f.consensus.late = true
	f.consensus.holding(true)
	c.send(proto.OpCreate, create("/a", 0))
	c.send(proto.OpSync, text("/"))
	c.send(proto.OpCreate, create("/b", 0))
	c.send(proto.OpCreate, create("/c", 0))
	f.consensus.wait(t, "the proposals", func() bool { return len(f.consensus.proposed) == 3 && len(f.consensus.syncs) == 1 })
	f.consensus.holding(false)
	for _, want := range []string{"/a", "/", "/b", "/c"} {
		if got := c.next().String(); got != want {
			t.Errorf("the answer has the path %q, want %q", got, want)
		}
	}
}

// TestSecondConnection resumes a session while a write of its first connection is
// outstanding. The client's xids start again, as with some libraries.
func TestSecondConnection(t *testing.T) {
	f := leader(t, nil)
	first := f.connect()
	f.consensus.holding(true)
	if err := first.sendAs(1, proto.OpCreate, create("/first", 0)); err != nil {
		t.Fatal(err)
	}
	f.consensus.wait(t, "the proposal", func() bool { return len(f.consensus.proposed) == 1 })
	second, done := f.resumeLater(first)
	first.gone()
	f.consensus.wait(t, "the claim", func() bool { return len(f.consensus.proposed) == 2 })
	f.consensus.holding(false)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	second.send(proto.OpCreate, create("/second", 0))
	if r := second.next(); r.Xid != 1 || r.String() != "/second" {
		t.Error("the second connection got the reply of the first")
	}
	if got := f.p.conns.earlier[first.resp.SessionID]; len(got) != 0 {
		t.Errorf("%d earlier connections are kept without need", len(got))
	}
}

// TestCloseWhileWaiting closes a connection with outstanding requests of all kinds.
func TestCloseWhileWaiting(t *testing.T) {
	f := leader(t, nil)
	c, other := f.connect(), f.connect()
	f.consensus.holding(true)
	c.send(proto.OpCreate, create("/a", 0))
	c.send(proto.OpSync, text("/"))
	c.send(proto.OpExists, watched("/a", true))
	answered := make(chan struct{})
	go func() { c.c.WaitAnswered(0); close(answered) }()
	f.consensus.wait(t, "the proposal", func() bool { return len(f.consensus.proposed) == 1 && len(f.consensus.syncs) == 1 })
	c.c.Close()
	<-answered
	if n := f.p.Stats().Outstanding(); n != 1 {
		t.Errorf("%d requests are outstanding, want the write", n)
	}
	f.consensus.holding(false)
	other.must(proto.OpSync, text("/"))
	if n := f.p.Stats().Outstanding(); n != 0 {
		t.Errorf("%d requests are outstanding", n)
	}
	other.must(proto.OpGetData, watched("/a", false)) // it was applied
	c.none()
	if err := c.sendAs(9, proto.OpPing, nil); !errors.Is(err, errStopped) {
		t.Errorf("a request on a closed connection: %v", err)
	}
	if n := f.p.WatchCounts().Watches; n != 0 {
		t.Errorf("%d watches are left", n)
	}
	if f.p.ConnectionCount() != 1 {
		t.Errorf("%d connections", f.p.ConnectionCount())
	}
}

func TestOtherRequests(t *testing.T) {
	f := leader(t, nil)
	c := f.connect()
	if r := c.must(proto.OpSync, text("/any")); r.String() != "/any" {
		t.Error("sync does not echo its path")
	}
	if r := c.do(proto.OpReconfig, nil); r.Err != proto.ErrMarshalling {
		t.Errorf("reconfig of nothing: %v", r.Err)
	}
	if r := c.do(proto.OpReconfig, proto.ReconfigRequest{Joining: "server.2=h:1:2"}.Append(nil)); r.Err != proto.ErrReconfigDisabled {
		t.Errorf("reconfig: %v", r.Err)
	}
	if r := c.do(proto.OpSasl, jute.AppendBuffer(nil, []byte{})); r.Err != proto.OK || r.Zxid != 0 || r.d.Int() != -1 {
		t.Errorf("sasl without SASL: %v", r.Err)
	}
	if r := c.do(proto.OpGetData, []byte{0, 0}); r.Err != proto.ErrMarshalling {
		t.Errorf("truncated: %v", r.Err)
	}
	if r := c.do(proto.OpExists, watched("/\x00", false)); r.Err != proto.ErrBadArguments {
		t.Errorf("exists with NUL: %v", r.Err)
	}
	if r := c.do(proto.OpExists, watched("q", false)); r.Err != proto.ErrNoNode {
		t.Errorf("exists without slash: %v", r.Err)
	}
	c.must(proto.OpCreate, create("/e", 1))
	c.must(proto.OpCreate, create("/d", 1))
	if r := c.must(proto.OpGetEphemerals, text("/")); len(r.d.Strings()) != 2 {
		t.Error("getEphemerals of all")
	}
	if r := c.must(proto.OpGetEphemerals, text("/e")); len(r.d.Strings()) != 1 {
		t.Error("getEphemerals with a prefix")
	}
	if r := c.must(proto.OpGetAllChildrenNumber, text("/")); r.d.Int() != 5 {
		t.Error("getAllChildrenNumber of the root")
	}
	if err := c.sendAs(7, 999, nil); !errors.Is(err, proto.ErrUnimplemented) {
		t.Errorf("op 999: %v", err)
	}
	if r := c.next(); r.Err != proto.ErrUnimplemented || r.Zxid != -1 || r.Xid != 7 {
		t.Errorf("op 999: %v", r.ReplyHeader)
	}
}

// TestLearner: a learner forwards writes, syncs and new sessions to the leader.
func TestLearner(t *testing.T) {
	f, c := followerWithClient(t, 3)
	id, zxid := f.consensus.forwarded[0].Session, int64(zab.MakeZxid(3, 1))
	if c.resp.SessionID != id || c.resp.Timeout != 10000 {
		t.Fatalf("connected as %+v", c.resp)
	}
	w1, s1, w2 := c.send(proto.OpCreate, create("/a", 0)), c.send(proto.OpSync, text("/")), c.send(proto.OpSetData, setData("/none", "", -1))
	if n := len(f.consensus.forwarded); n != 4 {
		t.Fatalf("%d requests forwarded", n)
	}
	f.commit(
		&txn.Txn{Header: txn.Header{ClientID: id, Cxid: w1, Zxid: zxid + 1, Type: proto.OpCreate}, Body: &txn.Create{Path: "/a", ParentCVersion: 1}},
		&txn.Txn{Header: txn.Header{ClientID: id, Cxid: w2, Zxid: zxid + 2, Type: proto.OpError}, Body: &txn.Error{Code: proto.ErrNoNode}},
	)
	f.p.Synced()
	for _, want := range []proto.ReplyHeader{{Xid: w1}, {Xid: s1}, {Xid: w2, Err: proto.ErrNoNode}} {
		if r := c.next(); r.Xid != want.Xid || r.Err != want.Err {
			t.Fatalf("reply %+v, want %+v", r.ReplyHeader, want)
		}
	}
	moved := c.send(proto.OpDelete, versioned("/a", -1))
	f.commit(&txn.Txn{Header: txn.Header{ClientID: id, Cxid: moved, Zxid: zxid + 3, Type: proto.OpError}, Body: &txn.Error{Code: proto.ErrSessionMoved}})
	c.gone()
	c.none()
}

// TestLearnersSyncsEndWithTheTerm: the term ends before a sync is answered. Answers of the
// next term do not belong to that sync.
func TestLearnersSyncsEndWithTheTerm(t *testing.T) {
	f := newFixture(t, testConfig(), nil)
	open := func(epoch int64) *client {
		f.follow(epoch)
		c := f.dial()
		done := make(chan error)
		id := int64(epoch)
		go func() { pw := sessionPassword(id); done <- c.handshake(id, pw, 0) }()
		f.consensus.wait(t, "the question", func() bool { return len(f.consensus.revalidated) > 0 })
		f.consensus.revalidated = nil
		f.p.Revalidated(id, true)
		f.commitError(f.awaitClaim(), claim.Granted)
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		return c
	}
	old := open(1)
	old.send(proto.OpSync, text("/"))
	stale := f.p.term.Load()
	f.look()
	old.gone()
	if err := stale.do(func() { t.Error("the function ran after the term had ended") }); !errors.Is(err, errNotServing) {
		t.Error(err)
	}
	c := open(2)
	f.p.Synced() // there is no such sync
	if err := f.p.Alive(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.none()
	sync := c.send(proto.OpSync, text("/"))
	f.consensus.wait(t, "the client's sync", func() bool { return len(f.consensus.forwarded) == 2 })
	c.none()
	f.p.Synced()
	if r := c.next(); r.Xid != sync {
		t.Errorf("reply to %d", r.Xid)
	}
}

// A term can end while another goroutine is in the middle of closing a connection. The server then applies transactions that may
// never be committed, and the client must not hear of them.
func TestNoEventWhileConnectionCloses(t *testing.T) {
	f := leader(t, nil)
	c, writer := f.connect(), f.connect()
	c.do(proto.OpExists, watched("/a", true))
	c.c.closed.Store(true) // the first step of Close
	defer c.c.closed.Store(false)
	writer.must(proto.OpCreate, create("/a", 0))
	writer.must(proto.OpSetData, setData("/a", "", -1))
	c.none()
}
