package simulation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/pipeline"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk/faultdisk"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// server is one server of the ensemble: the parts that package quorum drives,
// and what the simulation itself records about it.
type server struct {
	rank    int
	witness *witness // nil unless the run has a recovery
	*world
	sid   zab.Sid
	host  zab.Sid    // its machine in routes and links: sid, unless it is a twin
	rnd   *rand.Rand // for this server only
	fd    *faultdisk.Disk
	files *compactingDisk // fd, as the store uses it
	store *storage.Store
	pipe  *pipeline.Pipeline
	peer  *zab.Peer // nil if the server is down
	why   string    // corruption that keeps it from starting, or ""

	jobs     []job
	place    zab.RoleChange
	rebasing uint64
	held     []func()
	received *received
	syncs    []pendingSync
	applied  zab.Zxid
	contact  contact
	unread   atomic.Int64 // bytes for all clients

	mu    sync.Mutex
	inbox []func() // events from the pipeline
	term  moment   // as the pipeline knows it

	log      []zab.Proposal   // as seen by the peer
	written  []zab.Proposal   // passed to the disk
	synced   []zab.Proposal   // confirmed by the disk
	before   zab.Zxid         // last zxid of synced before the newest batch
	instead  [][]zab.Proposal // histories that an interrupted truncation or install may have left
	epochs   zab.Epochs       // confirmed by the disk
	damage   damage           // to its files while it was down
	mute     bool             // it has no vote, as its history was set aside or never existed
	empty    bool             // it never had a history
	forgot   bool             // its file of incarnations was damaged
	slowness slowness
	blocked  bool           // its loop gets no ticks
	busy     bool           // it applies nothing while it serves
	delayed  []zab.Proposal // by that

	looked            []time.Time // when it began elections, see tryPorts
	doubted           []zab.Sid   // whose quorum ports it has found closed
	withoutHeartbeats bool        // like a server of Apache ZooKeeper

	committedLog []zab.Proposal // what was applied when the server ended

	reconfig *quorum.Reconfig // nil if members cannot change
	version  zab.Zxid         // of the membership that this server uses
	onFile   storage.Members  // contents of its list file
	down     chan struct{}    // closed when the server ends
	absent   bool             // it ran while it was not a member
	again    bool             // it was reinstalled
	sent     zab.Packet       // last packet that was sent
}

// job is the work for the disk from one Ready.
type job struct {
	zab.Ready
	received *received
}

// received is a snapshot from the leader.
type received struct {
	staged  quorum.Staged
	history []zab.Proposal
}

type pendingSync struct {
	after zab.Zxid
	from  zab.Sid
	done  func()
}

const dataDir = "/data"

// start boots the server from its disk.
func (s *server) start() {
	if s.witness != nil && s.witness.off {
		return
	}
	if s.peer != nil || s.why != "" {
		s.rejoin()
		return
	}
	r, err := s.recover()
	if err != nil {
		s.refused(err)
		return
	}
	c := s.config
	c.Self, c.LastZxid, c.Jitter = s.sid, zab.Zxid(r.LastZxid), s.rnd.Intn
	if s.withoutHeartbeats {
		c.Heartbeat = 0
	}
	c.Epochs = zab.Epochs(r.Epochs)
	if !r.HasEpochs {
		c.Epochs = zab.Epochs{Accepted: c.LastZxid.Epoch(), Current: c.LastZxid.Epoch()}
	}
	s.mute, c.Rejoin, c.Empty, c.MayFound = r.Rejoin, r.Rejoin, r.Empty, true
	s.empty = r.Empty
	c.Origin, c.NewDatabase = zab.Origin(r.Origin), r.Tree.HistoryID()
	if r.LastZxid == 0 {
		c.NewDatabase = s.rnd.Uint64()
	}
	s.remember(c.LastZxid, c.Epochs)
	list, err := s.adoptList(&c, r)
	if err != nil {
		s.refused(err)
		return
	}
	s.sawStart(r.Fresh)
	s.identify(&c)
	c.Rank, c.Closed = s.rank, s.findsClosed
	for _, rec := range r.Window {
		c.Window = append(c.Window, zab.Proposal{Zxid: zab.Zxid(rec.Zxid), Data: rec.Data})
	}
	peer, err := zab.New(c)
	if err != nil {
		s.refused(err)
		return
	}
	var memory int64
	if s.narrow {
		memory = 2
	}
	s.pipe = pipeline.New(pipeline.Config{
		Self: s.sid, TickTime: time.Duration(s.config.TickTime) * tick, MinSessionTimeout: 20 * tick, MaxSessionTimeout: shortSession,
		SnapCount: 16, Jitter: s.rnd.Int63n, Digests: true, Logger: slog.New(slog.DiscardHandler),
		Reconfigure: s.reconfigure(), Auth: s.auth, RequestMemory: memory, HoldTime: s.hold,
		Tuning: s.limits, RequestThrottle: config.RequestThrottle{StallTime: time.Second},
	}, s.store, r)
	s.peer, s.place, s.contact, s.down = peer, zab.RoleChange{}, contact{}, make(chan struct{})
	s.witnessStarts(r.Epochs.Current)
	s.pipe.SetMembership(list.Text(), list.Version)
	s.pipe.Start(s)
	s.files.pipe.Store(s.pipe)
	s.trace("%d starts at %s, epochs %v", s.host, c.LastZxid, c.Epochs)
	s.collect()
}

func (s *server) recover() (*storage.Recovered, error) {
	var err error
	s.files = &compactingDisk{FS: s.fd}
	s.store, err = storage.Open(storage.Options{
		DataDir: dataDir, PreAllocKB: 4, ForceSync: true, WindowCount: s.config.WindowCount, FS: s.files, Member: true,
	})
	if err != nil {
		return nil, err
	}
	r, err := s.store.Recover(context.Background())
	if err == nil {
		err = r.EpochsErr
	}
	return r, err
}

// refused checks why a server does not start.
func (s *server) refused(err error) {
	s.trace("%d does not start: %v", s.sid, err)
	s.sawDisk(err)
	if isDiskFault(err) {
		s.crash(s.keep())
		return
	}
	s.why = err.Error()
	s.demand(s.checkStartError(err))
}

// remember finds out which of the histories that the disk may hold was
// recovered.
func (s *server) remember(last zab.Zxid, epochs zab.Epochs) {
	found := s.instead
	for _, h := range append(found, s.written, s.committedLog) { // a snapshot may be ahead of the log, but has only committed transactions
		if h = upTo(h, last); lastOf(h) == last {
			s.log = h
			break
		}
	}
	r := recovery{last: last, synced: lastOf(s.synced), epochs: epochs, kept: s.epochs, known: lastOf(s.log) == last, changing: len(s.instead) > 0}
	if s.mute { // it has no vote, so any transaction may be missing
		r.changing, r.kept.Current = true, 0
		if s.damaged("acceptedEpoch") {
			r.kept.Accepted = 0
		}
	}
	if s.damaged(storage.ReachedName) && len(s.damage.done) > 1 {
		s.trace("%d starts; what could tell of missing files was damaged, too", s.sid)
		s.undecided = true
	} else if err := r.check(s.sid); err != nil && s.isUndetectable(r) {
		s.trace("%v; nothing told of it", err)
		s.undecided = true
	} else if err != nil && s.tampered() {
		s.fault("%v (%s)", err, strings.Join(s.damage.done, ", "))
	} else {
		s.demand(err)
	}
	s.epochs = epochs
	s.log = slices.Clone(s.log)
	s.written, s.synced, s.before, s.instead = s.log, s.log, min(s.before, last), nil
	s.applied = 0
}

// crash ends the server immediately. keep decides which of the data that is not
// durable survives.
func (s *server) crash(keep faultdisk.Keep) {
	if s.pipe != nil {
		s.fd.StopAfter(0)
		s.sawCrash()
		s.stopPipe()
	}
	s.fd = s.fd.Crash(keep)
	s.ended()
}

// exit ends the process, but not the machine.
func (s *server) exit(err error) {
	s.trace("%d stops: %v", s.sid, err)
	s.sawDisk(err)
	if errors.Is(err, faultdisk.ErrStopped) {
		s.crash(s.keep())
		return
	}
	s.sawCrash()
	s.stopPipe()
	s.fd.Restart()
	s.fd.Fail("", "", nil)
	s.fd.Limit(0)
	s.fd.Short(0, nil)
	if s.world.rnd.Intn(2) == 0 {
		s.fd.Evict(s.keep())
	}
	s.ended()
	if !isDiskFault(err) {
		s.why = err.Error()
		s.demand(s.checkStartError(err))
	}
}

// keep chooses at random how a crash treats data that was not synced.
func (s *server) keep() faultdisk.Keep {
	switch s.world.rnd.Intn(3) {
	case 0:
		return faultdisk.Nothing
	case 1:
		return faultdisk.All
	}
	return func() bool { return s.world.rnd.Intn(2) == 0 }
}

func (s *server) ended() {
	s.witnessEnds()
	s.committedLog = upTo(s.log, s.applied)
	s.pipe, s.store, s.peer, s.jobs, s.held, s.rebasing, s.received, s.syncs = nil, nil, nil, nil, nil, 0, nil, nil
	s.inbox, s.place, s.slowness.writing = nil, zab.RoleChange{}, nil
	for _, l := range slices.Clone(s.links) {
		if l.learner == s.host || l.leader == s.host {
			s.breakLink(l)
		}
	}
	for r := range s.mail {
		if r.to == s.host {
			delete(s.mail, r)
		}
	}
}

// collect handles all requests of the peer and the pipeline until there are
// none left.
func (s *server) collect() {
	for s.peer != nil {
		if s.peer.HasReady() {
			s.execute(s.peer.Ready())
			continue
		}
		s.answerCommitted()
		synctest.Wait()
		events := s.take()
		if len(events) == 0 && !s.peer.HasReady() {
			break
		}
		for _, event := range events {
			event()
		}
	}
	s.judge()
}

func (s *server) take() []func() {
	s.mu.Lock()
	defer s.mu.Unlock()
	events := s.inbox
	s.inbox = nil
	return events
}

func (s *server) put(event func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inbox = append(s.inbox, event)
}

// execute handles a Ready in the same order as package quorum.
func (s *server) execute(r zab.Ready) {
	if r.Role != nil && !r.Role.Serving {
		s.enter(*r.Role)
	}
	s.takeMembers(r)
	s.toDisk(r)
	s.commit(r.Commit)
	for _, out := range r.Send {
		switch out.Kind {
		case zab.Commit, zab.Inform, zab.CommitAndActivate, zab.InformAndActivate:
			s.answerSyncs(out.To, out.Zxid)
		}
		s.dispatch(out)
	}
	s.peer.Sent(r.Send)
	for _, sid := range r.Hangup {
		if l := s.linkWith(sid); l != nil {
			s.hangUp(l, s.host)
		}
	}
	if r.Dial != nil {
		s.links = append(s.links, &link{learner: s.host, leader: s.resolve(*r.Dial)})
	}
	if r.Role != nil && r.Role.Serving {
		s.enter(*r.Role)
		s.serve()
	}
}

func (s *server) enter(place zab.RoleChange) {
	if s.place = place; place.Role == zab.Looking {
		s.syncs, s.contact = nil, contact{}
		if n := len(s.looked); n == 0 || time.Since(s.looked[n-1]) >= time.Second/2 {
			s.looked = append(s.looked, time.Now())
		}
	}
	live := s.peer.Liveness()
	term := quorum.Term{RoleChange: place, Stalled: live.Stalled}
	if live.Fast {
		term.Heartbeat = time.Duration(s.config.Heartbeat) * tick
	}
	s.sawIf(live.Stalled, "liveness: disk stalled")
	s.sawIf(strings.HasPrefix(s.peer.Left(), "a quorum lost"), "liveness: left together")
	if place.Role == zab.Leading && place.Serving {
		term.Next = s.peer.NextZxid()
	}
	s.trace("%d: %s %s, leader %d, epoch %d, serving %t", s.host, place.Role, place.Phase, place.Leader, place.Epoch, place.Serving)
	s.whenBased(func() { s.tell(term) })
}

func (s *server) whenBased(do func()) {
	if s.applyDelayed(); s.rebasing == 0 {
		do()
		return
	}
	s.held = append(s.held, do)
}

// toDisk queues the disk work of a Ready, and applies its changes to s.log.
func (s *server) toDisk(r zab.Ready) {
	if !r.NeedsDisk() {
		return
	}
	j := job{Ready: r}
	if r.Truncate != nil {
		s.log = upTo(s.log, *r.Truncate)
		s.applied = *r.Truncate
	}
	if r.Install != nil {
		if j.received, s.received = s.received, nil; j.received == nil {
			s.fault("%d is to install a snapshot that did not come", s.sid)
			return
		}
		s.log = slices.Clone(j.received.history)
		s.applied = *r.Install
	}
	if r.Truncate != nil || r.Install != nil {
		s.rebasing = r.Mark
	}
	s.log = append(slices.Clip(s.log), r.Append...)
	s.jobs = append(s.jobs, j)
}

// work executes the first count jobs with one sync, like the disk goroutine of
// package quorum.
func (s *server) work(count int) {
	done := s.slowness.writing
	if count = min(count, len(s.jobs)); s.peer == nil || count == 0 && done == nil || s.waits() {
		return
	}
	if done == nil {
		done = s.jobs[:count]
		s.jobs = s.jobs[count:]
		for _, j := range done {
			if err := s.one(j); err != nil {
				s.exit(err)
				return
			}
		}
		if s.slowness.writing = done; s.waits() {
			return
		}
	}
	s.slowness.writing = nil
	if err := s.sync(); err != nil {
		s.exit(err)
		return
	}
	mark := done[len(done)-1].Mark
	s.trace("%d durable up to %s", s.sid, lastOf(s.synced))
	if s.rebasing <= mark {
		s.rebasing = 0
		held := s.held
		s.held = nil
		for _, do := range held {
			do()
		}
	}
	s.peer.Durable(mark)
	s.collect()
}

func (s *server) one(j job) error {
	s.sawIf(j.Truncate != nil, "disk: log truncated")
	s.sawIf(j.Install != nil, "disk: snapshot installed")
	if j.Roster != nil {
		if err := s.store.KeepIncarnations(j.Roster.String()); err != nil {
			return err
		}
	}
	if j.Truncate != nil {
		if err := s.rebase(upTo(s.written, *j.Truncate), func() error { return s.pipe.Truncate(*j.Truncate) }); err != nil {
			return err
		}
	}
	if j.Install != nil {
		if err := s.rebase(j.received.history, func() error { return s.pipe.Install(j.received.staged, *j.Install) }); err != nil {
			return err
		}
	}
	if len(j.Append) > 0 {
		if err := s.append(j.Append); err != nil {
			return err
		}
	}
	if err := s.keepMembers(j.Ready); err != nil {
		return err
	}
	if j.Origin != nil {
		if err := s.sync(); err != nil {
			return err
		}
		if err := s.store.KeepOrigin(storage.Origin(*j.Origin)); err != nil {
			return err
		}
	}
	if j.Epochs == nil {
		return nil
	}
	if err := s.sync(); err != nil {
		return err
	}
	s.witnessJoins(j.Epochs.Accepted)
	if err := s.store.WriteEpochs(storage.Epochs(*j.Epochs)); err != nil {
		return err
	}
	if s.epochs = *j.Epochs; s.epochs.Current > 0 {
		s.copied()
	}
	return nil
}

func (s *server) rebase(after []zab.Proposal, do func() error) error {
	if err := s.sync(); err != nil {
		return err
	}
	s.instead = append(s.instead, after)
	if err := do(); err != nil {
		return err
	}
	s.written, s.synced, s.instead = after, after, nil
	return nil
}

func (s *server) append(ps []zab.Proposal) error {
	if s.pipe.RollWanted() {
		if err := s.store.Roll(); err != nil {
			return err
		}
	}
	var records []storage.Record
	for _, p := range ps {
		records = append(records, storage.Record{Zxid: int64(p.Zxid), Data: p.Data})
	}
	s.written = append(slices.Clip(s.written), ps...)
	return s.store.Append(records)
}

func (s *server) sync() error {
	if err := s.store.Sync(); err != nil {
		return err
	}
	if lastOf(s.synced) != lastOf(s.written) {
		s.before = lastOf(s.synced)
	}
	s.synced = s.written
	return nil
}

// commit passes committed transactions to the pipeline, and answers the
// clients' syncs between them.
func (s *server) commit(ps []zab.Proposal) {
	for _, p := range ps {
		s.answerSyncs(s.sid, p.Zxid)
		s.apply(p)
		s.applied = p.Zxid
		if s.compacts {
			synctest.Wait() // otherwise it would race with the apply goroutine, and a seed could not be repeated
			s.sawIf(compact(s.pipe), "compaction: between transactions")
		}
		s.demand(s.mayCommit(p))
		s.demand(s.history.commit(s.sid, p, s.log, s.place))
	}
}

// dispatch sends a packet from zab.
func (s *server) dispatch(out zab.Packet) {
	if out.Kind == zab.Notification {
		s.send(out)
		return
	}
	s.sawSend(out)
	it := item{packet: &out}
	if s.stamp(&it); out.Kind == zab.Ping && s.place.Role != zab.Leading {
		it = s.withTouches(it)
	}
	if out.Kind == zab.Snap {
		it.snapshot = &snapshot{history: upTo(s.log, out.Zxid)}
		s.whenBased(func() { s.fill(it.snapshot) })
	}
	s.queue(out.To, it)
}

func (s *server) fill(to *snapshot) {
	var b bytes.Buffer
	snap, err := s.pipe.Snapshot()
	if err == nil {
		s.sawIf(compact(s.pipe), "compaction: during a snapshot for a learner")
		_, err = snap.WriteTo(&b)
	}
	if err != nil || zab.Zxid(snap.Zxid()) != lastOf(to.history) {
		s.fault("%d makes a snapshot of %#x for %s: %v", s.sid, snap.Zxid(), lastOf(to.history), err)
	}
	to.bytes, to.ready = b.Bytes(), true
}

// receive reads a snapshot from the leader.
func (s *server) receive(from *snapshot) bool {
	staged, err := s.pipe.Receive(bytes.NewReader(from.bytes))
	if err != nil {
		s.fault("%d cannot read the leader's snapshot: %v", s.sid, err)
		return false
	}
	if takes, ok := staged.(interface{ TakeEpochEnds([]int64) }); ok && len(from.bytes)%3 > 0 { // not every leader tells them
		ends := []int64{}
		for i := 1; i < len(from.history); i++ {
			if end := from.history[i-1].Zxid; end.Epoch() != from.history[i].Zxid.Epoch() {
				ends = append(ends, int64(end))
			}
		}
		takes.TakeEpochEnds(ends)
	}
	s.received = &received{staged, from.history}
	return true
}

// judge checks the promises that must hold at any time.
func (s *server) judge() {
	if s.peer == nil {
		return
	}
	select {
	case err := <-s.pipe.Failed():
		s.fault("%d cannot go on: %v", s.sid, err)
	default:
	}
	s.sawIf(s.files.moved.Swap(false), "compaction: during a snapshot to the disk")
	s.judgeIdentity()
	if n := s.pipe.Metrics().DigestMismatches.Load(); n > 0 {
		s.fault("%d has %d digests that differ", s.sid, n)
	}
	s.pipe.View(func(t *tree.Tree) { s.demand(s.history.tree(s.sid, zab.Zxid(t.LastZxid()), t.Digest())) })
	s.demand(s.history.changed(s.holds))
	s.demand(s.history.durable(s.inForce().HasQuorum, s.holds))
}

// serve checks that the server may serve clients.
func (s *server) serve() {
	mine := upTo(s.log, max(s.peer.Status().LastCommitted, s.applied))
	if s.place.Role == zab.Leading {
		before := s.inForce()
		s.demand(s.history.lead(s.place.Epoch, s.sid, mine))
		s.sawLeader(before)
		s.demand(s.history.entitled(s.sid))
	} else {
		s.demand(s.history.follow(s.sid, mine))
	}
}

// demand records a broken promise as a fault.
func (w *world) demand(err error) {
	if err != nil {
		w.fault("%v", err)
	}
}

func (s *server) String() string {
	if s.peer == nil {
		return fmt.Sprintf("%d: down %s", s.host, s.why)
	}
	st := s.peer.Status()
	return fmt.Sprintf("%d: %s %s serving %t, leader %d, epochs %v, logged %s committed %s, disk %s, %d jobs; %s; vote %+v", s.host, st.Role, st.Phase, st.Serving,
		st.Leader, st.Epochs, st.LastLogged, st.LastCommitted, lastOf(s.synced), len(s.jobs), st.Members, st.Vote)
}

// timeout limits how long a client waits.
const timeout = 60 * time.Second
