package pipeline

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/zkctl/zkctl/pkg/server/internal/claim"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// resumeLater begins the handshake of a new connection for the session of old.
func (f *fixture) resumeLater(old *client) (*client, <-chan error) {
	c, done := f.dial(), make(chan error, 1)
	go func() { done <- c.handshake(old.resp.SessionID, old.resp.Password, 0) }()
	return c, done
}

// awaitClaim returns the claim that a learner forwards next.
func (f *fixture) awaitClaim() (r quorum.Request) {
	f.consensus.wait(f.t, "a claim", func() bool {
		i := slices.IndexFunc(f.consensus.forwarded, func(r quorum.Request) bool { return claim.Is(r.Cxid) })
		if i >= 0 {
			r = f.consensus.forwarded[i]
			f.consensus.forwarded = slices.Delete(f.consensus.forwarded, i, i+1)
		}
		return i >= 0
	})
	return r
}

// commitError applies an error transaction for a request.
func (f *fixture) commitError(r quorum.Request, code proto.Code) {
	f.p.drain()
	f.commit(&txn.Txn{Header: txn.Header{ClientID: r.Session, Cxid: r.Cxid, Zxid: f.p.LastZxid() + 1, Type: proto.OpError}, Body: &txn.Error{Code: code}})
	f.p.drain()
}

func (f *fixture) hasForwarded(t *testing.T, want ...proto.Op) {
	t.Helper()
	synctest.Wait()
	if got := f.forwarded(); !slices.Equal(got, want) {
		t.Fatalf("forwarded %v, want %v", got, want)
	}
}

// TestResumedSession: the handshake ends with its own claim, after the writes of earlier connections.
func TestResumedSession(t *testing.T) {
	for _, code := range []proto.Code{claim.Granted, proto.ErrSessionExpired, proto.ErrSessionMoved} {
		keeping(t, code.Error(), nil, func(t *testing.T, f *fixture, old *client) {
			id := old.resp.SessionID
			f.look()
			f.follow(2)
			c, done := f.resumeLater(old)
			synctest.Wait()
			f.p.Revalidated(id, true)
			f.commitError(quorum.Request{Session: id, Cxid: 1}, proto.ErrNoNode)
			f.commitError(quorum.Request{Session: id, Cxid: claim.Xid(3, 1)}, claim.Granted)
			if c.waits(); len(done) > 0 {
				t.Fatal("the handshake has ended before its claim")
			}
			f.commitError(f.awaitClaim(), code)
			err := <-done
			expired := c.resp.Password != nil && c.resp.SessionID == 0
			if (err == nil) != (code == claim.Granted) || expired != (code == proto.ErrSessionExpired) {
				t.Errorf("the answer is %+v: %v", c.resp, err)
			}
		})
	}
}

func TestSessionOwner(t *testing.T) {
	following := func(name string, test func(t *testing.T, f *fixture, c *client)) {
		keeping(t, name, nil, func(t *testing.T, f *fixture, c *client) {
			f.look()
			f.follow(2)
			f.inContact()
			test(t, f, c)
		})
	}
	following("another server claims the session", func(_ *testing.T, f *fixture, c *client) {
		f.commitError(quorum.Request{Session: c.resp.SessionID, Cxid: claim.Xid(3, 1)}, claim.Granted)
		c.dropped()
	})
	following("an abandoned write is not submitted again", func(t *testing.T, f *fixture, c *client) {
		c.send(proto.OpSetData, setData("/a", "left behind", -1))
		f.hasForwarded(t, proto.OpSetData)
		f.look()
		f.commitError(quorum.Request{Session: c.resp.SessionID, Cxid: claim.Xid(3, 1)}, claim.Granted)
		f.follow(3)
		c.dropped()
		f.hasForwarded(t)
	})
	following("a write of the former owner is refused", func(_ *testing.T, f *fixture, c *client) {
		former := quorum.Request{Session: c.resp.SessionID, Cxid: 77}
		for _, code := range []proto.Code{proto.ErrSessionMoved, proto.ErrMarshalling, proto.ErrBadArguments, proto.ErrUnimplemented} {
			f.commitError(former, code)
			c.must(proto.OpPing, nil)
		}
		f.commit(&txn.Txn{Header: txn.Header{ClientID: former.Session, Cxid: 78, Zxid: f.p.LastZxid() + 1, Type: proto.OpMulti}, Body: &txn.Multi{}})
		f.p.drain()
		c.must(proto.OpPing, nil)
		f.commitError(former, proto.ErrNoNode) // only an owner gets that far
		c.dropped()
	})
	following("an Apache leader is joined twice", func(_ *testing.T, f *fixture, c *client) {
		apache := quorum.Term{RoleChange: zab.RoleChange{Role: zab.Following, Phase: zab.Broadcast, Epoch: 3, Leader: 2, Serving: true}, OwnersByLink: true}
		f.look()
		f.p.Term(apache)
		c.must(proto.OpPing, nil)
		f.look()
		f.p.Term(apache)
		c.dropped()
	})
	keeping(t, "server 0 is an owner", nil, func(_ *testing.T, f *fixture, c *client) {
		f.p.Revalidate(0, c.resp.SessionID, 10000)
		c.send(proto.OpSetData, setData("/a", "", -1))
		c.dropped()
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
		c, done := f.resumeLater(old)
		c.waits()
		f.consensus.holding(false)
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		c.send(proto.OpCreate, create("/new", 0))
		if path := c.answered(1).d.String(); path != "/new" {
			t.Errorf("the result of %s is the answer to the create of /new", path)
		}
	})
}
