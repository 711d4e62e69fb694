package quorum

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/internal/inplace"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/periodic"
	"github.com/zkctl/zkctl/pkg/server/workqueue"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// Peer is this server in an ensemble. Create it with [NewPeer] and run it once.
type Peer struct {
	cfg        Config
	log        *slog.Logger
	machine    Machine
	helpers    *workqueue.Helpers
	inbox      *inbox
	disk       *disk
	started    atomic.Bool
	status     atomic.Pointer[Status]
	version    atomic.Int64 // of the membership in force
	settled    atomic.Bool  // this server has a leader, or leads
	observing  atomic.Bool
	oldLearner atomic.Bool  // see HasOldLearner
	forwards   atomic.Int64 // requests on their way to the leader that the loop has not seen yet

	directory  *directory
	complaints complaints
	ports      *closedPorts
	locked     atomic.Bool // the last result of Config.Locked

	// Set by Run before any other goroutine starts.
	ctx      context.Context // ends with Run
	running  sync.WaitGroup  // all goroutines but those of election
	election *election

	// Used by the loop only.
	zab         *zab.Peer
	place       zab.RoleChange    // as last reported to the machine
	readOnly    bool              // the machine serves reads while there is no leader
	links       map[zab.Sid]*link // the registered ones
	dialling    *dialAttempt      // nil if there is none
	acceptor    *acceptor         // nil while the quorum port is closed
	meeting     meeting
	triedPorts  time.Time         // see tryForElection
	staged      Staged            // received with the SNAP packet that is being processed
	unsettled   int64             // bytes of the proposals that were received since the last Ready
	rebasing    uint64            // mark of the last job that changes the log's base; 0 if done
	afterRebase []func()          // calls of the machine that wait for that job
	ticked      time.Time         // up to when the ticks have been made
	ahead       int               // ticks until the loop wakes up
	members     config.Membership // in force
	next        config.Membership // proposed; the zero value if there is none
	applied     zab.Zxid          // last proposal given to Machine.Commit while leading
	syncs       []pendingSync     // leader: not answered yet, in order
	failedJoins int               // consecutive failed attempts to join a leader
	failure     error             // why the loop must end
	handingOver chan<- error      // answer to HandOver; nil if there is none to give
	backlog     backlog           // of a learner; the reader of its link uses it too
	history     History           // nil: learners before the window get snapshots
	counts      counters

	followed map[zab.Sid]time.Time // leader: when each learner is known to have followed it
}

// counters are the values that Status adds to zab's own state.
type counters struct {
	lookingSince  time.Time
	electionTime  time.Duration
	proposalSizes sizes
	measures
}

// NewPeer creates a peer. It returns all errors of an invalid configuration, and
// zab.ErrEpochs if the configuration contradicts the data on disk.
func NewPeer(cfg Config, log Log, machine Machine) (*Peer, error) {
	cfg, err := cfg.withDefaults().withoutDeprecated()
	if err = errors.Join(err, cfg.validate()); err != nil {
		return nil, fmt.Errorf("quorum: server %d: %w", cfg.Self, err)
	}
	zc, ports := cfg.zab(), &closedPorts{}
	cfg.run = zc.Run
	var p *Peer
	zc.Closed = func(sid zab.Sid) bool { return ports.has(sid) || p.election.lost(sid) }
	z, err := zab.New(zc)
	if err != nil {
		return nil, fmt.Errorf("quorum: %w", err)
	}
	cfg.Window = nil // zab has these proposals, and drops them in time
	p = &Peer{ports: ports,
		cfg: cfg, log: cfg.Logger.With("sid", cfg.Self), machine: machine,
		zab: z, links: map[zab.Sid]*link{}, members: cfg.membership(), history: cfg.History,
		followed: map[zab.Sid]time.Time{},
	}
	p.backlog.machine, _ = machine.(applier)
	p.backlog.limit = int64(cfg.QueueBytes)
	p.helpers = helpersOf(machine)
	p.inbox = newInbox(p.helpers, p.process)
	p.version.Store(int64(p.members.Version))
	if cfg.Reconfig != nil && cfg.Reconfig.Next != nil {
		p.next = *cfg.Reconfig.Next
	}
	p.directory = cfg.directory()
	p.disk = newDisk(log, machine, cfg.Metrics, p.helpers, p.onDurable, p.onDiskFailure)
	p.helpers.Add(p.inbox, p.disk)
	p.disk.acks = func() bool { return !p.observing.Load() }
	p.disk.leave = p.inbox.leave // a disk that is not served counts as stalled
	p.publish()
	return p, nil
}

// Run takes part in the ensemble until ctx ends or an error makes that impossible: the
// election port cannot be opened, or the disk fails. Before Run returns it reports the end
// of the term to the machine and closes all sockets. It may be called once.
func (p *Peer) Run(ctx context.Context) error {
	if p.started.Swap(true) {
		return errors.New("quorum: Run was called before")
	}
	var stop context.CancelFunc
	p.ctx, stop = context.WithCancel(ctx)
	defer stop()
	var err error
	p.election, err = openElection(p.ctx, p.cfg, p.directory, p.inForce, &p.settled, p.screen, p.onNotification)
	if err != nil {
		p.inbox.close()
		if ctx.Err() != nil {
			return nil
		}
		return fmt.Errorf("quorum: server %d: %w", p.cfg.Self, err)
	}
	p.keepAcceptor(zab.Looking)
	p.running.Go(p.keepTrying)
	go p.keepPreferring()
	p.running.Go(p.disk.run)
	if p.cfg.SASL.logsInWithKerberos() {
		p.running.Go(p.keepTickets)
	}
	p.counts.lookingSince = time.Now()
	p.counts.idleSince = p.counts.lookingSince
	p.loop()
	p.end(stop)
	if p.failure != nil {
		return fmt.Errorf("quorum: server %d stopped: %w", p.cfg.Self, p.failure)
	}
	return nil
}

// loop owns all state until Run's context ends or a failure is recorded. It shares it with
// helpers while it waits, and keeps p.inbox.turn in the end.
func (p *Peer) loop() {
	alarm := time.NewTimer(p.cfg.Tick)
	defer alarm.Stop()
	wait := func() {
		select {
		case <-p.ctx.Done():
		case <-alarm.C:
		case <-p.inbox.wake:
		}
	}
	p.inbox.turn.Lock()
	p.ticked = time.Now()
	p.settle()
	for p.failure == nil && p.ctx.Err() == nil {
		p.ahead = p.untilTick()
		pause := time.Until(p.ticked.Add(time.Duration(p.ahead) * p.cfg.Tick))
		if p.ahead > 1 {
			pause = min(pause, periodic.Until(p.cfg.TickTime/2))
		}
		alarm.Reset(pause)
		p.inbox.pause(wait)
		p.advance(time.Now())
		p.inbox.work()
	}
}

// untilTick returns after how many ticks the state machine may have something to do. The
// ticks before that are made up for later: an idle server seldom wakes up.
func (p *Peer) untilTick() int {
	return min(p.zab.Idle(), int(p.cfg.TickTime/p.cfg.Tick)) + 1
}

// advance makes the ticks that are due. If the process did not run for a while, only those
// count that the loop has waited for, since packets of the others may be waiting, too.
func (p *Peer) advance(now time.Time) {
	p.counts.now = now
	due := int(now.Sub(p.ticked) / p.cfg.Tick)
	if due <= 0 {
		return
	}
	if due <= p.ahead {
		p.ticked = p.ticked.Add(time.Duration(due) * p.cfg.Tick)
	} else {
		due, p.ticked = p.ahead, now
	}
	p.ahead = max(p.ahead-due, 1)
	p.noteArrivals()
	p.noteUnread(now)
	p.noteLoss(now)
	for ; due > 0 && p.failure == nil; due-- {
		p.zab.Tick()
		p.settle()
	}
	if p.place.Role == zab.Leading { // it may be a quorum by itself
		p.reportQuorum()
	}
	p.offerReads(now)
	p.reportSearch(now)
	p.publish()
	p.reportConditions(now)
	p.settle()
}

// process processes events from the inbox.
func (p *Peer) process(events []func()) {
	p.advance(time.Now())
	for _, event := range events {
		event()
	}
	p.settle()
	if p.failure != nil || p.untilTick() < p.ahead {
		p.inbox.signal() // the loop must end, or its next tick is earlier than it thinks
	}
}

// settle processes Readys until zab has no more.
func (p *Peer) settle() {
	p.unsettled = 0
	for p.failure == nil && p.zab.HasReady() {
		p.execute(p.zab.Ready())
	}
	p.answerCommitted()
	p.answerHandOver()
}

// end closes everything and waits for the goroutines.
func (p *Peer) end(stop context.CancelFunc) {
	stop()
	if inplace.Asked(p.ctx) {
		p.disk.finish()
	}
	p.disk.close()
	p.closeLinks()
	p.inbox.close() // a connection in an event that came too late is closed by its context
	p.election.close()
	p.running.Wait()
	over := zab.RoleChange{Role: zab.Looking, Phase: zab.Election, Leader: zab.None}
	p.machine.Term(Term{RoleChange: over})
	last := Status{Status: zab.Status{RoleChange: over}, Self: p.cfg.Self, QuorumSize: p.Status().QuorumSize}
	p.status.Store(&last)
}

// fail records why the loop must end; the first error counts.
func (p *Peer) fail(err error) {
	if p.failure == nil {
		p.failure = err
	}
}

// onNotification passes a notification to the loop. The readers of the election port call
// it.
func (p *Peer) onNotification(n zab.Packet) bool {
	defer p.inbox.signal() // the helpers may be busy for long
	return p.inbox.putWhenRoom(1, func() {
		if err := p.zab.Step(n); err != nil {
			p.log.Debug("notification refused", "err", err)
		}
	})
}

// onDurable handles the disk's report that everything up to mark is durable.
func (p *Peer) onDurable(mark uint64) {
	p.inbox.putSoon(func() {
		if p.rebasing <= mark {
			p.rebasing = 0
			p.release()
		}
		p.zab.Durable(mark)
	})
}

func (p *Peer) onDiskFailure(err error) {
	p.inbox.put(func() { p.fail(err) })
}

// whenRebased calls do after the disk has finished to truncate the log or install a
// snapshot. Usually that is at once.
func (p *Peer) whenRebased(do func()) {
	if p.rebasing == 0 {
		do()
		return
	}
	p.afterRebase = append(p.afterRebase, do)
}

func (p *Peer) release() {
	waiting := p.afterRebase
	p.afterRebase = nil
	for _, do := range waiting {
		do()
	}
}
