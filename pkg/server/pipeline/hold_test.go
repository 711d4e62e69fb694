package pipeline

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// keeping runs a test with a simulated clock. The fixture leads epoch 1 and holds connections for
// 2 s. Its client has a session timeout of 10 s, and has created /a.
func keeping(t *testing.T, name string, change func(*Config), test func(t *testing.T, f *fixture, c *client)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f := leader(t, func(cfg *Config) {
				if cfg.HoldTime = 2 * time.Second; change != nil {
					change(cfg)
				}
			})
			time.Sleep(time.Second)
			c := f.connect()
			c.must(proto.OpCreate, create("/a", 0))
			f.inContact()
			test(t, f, c)
			f.p.closeHeld("the test ends")
			if n := f.p.heldBytes.Load(); n != 0 {
				t.Errorf("%d bytes are held after the end", n)
			}
		})
	})
}

// inContact reports that the leader has a quorum, and knows of all touches.
func (f *fixture) inContact() { f.p.Contact(quorum.Contact{Touched: time.Now(), Quorum: time.Now()}) }

// lose takes the proposals that the consensus holds, and ends the term.
func (f *fixture) lose() []zab.Proposal {
	synctest.Wait()
	f.consensus.mu.Lock()
	lost := f.consensus.proposed
	f.consensus.hold = false
	f.consensus.mu.Unlock()
	f.look()
	return lost
}

// forwarded returns the operations that were sent to the leader since the last call.
func (f *fixture) forwarded() (ops []proto.Op) {
	f.consensus.mu.Lock()
	defer f.consensus.mu.Unlock()
	for _, r := range f.consensus.forwarded {
		ops = append(ops, r.Op)
	}
	f.consensus.forwarded = nil
	return ops
}

// waits checks that the connection is open and gets nothing.
func (c *client) waits() {
	c.t.Helper()
	synctest.Wait()
	c.none()
	if c.c.closed.Load() {
		c.t.Fatal("the connection is closed")
	}
}

// dropped checks that the connection is closed now, without any more frames.
func (c *client) dropped() {
	c.t.Helper()
	synctest.Wait()
	c.none()
	if !c.c.closed.Load() {
		c.t.Fatal("the connection is open")
	}
}

// answered returns the next frame, which must be the successful answer to xid.
func (c *client) answered(xid int32) reply {
	c.t.Helper()
	r := c.next()
	if r.Xid != xid || r.Err != proto.OK {
		c.t.Fatalf("answer %+v, want a success for %d", r.ReplyHeader, xid)
	}
	return r
}

func (c *client) sees(xid int32, want string) {
	c.t.Helper()
	if got := string(c.answered(xid).Buffer()); got != want {
		c.t.Errorf("read %d has %.20q, want %.20q", xid, got, want)
	}
}

func TestHoldKeepsOrder(t *testing.T) {
	keeping(t, "committed, lost and new writes", nil, func(t *testing.T, f *fixture, c *client) {
		watcher := f.connect()
		watcher.must(proto.OpGetData, watched("/a", true))
		f.consensus.holding(true)
		var xids []int32
		for _, value := range []string{"committed", "lost"} {
			xids = append(xids, c.send(proto.OpSetData, setData("/a", value, -1)), c.send(proto.OpGetData, watched("/a", false)))
		}
		f.p.Commit(f.lose()[:1])
		xids = append(xids, c.send(proto.OpSetData, setData("/a", "new", -1)), c.send(proto.OpGetData, watched("/a", false)))
		ping := watcher.send(proto.OpPing, nil)
		c.waits()
		watcher.waits()
		f.lead(2)
		for i, value := range []string{"committed", "lost", "new"} {
			if version := c.answered(xids[2*i]).stat().Version; version != int32(i+1) {
				t.Errorf("the write of %q made version %d", value, version)
			}
			c.sees(xids[2*i+1], value)
		}
		if got := watcher.answered(proto.XidEvent).event(); got != "3 /a" {
			t.Errorf("event %s", got)
		}
		watcher.answered(ping)
		if g := &f.p.m.Guards; g.ConnectionsHeld.Load() != 2 || g.ConnectionsKept.Load() != 2 || g.ConnectionsNotKept.Load() != 0 {
			t.Errorf("%d held, %d kept, %d not", g.ConnectionsHeld.Load(), g.ConnectionsKept.Load(), g.ConnectionsNotKept.Load())
		}
	})
	keeping(t, "a read after a lost sync does not see a later write", nil, func(_ *testing.T, f *fixture, c *client) {
		f.consensus.holding(true)
		sync, read := c.send(proto.OpSync, text("/")), c.send(proto.OpGetData, watched("/a", false))
		write := c.send(proto.OpSetData, setData("/a", "later", -1))
		f.p.Commit(f.lose())
		f.lead(2)
		c.answered(sync)
		c.sees(read, "x")
		c.answered(write)
	})
	keeping(t, "two changes in a row", nil, func(t *testing.T, f *fixture, c *client) {
		f.consensus.holding(true)
		write, sync := c.send(proto.OpSetData, setData("/a", "y", 0)), c.send(proto.OpSync, text("/"))
		f.lose()
		f.follow(2)
		if got := f.forwarded(); !slices.Equal(got, []proto.Op{proto.OpSetData, proto.OpSync}) {
			t.Errorf("forwarded %v", got)
		}
		if got := f.p.Touched(); len(got) != 1 || got[0].Session != c.resp.SessionID {
			t.Errorf("touched %v", got)
		}
		f.look()
		f.lead(3)
		c.answered(write)
		c.answered(sync)
	})
	keeping(t, "a write keeps its identities", nil, func(t *testing.T, f *fixture, c *client) {
		f.look()
		write := c.send(proto.OpCreate, createACL("/b", 0, []proto.ACL{acl(proto.PermAll, "auth", "")}))
		_ = c.sendAs(proto.XidAuth, proto.OpAuth, proto.AuthPacket{Scheme: "digest", Auth: []byte("u:p")}.Append(nil))
		c.waits()
		f.lead(2)
		c.answered(proto.XidAuth)
		if r := c.next(); r.Xid != write || r.Err != proto.ErrInvalidACL {
			t.Errorf("answer %+v", r.ReplyHeader)
		}
	})
	keeping(t, "the same epoch", nil, func(t *testing.T, f *fixture, c *client) {
		idle := f.connect()
		f.look()
		f.follow(2)
		c.send(proto.OpSetData, setData("/a", "in doubt", -1))
		f.forwarded()
		f.look()
		idle.send(proto.OpDelete, versioned("/a", -1))
		f.follow(2)
		c.dropped()
		idle.waits()
		if got := f.forwarded(); !slices.Equal(got, []proto.Op{proto.OpDelete}) {
			t.Errorf("forwarded %v", got)
		}
	})
}

func TestHoldLocalSessions(t *testing.T) {
	local := func(c *Config) { c.LocalSessions, c.LocalUpgrade = true, true }
	keeping(t, "stays local", local, func(t *testing.T, f *fixture, c *client) {
		f.look()
		f.follow(2)
		c.must(proto.OpGetData, watched("/a", false))
		c.must(proto.OpCloseSession, nil)
		if got := f.forwarded(); got != nil {
			t.Errorf("forwarded %v", got)
		}
	})
	keeping(t, "a lost upgrade", local, func(t *testing.T, f *fixture, c *client) {
		f.consensus.holding(true)
		write := c.send(proto.OpCreate, create("/e", 1))
		f.lose()
		f.lead(2)
		c.answered(write)
		if !f.p.global(c.resp.SessionID) {
			t.Error("the session is not global")
		}
	})
	keeping(t, "upgrade and end during the hold", local, func(t *testing.T, f *fixture, c *client) {
		f.look()
		write, end := c.send(proto.OpCreate, create("/e", 1)), c.send(proto.OpCloseSession, nil)
		f.lead(2)
		c.answered(write)
		c.answered(end)
		if r := f.connect().do(proto.OpExists, watched("/e", false)); r.Err != proto.ErrNoNode {
			t.Errorf("the ephemeral znode: %v", r.Err)
		}
	})
}

// Whatever ends a hold early, the client gets nothing of what was held, and its write is dropped.
func TestHoldCloses(t *testing.T) {
	of := func(c *client, op proto.Op, body txn.Body) *txn.Txn {
		return &txn.Txn{Header: txn.Header{ClientID: c.resp.SessionID, Cxid: 99, Zxid: c.c.p.LastZxid() + 1, Type: op}, Body: body}
	}
	for name, happens := range map[string]func(*fixture, *client){
		"no leader": func(*fixture, *client) { time.Sleep(2*time.Second + 1) },
		"read-only": func(f *fixture, _ *client) {
			f.p.Term(quorum.Term{RoleChange: zab.RoleChange{Role: zab.Looking, Leader: zab.None}, ReadOnly: true})
		},
		"truncation": func(f *fixture, _ *client) { _ = f.p.Truncate(0) }, // the fixture has no log
		"snapshot": func(f *fixture, _ *client) {
			if err := f.p.Install(tree.New(tree.Options{}), zab.MakeZxid(2, 0)); err != nil {
				f.t.Error(err)
			}
		},
		"the client leaves": func(_ *fixture, c *client) { c.c.Close() },
		"the session ends":  func(f *fixture, c *client) { f.commit(of(c, proto.OpCloseSession, &txn.CloseSession{})) },
		"the session has moved": func(f *fixture, c *client) {
			f.commit(of(c, proto.OpSetData, &txn.SetData{Path: "/a", Version: 2}))
		},
	} {
		keeping(t, name, nil, func(t *testing.T, f *fixture, c *client) {
			f.consensus.holding(true)
			c.send(proto.OpSetData, setData("/a", "uncommitted", -1))
			f.p.Commit(f.lose())
			c.send(proto.OpDelete, versioned("/a", -1))
			c.waits()
			happens(f, c)
			f.follow(2)
			c.dropped()
			if got := f.forwarded(); got != nil {
				t.Errorf("forwarded %v", got)
			}
			if n := f.p.m.Guards.ConnectionsNotKept.Load(); n != 1 {
				t.Errorf("%d connections count as not kept", n)
			}
		})
	}
	keeping(t, "leaderServes=no", nil, func(_ *testing.T, f *fixture, c *client) {
		f.look()
		synctest.Wait()
		f.p.cfg.LeaderIdle = true
		f.lead(2)
		c.dropped()
	})
	keeping(t, "an earlier connection has a write under way", nil, func(_ *testing.T, f *fixture, c *client) {
		f.consensus.holding(true)
		c.send(proto.OpDelete, versioned("/a", -1))
		next, _ := f.resumeLater(c)
		f.lose()
		next.dropped()
	})
	keeping(t, "a handshake", nil, func(_ *testing.T, f *fixture, _ *client) {
		c := f.dial()
		f.look()
		c.dropped()
	})
	keeping(t, "too much output", func(c *Config) { c.RequestMemory = 1 << 10 }, func(_ *testing.T, f *fixture, c *client) {
		f.consensus.holding(true)
		c.send(proto.OpSetData, setData("/a", strings.Repeat("x", 2<<10), -1))
		c.send(proto.OpGetData, watched("/a", false))
		c.send(proto.OpPing, nil)
		f.p.Commit(f.lose())
		c.dropped()
	})
}

// A hold ends a third of the session timeout before the session can expire.
func TestHoldDeadline(t *testing.T) {
	const limit = 10 * time.Second * 2 / 3
	// busy lets six seconds pass, with a ping and a call of each in every one.
	busy := func(c *client, each func()) {
		for range 6 {
			time.Sleep(time.Second)
			c.must(proto.OpPing, nil)
			each()
		}
	}
	closesAfter := func(f *fixture, c *client, d time.Duration) {
		f.look()
		time.Sleep(d - time.Millisecond)
		c.waits()
		time.Sleep(2 * time.Millisecond)
		c.dropped()
	}
	keeping(t, "a leader without a quorum", nil, func(_ *testing.T, f *fixture, c *client) {
		busy(c, func() {})
		closesAfter(f, c, limit-6*time.Second)
	})
	keeping(t, "touches do not reach the leader", nil, func(_ *testing.T, f *fixture, c *client) {
		f.look()
		f.follow(2)
		busy(c, func() { f.p.Contact(quorum.Contact{Quorum: time.Now()}) })
		closesAfter(f, c, limit-6*time.Second)
	})
	keeping(t, "the new leader falls silent at once", nil, func(_ *testing.T, f *fixture, c *client) {
		f.look()
		time.Sleep(time.Second / 2)
		f.follow(2)
		busy(c, func() {})
		time.Sleep(limit - 6*time.Second)
		c.dropped()
	})
	keeping(t, "a follower in contact", nil, func(_ *testing.T, f *fixture, c *client) {
		f.look()
		time.Sleep(time.Second / 2)
		f.follow(2)
		busy(c, f.inContact)
		closesAfter(f, c, 2*time.Second)
	})
	t.Run("the last quorum precedes the start of this server", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f := leader(t, func(cfg *Config) { cfg.HoldTime = 2 * time.Second })
			c := f.connect()
			f.p.Contact(quorum.Contact{Quorum: time.Now().Add(-6 * time.Second)})
			f.p.Contact(quorum.Contact{Quorum: time.Now().Add(-time.Minute)})
			closesAfter(f, c, limit-6*time.Second)
		})
	})
	keeping(t, "a client that may have given up", nil, func(_ *testing.T, f *fixture, c *client) {
		time.Sleep(6 * time.Second)
		f.inContact()
		closesAfter(f, c, limit-6*time.Second)
	})
	keeping(t, "the loss is noticed too late", nil, func(_ *testing.T, f *fixture, c *client) {
		busy(c, func() {})
		time.Sleep(time.Second)
		f.look()
		c.dropped()
	})
}
