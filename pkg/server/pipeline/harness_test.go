package pipeline

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/session"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// patience is the timeout of all waits in tests.
const patience = 30 * time.Second

// A fakeConsensus commits proposals at once, or when the test releases them.
type fakeConsensus struct {
	mu          sync.Mutex
	machine     *Pipeline
	epoch       int64
	hold        bool
	late        bool // answer syncs after all proposals that are released with them
	proposed    []zab.Proposal
	syncs       []pendingSyncCall
	forwarded   []quorum.Request
	revalidated []int64
	called      chan struct{} // receives a value after each call
	check       error         // the result of CheckReconfig
}

// A pendingSyncCall is answered after the given number of proposals.
type pendingSyncCall struct {
	after int
	done  func()
}

func (c *fakeConsensus) Propose(epoch int64, ps []zab.Proposal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if epoch != c.epoch {
		return
	}
	c.proposed = append(c.proposed, ps...)
	c.release()
}

func (c *fakeConsensus) Sync(epoch int64, _ zab.Sid, done func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if epoch != c.epoch {
		return
	}
	c.syncs = append(c.syncs, pendingSyncCall{len(c.proposed), done})
	c.release()
}

// CheckReconfig implements quorum.Consensus.
func (c *fakeConsensus) CheckReconfig(int64, string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.check
}

func (c *fakeConsensus) Forward(r quorum.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forwarded = append(c.forwarded, r)
	c.notify()
}

func (c *fakeConsensus) Revalidate(session int64, _ int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.revalidated = append(c.revalidated, session)
	c.notify()
}

func (c *fakeConsensus) notify() {
	select {
	case c.called <- struct{}{}:
	default:
	}
}

// release commits all proposals, unless hold is set; c.mu is locked.
func (c *fakeConsensus) release() {
	c.notify()
	if c.hold {
		return
	}
	committed := 0
	commit := func(n int) {
		if n > committed {
			c.machine.Commit(c.proposed[committed:n])
			committed = n
		}
	}
	for _, s := range c.syncs {
		if c.late {
			s.after = len(c.proposed)
		}
		commit(s.after)
		if s.done != nil {
			s.done()
		}
	}
	commit(len(c.proposed))
	c.proposed, c.syncs = nil, nil
}

// holding sets whether proposals are held, and releases them if not.
func (c *fakeConsensus) holding(hold bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hold = hold
	c.release()
}

// setEpoch begins an epoch, and drops what remains of the previous one.
func (c *fakeConsensus) setEpoch(epoch int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.epoch, c.proposed, c.syncs = epoch, nil, nil
}

// wait waits until ok returns true. It calls ok with c.mu locked.
func (c *fakeConsensus) wait(t *testing.T, what string, ok func() bool) {
	t.Helper()
	deadline := time.After(patience)
	for {
		c.mu.Lock()
		done := ok()
		c.mu.Unlock()
		if done {
			return
		}
		select {
		case <-c.called:
		case <-deadline:
			t.Fatalf("timeout while waiting for %s", what)
		}
	}
}

// A fixture is a pipeline with its consensus.
type fixture struct {
	t         *testing.T
	p         *Pipeline
	consensus *fakeConsensus
	wrong     bool // digests may differ
}

// unlocked is a log handler that fails the test if the tree is locked during a call: logging
// may block on a stuck disk.
type unlocked struct {
	slog.Handler
	f *fixture
}

func (unlocked) Enabled(context.Context, slog.Level) bool { return true }

func (u unlocked) Handle(ctx context.Context, r slog.Record) error {
	if u.f.p != nil && !u.f.p.mu.TryLock() {
		free := make(chan struct{})
		go func() {
			u.f.p.mu.Lock() // unlike repeated calls of TryLock, not starved by readers
			defer u.f.p.mu.Unlock()
			close(free)
		}()
		select {
		case <-free:
		case <-time.After(patience):
			u.f.t.Errorf("%q is logged with the tree's lock held", r.Message)
		}
	} else if u.f.p != nil {
		u.f.p.mu.Unlock()
	}
	if !u.Handler.Enabled(ctx, r.Level) {
		return nil
	}
	return u.Handler.Handle(ctx, r)
}

func testConfig() Config {
	return Config{
		Self: 1, TickTime: 2 * time.Second, MinSessionTimeout: 4 * time.Second, MaxSessionTimeout: 40 * time.Second,
		SnapCount: 100000, Digests: true, Logger: slog.New(slog.DiscardHandler),
	}
}

// newFixture returns a pipeline that does not serve yet. prepare, which may be nil, changes
// the initial tree.
func newFixture(t *testing.T, cfg Config, prepare func(*tree.Tree)) *fixture {
	t.Helper()
	store, err := storage.Open(storage.Options{DataDir: t.TempDir(), Tree: tree.Options{ExtendedTypes: cfg.ExtendedTypes}})
	if err != nil {
		t.Fatal(err)
	}
	recovered, err := store.Recover(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	if prepare != nil {
		prepare(recovered.Tree)
	}
	f := &fixture{t: t, consensus: &fakeConsensus{called: make(chan struct{}, 1)}}
	cfg.Logger = slog.New(unlocked{cfg.Logger.Handler(), f})
	f.p = New(cfg, store, recovered)
	f.consensus.machine = f.p
	f.p.Start(f.consensus)
	t.Cleanup(func() {
		f.p.Stop()
		if n := f.p.Metrics().DigestMismatches.Load(); n > 0 && !f.wrong {
			t.Errorf("after %d transactions the tree differed from the leader's digest", n)
		}
		if n := f.p.Stats().Outstanding(); n != 0 {
			t.Errorf("%d requests are outstanding after the end", n)
		}
		if n := f.p.pinned.Load(); n != 0 {
			t.Errorf("reads of weight %d are pinned after the end", n)
		}
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	})
	return f
}

// lead begins a term in which the pipeline leads.
func (f *fixture) lead(epoch int64) {
	f.consensus.setEpoch(epoch)
	next := zab.MakeZxid(epoch, 0)
	f.p.View(func(t *tree.Tree) { next = max(next, zab.Zxid(t.LastZxid())) })
	f.p.Term(quorum.Term{RoleChange: zab.RoleChange{Role: zab.Leading, Phase: zab.Broadcast, Epoch: epoch, Leader: 1, Serving: true}, Next: next + 1})
}

// follow begins a term in which server 2 leads.
func (f *fixture) follow(epoch int64) {
	f.p.Term(quorum.Term{RoleChange: zab.RoleChange{Role: zab.Following, Phase: zab.Broadcast, Epoch: epoch, Leader: 2, Serving: true}})
}

// look ends a term.
func (f *fixture) look() {
	f.consensus.setEpoch(-1)
	f.p.Term(quorum.Term{RoleChange: zab.RoleChange{Role: zab.Looking, Phase: zab.Election, Leader: zab.None}})
}

// leader returns a fixture that leads.
func leader(t *testing.T, change func(*Config)) *fixture {
	t.Helper()
	cfg := testConfig()
	if change != nil {
		change(&cfg)
	}
	f := newFixture(t, cfg, nil)
	f.lead(1)
	return f
}

// commit passes transactions of the leader to a follower.
func (f *fixture) commit(ts ...*txn.Txn) {
	var ps []zab.Proposal
	for _, x := range ts {
		ps = append(ps, zab.Proposal{Zxid: zab.Zxid(x.Zxid), Data: x.Append(nil)})
	}
	f.p.Commit(ps)
}

// A sink is the client's end of a connection.
type sink struct {
	frames chan []byte
	closed chan struct{}
	once   sync.Once
}

func (s *sink) Frame(f func([]byte) []byte) {
	select {
	case <-s.closed:
	default:
		s.frames <- f(nil)
	}
}

func (s *sink) Close() { s.once.Do(func() { close(s.closed) }) }

// A client is a test's connection to a pipeline.
type client struct {
	t    *testing.T
	c    *Conn
	sink *sink
	xid  int32
	resp proto.ConnectResponse
}

// dial returns a connection without a handshake.
func (f *fixture) dial() *client {
	return f.dialAs(Client{Remote: "10.1.2.3:4444", IP: "10.1.2.3"})
}

// dialAs is dial with the given client data.
func (f *fixture) dialAs(who Client) *client {
	s := &sink{frames: make(chan []byte, 1<<16), closed: make(chan struct{})}
	c := &client{t: f.t, sink: s, c: f.p.NewConn(s, who)}
	f.t.Cleanup(c.c.Close)
	return c
}

// connect returns a connection with a new session.
func (f *fixture) connect() *client {
	f.t.Helper()
	c := f.dial()
	if err := c.handshake(0, nil, 0); err != nil {
		f.t.Fatal(err)
	}
	return c
}

// reconnect resumes a session on a new connection.
func (f *fixture) reconnect(old *client) *client {
	f.t.Helper()
	c := f.dial()
	if err := c.handshake(old.resp.SessionID, old.resp.Password, 0); err != nil {
		f.t.Fatal(err)
	}
	return c
}

// handshake does the handshake and reads the answer, if there is one.
func (c *client) handshake(id int64, password []byte, seen int64) error {
	return c.handshakeWith(proto.ConnectRequest{Timeout: 10000, SessionID: id, Password: password, LastZxidSeen: seen, HasReadOnly: true})
}

func (c *client) handshakeWith(req proto.ConnectRequest) error {
	err := c.c.Connect(context.Background(), req.Append(nil))
	select {
	case b := <-c.sink.frames:
		c.resp.Decode(jute.NewDecoder(b))
	default:
	}
	return err
}

// rest is what follows a reply's header.
type rest struct{ d *jute.Decoder }

func (r *rest) Len() int       { return r.d.Len() }
func (r *rest) String() string { return r.d.String() }
func (r *rest) Buffer() []byte { return r.d.Buffer() }

// A reply is a reply or an event.
type reply struct {
	proto.ReplyHeader
	*rest
}

func (r reply) stat() (s proto.Stat) {
	s.Decode(r.d)
	return s
}

func (r reply) event() string {
	var e proto.WatcherEvent
	e.Decode(r.d)
	return fmt.Sprintf("%d %s", e.Type, e.Path)
}

// next is the next frame.
func (c *client) next() reply {
	c.t.Helper()
	select {
	case b := <-c.sink.frames:
		r := reply{rest: &rest{jute.NewDecoder(b)}}
		r.ReplyHeader.Decode(r.d)
		return r
	case <-time.After(patience):
		c.t.Fatal("no frame came")
		panic("not reached")
	}
}

// none fails when a frame is there.
func (c *client) none() {
	c.t.Helper()
	select {
	case b := <-c.sink.frames:
		c.t.Errorf("unexpected frame: %x", b)
	default:
	}
}

// gone waits until the server has closed the connection.
func (c *client) gone() {
	c.t.Helper()
	select {
	case <-c.sink.closed:
	case <-time.After(patience):
		c.t.Fatal("the connection is not closed")
	}
}

// send sends a request and returns the xid of its answer.
func (c *client) send(op proto.Op, body []byte) int32 {
	c.t.Helper()
	c.xid++
	if err := c.sendAs(c.xid, op, body); err != nil {
		c.t.Fatal(err)
	}
	if op == proto.OpPing {
		return proto.XidPing
	}
	return c.xid
}

func (c *client) sendAs(xid int32, op proto.Op, body []byte) error {
	frame := append(proto.RequestHeader{Xid: xid, Op: op}.Append(nil), body...)
	err := c.c.Request(frame)
	clear(frame) // the pipeline must not use it any more
	return err
}

// do sends a request and returns its reply.
func (c *client) do(op proto.Op, body []byte) reply {
	c.t.Helper()
	xid := c.send(op, body)
	r := c.next()
	if r.Xid != xid {
		c.t.Fatalf("reply to %d, want %d", r.Xid, xid)
	}
	return r
}

// must is do for a request that must succeed.
func (c *client) must(op proto.Op, body []byte) reply {
	c.t.Helper()
	r := c.do(op, body)
	if r.Err != proto.OK {
		c.t.Fatalf("%v: %v", op, r.Err)
	}
	return r
}

func (c *client) auth(scheme, id string) proto.Code {
	c.t.Helper()
	_ = c.sendAs(proto.XidAuth, proto.OpAuth, proto.AuthPacket{Scheme: scheme, Auth: []byte(id)}.Append(nil))
	return c.next().Err
}

func create(path string, flags int32) []byte { return createACL(path, flags, proto.WorldAnyone()) }

func createACL(path string, flags int32, acl []proto.ACL) []byte {
	return proto.CreateRequest{Path: path, Data: []byte("x"), ACL: acl, Flags: flags}.Append(nil, proto.OpCreate)
}

func createTTL(path string, flags int32, ttl int64) []byte {
	return proto.CreateRequest{Path: path, Data: []byte("x"), ACL: proto.WorldAnyone(), Flags: flags, TTL: ttl}.Append(nil, proto.OpCreateTTL)
}

func versioned(path string, version int32) []byte {
	return proto.PathVersion{Path: path, Version: version}.Append(nil)
}

func setData(path, data string, version int32) []byte {
	return proto.SetDataRequest{Path: path, Data: []byte(data), Version: version}.Append(nil)
}

func setACL(path string, version int32, acl ...proto.ACL) []byte {
	return proto.SetACLRequest{Path: path, ACL: acl, Version: version}.Append(nil)
}

func watched(path string, watch bool) []byte {
	return proto.PathWatch{Path: path, Watch: watch}.Append(nil)
}

func text(path string) []byte { return jute.AppendString(nil, path) }

func acl(perms int32, scheme, id string) proto.ACL {
	return proto.ACL{Perms: perms, ID: proto.ID{Scheme: scheme, ID: id}}
}

func sessionPassword(id int64) []byte {
	p := session.Password(id)
	return p[:]
}

// followerWithClient returns a follower and a client, whose session is the first transaction of the epoch.
func followerWithClient(t *testing.T, epoch int64) (*fixture, *client) {
	t.Helper()
	f := newFixture(t, testConfig(), nil)
	f.follow(epoch)
	made := make(chan *client)
	go func() { c := f.dial(); _ = c.handshake(0, nil, 0); made <- c }()
	f.consensus.wait(t, "createSession", func() bool { return len(f.consensus.forwarded) == 1 })
	f.commit(&txn.Txn{
		Header: txn.Header{ClientID: f.consensus.forwarded[0].Session, Zxid: int64(zab.MakeZxid(epoch, 1)), Type: proto.OpCreateSession},
		Body:   &txn.CreateSession{Timeout: 10000},
	})
	return f, <-made
}
