package quorum

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/pkg/server/metrics"
	"github.com/zkctl/zkctl/pkg/server/workqueue"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// diskJob is the disk work of one Ready, in the order of the fields.
type diskJob struct {
	mark      uint64
	roster    func() error // stores the incarnations; nil if they have not changed
	truncate  *zab.Zxid
	install   *zab.Zxid
	staged    Staged // for install
	proposals []zab.Proposal
	members   func() error // stores memberships; nil if there are none
	epochs    *zab.Epochs
	since     time.Time // when it was queued
}

// disk processes its queue in order, on its own goroutine or on a patient helper. Everything
// that was queued while it was busy shares one sync.
type disk struct {
	helpers *workqueue.Helpers
	log     Log
	base    base
	m       *metrics.Metrics
	durable func(mark uint64) // everything up to mark is on disk
	failed  func(error)       // called once; no work is done after it
	acks    func() bool       // this server acknowledges proposals now; nil for never
	leave   func()            // ends the help of its goroutine after a sync

	// Used by whoever has set busy.
	dirty bool // something is appended and not synced
	batch int  // number of these transactions

	filled atomic.Bool // queue is not empty; written with mu locked

	mu        sync.Mutex
	work      *sync.Cond
	queue     []diskJob
	busy      bool
	finishing bool // finish waits
	closed    bool // also after an error
}

// A tightLog is a [Log] that looks after the space on its disk.
type tightLog interface {
	// Batch returns how many bytes should be appended at most before they are reported as durable; 0 means any number.
	// Append may wait for a snapshot to replace the log, and a snapshot has only committed transactions.
	Batch() int64
	// Rebase calls change, which truncates the log or installs staged, when there is room for that. staged may be nil.
	Rebase(staged Staged, change func() error) error
}

// base changes the snapshot or the end on which the log builds; a [Machine] implements it.
type base interface {
	Truncate(zab.Zxid) error
	Install(Staged, zab.Zxid) error
}

func newDisk(log Log, b base, m *metrics.Metrics, helpers *workqueue.Helpers, durable func(uint64), failed func(error)) *disk {
	d := &disk{helpers: helpers, log: log, base: b, m: m, durable: durable, failed: failed}
	d.leave = func() { helpers.Leave(false, d.waiting) }
	d.work = sync.NewCond(&d.mu)
	return d
}

// put queues a job; it does not wait.
func (d *disk) put(j diskJob) {
	d.mu.Lock()
	defer d.mu.Unlock()
	j.since = time.Now()
	d.queue = append(d.queue, j)
	d.filled.Store(true)
	if !d.busy && !d.helpers.Patient() {
		d.work.Signal()
	}
}

// close makes run return after the current work. Queued jobs are dropped: they were never
// reported as durable.
func (d *disk) close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
	d.work.Broadcast()
}

// finish returns when the queued jobs are done, or the disk has failed. The tree may have transactions that are not in the log
// before that.
func (d *disk) finish() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for d.busy {
		d.finishing = true
		d.work.Wait()
	}
	for !d.closed && len(d.queue) > 0 {
		d.next(false)
	}
}

// run works until close, or until the disk fails.
func (d *disk) run() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for {
		for d.busy || len(d.queue) == 0 && !d.closed {
			d.work.Wait()
		}
		if d.closed {
			return
		}
		mark, ok := d.next(false)
		if !ok {
			return
		}
		more := len(d.queue) > 0
		d.mu.Unlock()
		if more { // the next sync is more urgent than what follows from this one
			d.durable(mark)
		} else {
			d.helpers.Enter(false)
			d.durable(mark)
			d.leave()
		}
		d.mu.Lock()
	}
}

// waiting reports whether jobs are queued.
func (d *disk) waiting() bool { return d.filled.Load() }

// next performs the queued jobs, perhaps as a helper, and returns the mark of the last one;
// false if the disk has failed. d.mu is locked, but not meanwhile.
func (d *disk) next(helper bool) (mark uint64, ok bool) {
	n := d.together()
	jobs := d.queue[:n]
	d.queue, d.busy = append([]diskJob(nil), d.queue[n:]...), true
	d.filled.Store(len(d.queue) > 0)
	d.mu.Unlock()
	if helper {
		d.helpers.Pause()
	}
	err := d.do(jobs)
	if helper {
		d.helpers.Resume()
	}
	if err != nil {
		d.failed(err)
	}
	d.mu.Lock()
	d.busy = false
	if err != nil {
		d.closed = true
	}
	if d.closed || d.finishing || len(d.queue) > 0 {
		d.work.Broadcast()
	}
	return jobs[len(jobs)-1].mark, err == nil
}

// batchLimit returns [tightLog.Batch], or 0.
func (d *disk) batchLimit() int64 {
	if l, ok := d.log.(tightLog); ok {
		return l.Batch()
	}
	return 0
}

// together returns how many of the queued jobs are done as one batch; d.mu is locked.
func (d *disk) together() int {
	room := d.batchLimit()
	if room == 0 {
		return len(d.queue)
	}
	for i, j := range d.queue {
		for _, p := range j.proposals {
			room -= int64(len(p.Data))
		}
		if room <= 0 || j.truncate != nil || j.install != nil { // the machine gets no commits until these are durable
			return i + 1
		}
	}
	return len(d.queue)
}

// Help implements [workqueue.Stage].
func (d *disk) Help(patient bool) bool {
	if !patient || !d.waiting() {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.busy || d.closed || len(d.queue) == 0 {
		return false
	}
	mark, ok := d.next(true)
	if !ok {
		return false
	}
	d.mu.Unlock()
	d.durable(mark)
	d.mu.Lock()
	return true
}

// Wake implements [workqueue.Stage].
func (d *disk) Wake() {
	if !d.waiting() {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.busy && len(d.queue) > 0 && !d.helpers.Patient() {
		d.work.Signal()
	}
}

// do performs jobs; the appends of consecutive ones share a sync.
func (d *disk) do(jobs []diskJob) error {
	start := time.Now()
	d.m.SyncQueueSize.Observe(int64(len(jobs)))
	for _, j := range jobs {
		d.m.SyncQueued.Add(int64(len(j.proposals)))
		d.m.SyncQueueTime.Observe(start.Sub(j.since).Milliseconds())
		if err := d.one(j); err != nil {
			return err
		}
	}
	if err := d.sync(); err != nil {
		return err
	}
	d.m.SyncTime.Since(start)
	for _, j := range jobs {
		d.m.SyncWholeTime.Since(j.since)
	}
	if d.acks != nil && d.acks() {
		d.countAcks(jobs)
	}
	return nil
}

// one performs a job, except for the final sync of its appends.
func (d *disk) one(j diskJob) error {
	if j.roster != nil {
		if err := j.roster(); err != nil {
			return err
		}
	}
	if j.truncate != nil || j.install != nil {
		if err := d.rebase(j); err != nil {
			return err
		}
	}
	if len(j.proposals) > 0 {
		d.dirty = true
		d.batch += len(j.proposals)
		if err := d.log.Append(j.proposals); err != nil {
			return fmt.Errorf("append %s to the log: %w", j.proposals[0].Zxid, err)
		}
	}
	if j.members != nil {
		if err := d.sync(); err != nil { // a membership is never ahead of its proposal
			return err
		}
		if err := j.members(); err != nil {
			return err
		}
	}
	if j.epochs == nil {
		return nil
	}
	if err := d.sync(); err != nil {
		return err
	}
	if err := d.log.WriteEpochs(*j.epochs); err != nil {
		return fmt.Errorf("write the epochs: %w", err)
	}
	return nil
}

// sync makes what was appended durable.
func (d *disk) sync() error {
	if !d.dirty {
		return nil
	}
	d.dirty = false
	d.m.SyncBatchSize.Observe(int64(d.batch))
	d.batch = 0
	defer d.m.SyncFlushTime.Since(time.Now())
	if err := d.log.Sync(); err != nil {
		return fmt.Errorf("sync the log: %w", err)
	}
	return nil
}

// rebase truncates the log or installs a snapshot, after it has synced earlier appends.
func (d *disk) rebase(j diskJob) error {
	if err := d.sync(); err != nil {
		return err
	}
	if l, ok := d.log.(tightLog); ok {
		return l.Rebase(j.staged, func() error { return d.changeBase(j) })
	}
	return d.changeBase(j)
}

func (d *disk) changeBase(j diskJob) error {
	if j.truncate != nil {
		if err := d.base.Truncate(*j.truncate); err != nil {
			return fmt.Errorf("truncate the log after %s: %w", *j.truncate, err)
		}
	}
	if j.install != nil {
		if err := d.base.Install(j.staged, *j.install); err != nil {
			return fmt.Errorf("install the leader's snapshot of %s: %w", *j.install, err)
		}
	}
	return nil
}
