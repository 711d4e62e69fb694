package server

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/periodic"
	"github.com/zkctl/zkctl/pkg/server/pipeline"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

const (
	// recordOverhead is what a transaction takes in the log beside its data.
	recordOverhead = 13
	// keeperRetry is the longest time between two measurements. Files become old enough for a purge, or are closed.
	keeperRetry = 10 * time.Minute
	// commitPatience is how long a write waits for earlier ones to be committed, so that a snapshot can replace their log.
	commitPatience = time.Second
	keeperPoll     = 2 * time.Millisecond
)

// A diskKeeper keeps the server's files within the [budget], if a purge is enabled. It gives the log a credit of bytes. When
// half of that is used, its goroutine measures again, starts a snapshot or removes files. A write that finds no credit
// does the same itself, and waits for the result.
type diskKeeper struct {
	s        *Server
	cfg      *config.Config
	ctx      context.Context
	store    *storage.Store
	pipeline *pipeline.Pipeline
	diskLog  *diskLog
	percent  int64 // of the interval between snapshots; it differs between the servers, so that they take turns
	wake     chan struct{}

	// These count the bytes of the log since the start.
	taken, written atomic.Int64 // admitted, and passed to the file system
	limit, wakeAt  atomic.Int64 // for taken

	fileSize atomic.Int64 // from which the log continues in a new file
	batch    atomic.Int64 // see diskLog.Batch
	reserved atomic.Int64 // for snapshots that are being written
	waiting  atomic.Bool  // the disk's goroutine waits for a snapshot
	reported int64        // the last zxid that the consensus knows to be durable; only for the disk's goroutine

	mu         sync.Mutex // held while measuring and removing, and while the history is replaced
	measured   time.Time
	capacity   int64    // the highest volume.capacity so far, for the snapshots
	treeLimit  int64    // the last one that the pipeline got
	volumes    []volume // of that measurement
	snapshotAt [2]int64 // the zxid of the last snapshot that the keeper started, and see Pipeline.Applied
	shedding
}

func (s *Server) newDiskKeeper(ctx context.Context) *diskKeeper {
	k := &diskKeeper{s: s, cfg: s.cfg, ctx: ctx, store: s.store, pipeline: s.pipeline, diskLog: s.diskLog, percent: 75 + rand.Int64N(26), wake: make(chan struct{}, 1)}
	k.broken, k.ownAtEase = map[string]bool{}, map[uint64]int64{}
	k.settle(demand{waits: true})
	return k
}

// A demand is the reason for a measurement.
type demand struct {
	wrote    bool  // the server has written something. What others write costs no history.
	waits    bool  // the disk's goroutine waits, so no truncation is under way
	log      int64 // bytes that the log needs now
	snapshot int64 // size of a tree that is written next, without compression
}

// run measures whenever the credit or the free space asks for it, until the context ends.
func (k *diskKeeper) run() {
	defer k.report(true)
	changed := make(chan struct{})
	go k.watch(changed) // not waited for, because the disk may hang
	for {
		select {
		case <-k.ctx.Done():
			return
		case <-k.wake:
			k.settle(demand{wrote: true})
		case <-changed:
			k.settle(demand{})
		}
	}
}

// watch tells when the free space has changed much since the last measurement.
func (k *diskKeeper) watch(changed chan<- struct{}) {
	for {
		select {
		case <-k.ctx.Done():
			return
		case <-periodic.After(min(max(k.cfg.TickTime/2, 10*time.Millisecond), time.Second)): // together with watchFiles
		}
		k.report(false)
		if k.outdated() {
			select {
			case changed <- struct{}{}:
			case <-k.ctx.Done():
			}
		}
	}
}

func (k *diskKeeper) outdated() bool {
	now := readVolumes(k.cfg.DataDir, k.cfg.DataLogDir)
	k.mu.Lock()
	defer k.mu.Unlock()
	for i, was := range k.volumes {
		if i < len(now) && max(now[i].free-was.free, was.free-now[i].free) > was.free/16+leastStep {
			return true
		}
	}
	return k.locked || k.refuses || time.Since(k.measured) > keeperRetry
}

func (k *diskKeeper) nudge() {
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

func sizeInLog(records []storage.Record) (n int64) {
	for i := range records {
		n += int64(len(records[i].Data)) + recordOverhead
	}
	return n
}

// take takes the credit for records, if there is enough.
func (k *diskKeeper) take(records []storage.Record) bool {
	taken := k.taken.Load() + sizeInLog(records)
	if taken > k.limit.Load() {
		return false
	}
	k.taken.Store(taken)
	if taken > k.wakeAt.Load() {
		k.wakeAt.Store(math.MaxInt64)
		k.nudge()
	}
	return true
}

// flushed notes that the file system has all that was taken.
func (k *diskKeeper) flushed() { k.written.Store(k.taken.Load()) }

// await takes the credit for one record, after it has made room. If nothing helps, the record may try what is left.
func (k *diskKeeper) await(record []storage.Record) error {
	n, rolled := sizeInLog(record), false
	for began := time.Now(); !k.take(record); {
		if err := k.store.Sync(); err != nil {
			return err
		}
		k.flushed()
		k.diskLog.size.Store(k.store.LogSize())
		b, locked := k.settle(demand{wrote: true, waits: true, log: n})
		applied, _ := k.pipeline.Applied()
		switch fits := b != nil && b.data().fits(); {
		case b == nil || b.credit() >= n:
		case fits && !rolled: // this also returns the preallocated space
			rolled = true
			if err := k.store.RollTo(record[0].Zxid); err != nil {
				return err
			}
		case fits && !locked && (k.awaitSnapshot() || b.data().inFlux):
		case locked || fits && applied < k.reported && time.Since(began) < commitPatience:
			if !k.pause(10 * keeperPoll) {
				return fmt.Errorf("the server stops while it waits for room in %s: %w", b.log().dir, context.Cause(k.ctx))
			}
		default:
			k.taken.Add(n)
			return nil
		}
	}
	return nil
}

// pause waits, and returns false if the server stops.
func (k *diskKeeper) pause(d time.Duration) bool {
	select {
	case <-k.ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// awaitSnapshot waits for the snapshot that is being written, or for a new one. It returns false if the tree has not
// changed since the last one.
func (k *diskKeeper) awaitSnapshot() bool {
	k.waiting.Store(true)
	defer k.waiting.Store(false)
	k.mu.Lock()
	started := k.startSnapshot()
	k.mu.Unlock()
	for k.pipeline.WritesSnapshot() || k.reserved.Load() > 0 {
		started = true
		if !k.pause(keeperPoll) {
			k.store.StopSnapshots()
			time.Sleep(keeperPoll)
		}
	}
	return started
}

// startSnapshot starts a snapshot, unless one has this tree or has failed with it. k.mu is locked.
func (k *diskKeeper) startSnapshot() bool {
	_, replaced := k.pipeline.Applied()
	at := [2]int64{k.treeZxid(), replaced}
	if at == k.snapshotAt || at[0] <= k.store.Stats().LastSnapshot.Zxid || k.pipeline.WritesSnapshot() {
		return false
	}
	k.snapshotAt = at
	k.pipeline.StartSnapshot()
	return true
}

// reserveSnapshot implements storage.Options.Reserve; k may be nil. It waits for a purge or a backup that has the lock. It
// refuses a snapshot that would fill the disk, which would stop the log too.
func (k *diskKeeper) reserveSnapshot(size int64) (done func(), err error) {
	if k == nil {
		return func() {}, nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	b := k.settleLocked(demand{wrote: true, snapshot: size})
	for b != nil && k.locked && !b.takesSnapshot() && k.ctx.Err() == nil {
		k.mu.Unlock()
		k.pause(10 * keeperPoll)
		k.mu.Lock()
		b = k.settleLocked(demand{wrote: true, snapshot: size})
	}
	if b == nil {
		return k.nudge, nil
	}
	if v := b.data(); !b.takesSnapshot() {
		return nil, fmt.Errorf("a snapshot needs about %s, and %s has %s free: %w", humanize.Size(v.next), v.dir, humanize.Size(max(v.free, 0)), syscall.ENOSPC)
	}
	reserved := b.data().next
	k.reserved.Add(reserved)
	return func() {
		k.reserved.Add(-reserved)
		k.nudge()
	}, nil
}

// rebase makes room for a tree of that size, and calls change, which installs it or truncates the log.
func (k *diskKeeper) rebase(size int64, change func() error) error {
	for {
		b, locked := k.settle(demand{wrote: true, waits: true, snapshot: size})
		if size == 0 || b == nil || b.takesSnapshot() {
			break
		}
		if locked && k.pause(10*keeperPoll) {
			continue
		}
		if err := k.store.Roll(); err != nil { // this returns the preallocated space
			return err
		}
		if !k.awaitSnapshot() { // of the present tree, to replace the log
			k.settle(demand{wrote: true, waits: true, snapshot: size})
			break
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	err := change()
	k.diskLog.size.Store(0)
	k.limit.Store(0) // the next write measures
	return err
}

// roomForSmallFiles frees the floor, if another program has taken it.
func (k *diskKeeper) roomForSmallFiles() {
	if v := readVolumes(k.cfg.DataDir, k.cfg.DataLogDir); v != nil && v[0].free < diskFloor/4 {
		k.settle(demand{waits: true})
	}
}

// settle measures, gives up the files that the demand justifies, and sets the limits. The budget is nil if there is no need or
// no right to do anything. locked means that a purge or a backup has kept it from removing files.
func (k *diskKeeper) settle(d demand) (b *budget, locked bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	b = k.settleLocked(d)
	return b, k.locked
}

func (k *diskKeeper) settleLocked(d demand) *budget {
	k.locked = false
	b := k.measure(d)
	if b != nil && (!b.roomy(k.record()) || b.untilSnapshot(k.percent) <= 0 || b.credit() < d.log) && k.readSchedule() {
		b = k.measure(d)
	}
	if b == nil || !k.enabled() {
		k.lift(b)
		return nil
	}
	for k.grant(b); k.shed(b, d); k.grant(b) {
		if b = k.measure(d); b == nil {
			k.lift(b)
			return nil
		}
	}
	due := b.untilSnapshot(k.percent) <= 0 && b.data().fits() && !b.log().besieged()
	if due && d.snapshot == 0 && k.reserved.Load() == 0 && b.committed && !k.locked {
		k.startSnapshot()
	}
	return b
}

// record returns the length of the longest usual transaction.
func (k *diskKeeper) record() int64 { return int64(k.cfg.JuteMaxBuffer) }

// grant sets the limits that follow from a budget.
func (k *diskKeeper) grant(b *budget) {
	credit, log := b.credit(), b.log()
	k.limit.Store(b.taken + credit)
	k.wakeAt.Store(b.taken + min(credit/2, max(b.untilSnapshot(k.percent), log.interval()/8)))
	k.store.LimitPreAlloc(max(credit/2, 4<<10))
	if v := b.data(); !v.fitsWith(v.valuable) { // another program has filled the disk; no limit would bring a snapshot back
		k.liftForSnapshots()
		return
	}
	fileSize := max(log.interval()/4, leastStep) // a purge removes whole files
	if log.besieged() {
		fileSize = math.MaxInt64
	}
	k.fileSize.Store(fileSize)
	limits := pipeline.DiskLimits{Tree: b.treeLimit(k.record()), Window: max(log.head()/8, leastStep)}
	if k.cfg.Distributed() && b.data().capacity() < k.capacity/2 {
		// Another program has taken the room on this host. It is better that this server stops than that all refuse writes.
		limits.Tree = math.MaxInt64 / 2
	}
	if b.data().inFlux {
		limits.Tree = max(limits.Tree, k.treeLimit)
	}
	k.treeLimit = limits.Tree
	k.pipeline.LimitForDisk(&limits)
	k.batch.Store(limits.Window)
	k.noteRefusal(b, limits.Tree)
}

// lift removes the limits. The keeper looks again before the disk can be full, because a purge may be enabled by then.
func (k *diskKeeper) lift(b *budget) {
	k.limit.Store(math.MaxInt64)
	k.wakeAt.Store(k.taken.Load() + roomyCredit)
	if b != nil {
		k.wakeAt.Store(b.taken + max(min(b.credit()/2, b.log().interval()), leastStep))
	}
	k.store.LimitPreAlloc(0)
	k.liftForSnapshots()
}

// liftForSnapshots removes the limits that let a snapshot replace the log.
func (k *diskKeeper) liftForSnapshots() {
	k.fileSize.Store(math.MaxInt64)
	k.pipeline.LimitForDisk(nil)
	k.batch.Store(0)
	k.noteRefusal(nil, 0)
}
