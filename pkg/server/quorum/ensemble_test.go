package quorum

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/workqueue"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// patience is the timeout of every wait. Only a failing test reaches it.
const patience = 90 * time.Second

var waitFor = testutil.Waiter{Limit: patience, Pause: 2 * time.Millisecond}.Until

// subnets numbers the loopback networks of this process's tests.
var subnets atomic.Int32

// subnet returns "127.x.y.", a network that no other test uses. Tests can then use fixed
// ports.
func subnet() string {
	return fmt.Sprintf("127.%d.%d.", 64+os.Getpid()%190, subnets.Add(1)%250)
}

// node is a znode in a snapshot: its path and the encoded record.
type node struct {
	path string
	raw  []byte
}

// memory is the disk and the tree of a server. It implements Log and Machine for tests. The
// tree has a znode for each proposal. Apache ZooKeeper can read its snapshots.
type memory struct {
	stage workqueue.Stage // see Helpers

	mu sync.Mutex

	// The disk. Base and log survive a crash.
	base     []node
	baseZxid zab.Zxid
	log      []zab.Proposal
	unsynced []zab.Proposal
	epochs   zab.Epochs
	syncs    int
	fail     error

	// The tree and other state that is lost in a crash.
	tree      []node
	applied   zab.Zxid
	faults    []string
	term      Term
	terms     int
	consensus Consensus
	next      zab.Zxid
	self      zab.Sid
	touched   []Touch
	heard     []Touch
	synced    int
	requests  []Request
	valid     map[int64]bool

	transact func(Request, zab.Zxid) []byte // converts a request to a transaction; nil uses the body of the request

	holdSync chan struct{} // Sync waits until it is closed
	held     int           // number of calls of Sync that wait
	bulk     int           // bytes of padding in snapshots
	received int
	refuse   int // number of snapshots that Receive still has to refuse

	count     bool // do not keep a tree
	committed func([]zab.Proposal)

	snapshotFault error
	snapshots     int
	installs      int
	cuts          int

	// Settings for reading the log again.
	fromLog bool
	limit   int64
	logFile func([]zab.Proposal) []zab.Proposal // returns the log as it is read after opening
	logRead func(n int, pr *zab.Proposal) error // called for the n-th read in total
	reads   int
}

func newMemory(self zab.Sid) *memory {
	m := &memory{self: self, valid: map[int64]bool{}}
	m.recover()
	return m
}

// recover rebuilds the tree from the disk.
func (m *memory) recover() {
	m.unsynced = nil
	m.tree, m.applied = slices.Clone(m.base), m.baseZxid
	if m.tree == nil {
		m.tree = []node{{"", nodeRecord(nil)}, {"/zookeeper", nodeRecord(nil)}, {"/zookeeper/quota", nodeRecord(nil)}}
	}
	for _, p := range m.log {
		m.apply(p)
	}
}

func (m *memory) apply(p zab.Proposal) {
	if p.Zxid <= m.applied {
		m.faults = append(m.faults, fmt.Sprintf("%s committed after %s", p.Zxid, m.applied))
	}
	m.applied = p.Zxid
	if m.count {
		return
	}
	m.tree = append(m.tree, node{"/p" + p.Zxid.String(), nodeRecord(p.Data)})
}

// nodeRecord returns the record of a znode in a snapshot: buffer data | long acl |
// StatPersisted.
func nodeRecord(data []byte) []byte {
	return append(jute.AppendLong(jute.AppendBuffer(nil, append([]byte{}, data...)), -1), make([]byte, 60)...)
}

func (m *memory) Append(ps []zab.Proposal) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.unsynced = append(m.unsynced, ps...)
	return m.fail
}

func (m *memory) Sync() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.held++
	for hold := m.holdSync; hold != nil && m.fail == nil; hold = m.holdSync {
		m.mu.Unlock()
		<-hold
		m.mu.Lock()
		if m.holdSync == hold {
			m.holdSync = nil
		}
	}
	m.held--
	m.syncs++
	if m.fail != nil {
		return m.fail
	}
	m.log = append(m.log, m.unsynced...)
	m.unsynced = nil
	return nil
}

func (m *memory) WriteEpochs(e zab.Epochs) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.epochs = e
	return m.fail
}

func (m *memory) Commit(ps []zab.Proposal) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range ps {
		m.apply(p)
	}
	if m.committed != nil {
		m.committed(ps)
	}
}

type memorySnapshot struct {
	zxid zab.Zxid
	data []byte
}

func (s memorySnapshot) Zxid() int64 { return int64(s.zxid) }

func (s memorySnapshot) WriteTo(w io.Writer) (int64, error) {
	return io.Copy(w, bytes.NewReader(s.data))
}

func (m *memory) Snapshot() (Snapshot, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.snapshots++
	if m.snapshotFault != nil {
		return nil, m.snapshotFault
	}
	b := make([]byte, 8) // no sessions, no ACLs
	for i, n := range m.tree {
		b = append(jute.AppendString(b, n.path), n.raw...)
		if i == 0 && m.bulk > 0 {
			b = append(jute.AppendString(b, "/bulk"), nodeRecord(make([]byte, m.bulk))...)
		}
	}
	return memorySnapshot{m.applied, jute.AppendString(b, "/")}, nil
}

func (m *memory) MembersIn(Staged) string { return "" }

func (m *memory) Receive(r io.Reader) (Staged, error) {
	m.mu.Lock()
	m.received++
	m.refuse--
	refuse := m.refuse >= 0
	m.mu.Unlock()
	if refuse {
		return nil, errInjected
	}
	return readTree(r)
}

// readTree reads a snapshot stream. It does not read beyond its end.
func readTree(r io.Reader) ([]node, error) {
	sessions, err := take(r, 4)
	if err != nil {
		return nil, err
	}
	if _, err = take(r, 12*int(binary.BigEndian.Uint32(sessions))); err != nil {
		return nil, err
	}
	if err = skipACLs(r); err != nil {
		return nil, err
	}
	nodes := []node{}
	for {
		path, err := takeBuffer(r)
		if err != nil {
			return nil, err
		}
		if string(path) == "/" {
			return nodes, nil
		}
		data, err := takeBuffer(r)
		if err != nil {
			return nil, err
		}
		rest, err := take(r, 8+60)
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, node{string(path), append(jute.AppendBuffer(nil, data), rest...)})
	}
}

func skipACLs(r io.Reader) error {
	n, err := take(r, 4)
	if err != nil {
		return err
	}
	for range binary.BigEndian.Uint32(n) {
		head, err := take(r, 12)
		if err != nil {
			return err
		}
		for range binary.BigEndian.Uint32(head[8:]) {
			for _, read := range []func() ([]byte, error){
				func() ([]byte, error) { return take(r, 4) },
				func() ([]byte, error) { return takeBuffer(r) },
				func() ([]byte, error) { return takeBuffer(r) },
			} {
				if _, err := read(); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func take(r io.Reader, n int) ([]byte, error) {
	if n < 0 || n > 1<<28 {
		return nil, fmt.Errorf("%d bytes", n)
	}
	b := make([]byte, n)
	_, err := io.ReadFull(r, b)
	return b, err
}

func takeBuffer(r io.Reader) ([]byte, error) {
	n, err := take(r, 4)
	if err != nil {
		return nil, err
	}
	if length := int32(binary.BigEndian.Uint32(n)); length >= 0 {
		return take(r, int(length))
	}
	return nil, nil
}

func (m *memory) Install(s Staged, zxid zab.Zxid) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	nodes, ok := s.([]node)
	if !ok {
		return errors.New("no snapshot to install")
	}
	m.installs++
	m.base, m.baseZxid, m.log = nodes, zxid, nil
	m.recover()
	return nil
}

func (m *memory) CanTruncate(zxid zab.Zxid) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return zxid >= m.baseZxid
}

func (m *memory) Truncate(zxid zab.Zxid) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cuts++
	m.log = slices.DeleteFunc(m.log, func(p zab.Proposal) bool { return p.Zxid > zxid })
	m.recover()
	return nil
}

func (m *memory) Term(t Term) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.term = t
	m.terms++
	m.next = t.Next
}

func (m *memory) Request(from zab.Sid, r Request) {
	m.mu.Lock()
	m.requests = append(m.requests, r)
	epoch, consensus := m.term.Epoch, m.consensus
	m.mu.Unlock()
	if r.Op == 9 {
		consensus.Sync(epoch, from, nil)
		return
	}
	m.request(r)
}

// request proposes a request if this server leads. Otherwise it does nothing.
func (m *memory) request(r Request) zab.Zxid {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.next == 0 || !m.term.Serving {
		return 0
	}
	z := m.next
	m.next++
	data := r.Body
	if m.transact != nil {
		data = m.transact(r, z)
	}
	m.consensus.Propose(m.term.Epoch, []zab.Proposal{{Zxid: z, Data: data}})
	return z
}

func (m *memory) Revalidate(_ zab.Sid, session int64, _ int32) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return session == 42
}

func (m *memory) Touch(_ zab.Sid, ts []Touch) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.heard = append(m.heard, ts...)
}

func (m *memory) Touched() []Touch {
	m.mu.Lock()
	defer m.mu.Unlock()
	ts := m.touched
	m.touched = nil
	return ts
}

func (m *memory) Revalidated(session int64, valid bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.valid[session] = valid
}

func (m *memory) Synced() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.synced++
}

// propose proposes a transaction if this server leads. Otherwise it does nothing.
func (m *memory) propose(data []byte) zab.Zxid { return m.request(Request{Body: data}) }

// view reads a part of the state while holding the lock.
func view[T any](m *memory, part func() T) T {
	m.mu.Lock()
	defer m.mu.Unlock()
	return part()
}

func (m *memory) serving() bool { return view(m, func() bool { return m.term.Serving }) }

// contents returns the tree as text, without padding.
func (m *memory) contents() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var b strings.Builder
	for _, n := range m.tree {
		if strings.HasPrefix(n.path, "/p0x") {
			data := jute.NewDecoder(n.raw).Buffer()
			fmt.Fprintf(&b, "%s=%s\n", n.path, data)
		}
	}
	return b.String()
}

// server is one server of an ensemble under test.
type server struct {
	*memory
	cfg     Config
	peer    *Peer
	running bool
	stop    context.CancelFunc
	result  chan error
}

// ensemble is a set of servers in this process.
type ensemble struct {
	t       testing.TB
	members []config.Server
	servers map[zab.Sid]*server
}

const (
	quorumPort   = 12888
	electionPort = 13888
)

// member returns a server with an address of its own in a network from subnet.
func member(network string, sid zab.Sid, role config.Role) config.Server {
	host := fmt.Sprintf("%s%d", network, sid)
	return config.Server{ID: int64(sid), Role: role, Addresses: []config.Address{{Host: host, QuorumPort: quorumPort, ElectionPort: electionPort}}}
}

// newEnsemble creates the voters, numbered from 1, and then the observers. It does not
// start them.
func newEnsemble(t testing.TB, voters, observers int) *ensemble {
	e := &ensemble{t: t, servers: map[zab.Sid]*server{}}
	network := subnet()
	for i := 1; i <= voters+observers; i++ {
		role := config.Participant
		if i > voters {
			role = config.Observer
		}
		e.members = append(e.members, member(network, zab.Sid(i), role))
	}
	for _, m := range e.members {
		sid := zab.Sid(m.ID)
		s := &server{memory: newMemory(sid)}
		s.cfg = Config{
			Self: sid, Membership: config.Membership{Servers: slices.Clone(e.members)},
			TickTime: 200 * time.Millisecond, InitLimit: 50, SyncLimit: 50,
			Tick: 5 * time.Millisecond, CnxTimeout: time.Second,
			FinalizeWait: 50 * time.Millisecond, NotifyMin: 50 * time.Millisecond, NotifyMax: 200 * time.Millisecond,
			DialRetry: 20 * time.Millisecond,
			Logger:    slog.New(slog.NewTextHandler(testLog{t}, &slog.HandlerOptions{Level: slog.LevelDebug})).With("server", sid),
		}
		e.servers[sid] = s
	}
	t.Cleanup(func() {
		for _, s := range e.servers {
			e.halt(s)
		}
		for sid, s := range e.servers {
			for _, fault := range s.faults {
				t.Errorf("server %d: %s", sid, fault)
			}
		}
	})
	return e
}

// testLog writes log lines to the log of the test.
type testLog struct{ t testing.TB }

func (l testLog) Write(b []byte) (int, error) {
	l.t.Logf("%s %s", time.Now().Format("05.000"), bytes.TrimSpace(b))
	return len(b), nil
}

// start starts servers with the state on their disks.
func (e *ensemble) start(sids ...zab.Sid) {
	e.t.Helper()
	for _, sid := range sids {
		s := e.servers[sid]
		s.mu.Lock()
		s.recover()
		cfg := s.cfg
		cfg.Epochs, cfg.LastZxid, cfg.Window = s.epochs, s.applied, slices.Clone(s.log)
		s.term = Term{}
		s.mu.Unlock()
		if s.fromLog {
			cfg.History = s.memory
		}
		peer, err := NewPeer(cfg, s.memory, s.memory)
		if err != nil {
			e.t.Fatalf("server %d: %v", sid, err)
		}
		s.mu.Lock()
		s.consensus = peer
		s.mu.Unlock()
		ctx, stop := context.WithCancel(context.Background())
		s.peer, s.stop, s.result, s.running = peer, stop, make(chan error, 1), true
		go func() { s.result <- peer.Run(ctx) }()
	}
}

// halt stops a server. Like a crash, it loses everything that was not synced.
func (e *ensemble) halt(s *server) {
	if !s.running {
		return
	}
	s.stop()
	s.running = false
	if err := <-s.result; err != nil && !errors.Is(err, errInjected) {
		e.t.Errorf("server %d: %v", s.self, err)
	}
}

var errInjected = errors.New("injected fault")

func (e *ensemble) all() []zab.Sid {
	var sids []zab.Sid
	for _, m := range e.members {
		sids = append(sids, zab.Sid(m.ID))
	}
	return sids
}

// serveAll waits until all running servers serve.
func (e *ensemble) serveAll() {
	e.t.Helper()
	waitFor(e.t, "all running servers serve", func() bool {
		for _, s := range e.servers {
			if s.running && !s.serving() {
				return false
			}
		}
		return true
	})
}

// leader waits until all running servers serve, and returns the one that leads.
func (e *ensemble) leader() *server {
	e.t.Helper()
	var leader *server
	waitFor(e.t, "all running servers serve under one of them", func() bool {
		leader = nil
		epochs := map[int64]bool{}
		for _, s := range e.servers {
			if !s.running {
				continue
			}
			term := view(s.memory, func() Term { return s.term })
			if !term.Serving {
				return false
			}
			if term.Role == zab.Leading {
				leader = s
			}
			epochs[term.Epoch] = true
		}
		return leader != nil && len(epochs) == 1
	})
	return leader
}

// write proposes n transactions on the leader and waits until all servers have them.
func (e *ensemble) write(leader *server, n int, text string) {
	e.t.Helper()
	for i := range n {
		if leader.propose(fmt.Appendf(nil, "%s-%d", text, i)) == 0 {
			e.t.Fatalf("server %d does not lead", leader.self)
		}
	}
	waitFor(e.t, "the leader has applied "+text, func() bool {
		return strings.Contains(leader.contents(), fmt.Sprintf("=%s-%d\n", text, n-1))
	})
	e.equal()
}

// writeAcrossElections is write for a syncLimit so short that a pause of the machine can end a term. It
// returns the leader that has committed the transactions.
func (e *ensemble) writeAcrossElections(n int, text string) *server {
	e.t.Helper()
	var leader *server
	var term int
	terms := func() int { return view(leader.memory, func() int { return leader.terms }) }
	waitFor(e.t, "a leader has applied "+text, func() bool {
		if leader == nil || terms() != term {
			leader = e.leader()
			term = terms()
			for i := range n {
				if leader.propose(fmt.Appendf(nil, "%s-%d", text, i)) == 0 {
					leader = nil
					return false
				}
			}
		}
		return strings.Contains(leader.contents(), fmt.Sprintf("=%s-%d\n", text, n-1))
	})
	e.equal()
	return leader
}

// equal waits until all running servers have the same contents.
func (e *ensemble) equal() {
	e.t.Helper()
	waitFor(e.t, "all running servers are equal", func() bool {
		var first *server
		for _, s := range e.servers {
			if !s.running {
				continue
			}
			if first == nil {
				first = s
			}
			if s.contents() != first.contents() {
				return false
			}
		}
		return true
	})
}

func (e *ensemble) followers(leader *server) []*server {
	var fs []*server
	for _, sid := range e.all() {
		if s := e.servers[sid]; s != leader && s.running {
			fs = append(fs, s)
		}
	}
	return fs
}
