package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/pkg/purge"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/events"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// A SpareFile is a file outside of version-2 that a server may delete to keep its disk from filling.
type SpareFile struct {
	Path string
	// Data means that it has znodes, as a backup has. Such files go after the replaced histories, and others before them.
	Data bool
	// Remove deletes it; nil means [os.Remove].
	Remove func() error

	frees purge.Space
}

// shedding is the state of a [diskKeeper] that is about the removal of files.
type shedding struct {
	job       purge.Job // its Keep is 0 if no purge is enabled
	jobRead   time.Time
	verified  os.FileInfo      // the last snapshot that was read completely
	broken    map[string]bool  // paths of snapshots that were not valid
	ownAtEase map[uint64]int64 // by device: volume.own when the free space was last as wanted
	locked    bool             // see settle
	refuses   bool             // the tree is at its limit
	listing   chan []SpareFile // not nil while Options.SpareFiles runs

	tallies sync.Mutex
	removed [purge.LosesAside]removals // by loss
}

// removals are reported together, because a small disk has several in a second.
type removals struct {
	files    int
	bytes    int64
	err      error
	keepFor  time.Duration
	reported time.Time
}

func (k *diskKeeper) enabled() bool { return k.job.Keep >= purge.MinKeep }

// readSchedule finds out what the enabled purge keeps, and reports whether that has changed.
func (k *diskKeeper) readSchedule() bool {
	if time.Since(k.jobRead) < time.Second || k.ctx.Err() != nil {
		return false
	}
	s, was, keep := k.s, k.job, 0
	if s.opts.ScheduledPurge != nil {
		keep = s.opts.ScheduledPurge(k.ctx)
	}
	if s.cfg.PurgeInterval > 0 {
		keep = max(keep, s.cfg.PurgeRetainCount)
	}
	k.job, k.jobRead = s.purgeJob(keep), time.Now()
	k.job.Check, k.job.NoWait = k.verify, true
	if keep > 0 && s.opts.ScheduledKeepFor != nil {
		k.job.KeepFor = s.opts.ScheduledKeepFor(k.ctx)
	}
	return k.job.Keep != was.Keep || k.job.KeepFor != was.KeepFor
}

// verify checks a snapshot, unless it has just done so.
func (k *diskKeeper) verify(path string) error {
	info, err := os.Stat(path)
	if err != nil || k.verified != nil && os.SameFile(info, k.verified) && info.ModTime().Equal(k.verified.ModTime()) {
		return err
	}
	if err = storage.VerifySnapshot(path); err == nil {
		k.verified = info
	}
	return err
}

func (k *diskKeeper) treeZxid() (zxid int64) {
	k.pipeline.View(func(t *tree.Tree) { zxid = t.LastZxid() })
	return zxid
}

// committed reports whether all snapshots so far have only committed transactions. After a restart, and until a leader has
// accepted this server's history, a truncation may need an older one.
func (k *diskKeeper) committed() bool { return k.pipeline.Serving() && !k.pipeline.ReadOnly() }

// measure returns the budget, or nil if the disks do not tell.
func (k *diskKeeper) measure(d demand) *budget {
	k.measured = time.Now()
	reserved := k.reserved.Load() // before the newest snapshot, which is noted before its reservation ends
	written, logSize, newest := k.written.Load(), k.diskLog.size.Load(), k.store.Stats().LastSnapshot
	b := &budget{taken: k.taken.Load(), committed: k.committed()}
	job := k.job
	job.DataDir, job.LogDir = k.cfg.DataDir, k.cfg.DataLogDir
	var err error
	b.stock, err = job.Stock(func(f purge.File) bool { return int64(f.Zxid) <= newest.Zxid && !k.broken[f.Path] })
	b.volumes = readVolumes(job.DataDir, job.LogDir)
	if k.volumes = slices.Clone(b.volumes); err != nil || b.volumes == nil {
		return nil // the store reports errors of the disk
	}
	k.pipeline.View(func(t *tree.Tree) { b.tree = t.SnapshotSize() })
	b.count()
	data, log := b.data(), b.log()
	data.inFlux = reserved > 0
	log.free, log.needed = log.free-(b.taken-written), log.needed+(b.taken-written)
	if logSize > 0 {
		log.unused = max(b.stock.LastLog.Disk-logSize, 0)
	}
	data.next = k.onDisk(cmp.Or(d.snapshot, b.tree), newest.Size, data)
	if data.writing = max(reserved-data.partial, 0); d.snapshot > 0 {
		data.writing += data.next
	}
	if k.enabled() && slices.ContainsFunc(b.volumes, func(v volume) bool { return v.head() < purge.Room(v.next) || v.slack() < 0 }) {
		b.addFiles(k.spareFiles())
	}
	k.capacity = max(k.capacity, data.capacity())
	return b
}

// onDisk estimates the space for a snapshot of a tree. newest is the size of the last one. Compression is relied on only
// as far as necessary, because the next znodes may not allow any.
func (k *diskKeeper) onDisk(tree, newest int64, v *volume) int64 {
	if storage.Compression(k.cfg.SnapshotCompression) != storage.Plain {
		tree = min(tree, max(newest+newest/4, (v.free+v.own())/4))
	}
	return tree + tree/256
}

// spareFiles lists the files of Options.SpareFiles, and the older events. Backups may be on a file system that hangs.
func (k *diskKeeper) spareFiles() []SpareFile {
	patience := time.Duration(0)
	if k.listing == nil {
		listing := make(chan []SpareFile, 1)
		k.listing, patience = listing, time.Second
		go func() { listing <- k.listSpareFiles() }()
	}
	select {
	case files := <-k.listing:
		k.listing = nil
		return files
	case <-time.After(patience):
		return nil
	}
}

func (k *diskKeeper) listSpareFiles() (files []SpareFile) {
	var all []SpareFile
	if k.s.opts.SpareFiles != nil {
		all = k.s.opts.SpareFiles()
	}
	const writable = 2
	for _, f := range append(all, SpareFile{Path: filepath.Join(k.cfg.DataDir, events.OldName)}) {
		if f.frees = purge.SpaceOf(f.Path); f.frees != nil && syscall.Access(filepath.Dir(f.Path), writable) == nil {
			files = append(files, f)
		}
	}
	return files
}

// shed gives up the files of least harm that a budget and a demand justify. It reports whether to measure again.
func (k *diskKeeper) shed(b *budget, d demand) bool {
	for i := range b.volumes {
		v := &b.volumes[i]
		lacks := b.lacks(v, d)
		if b.committed || d.waits || d.snapshot > 0 && k.waiting.Load() {
			if spares := k.choose(b, v, d, lacks); len(spares) > 0 && k.giveUp(spares, lacks > 0) {
				return true
			}
		}
		stuck := d.waits && lacks > 0 && v.spares == 0 && (d.snapshot == 0 && !b.data().fits() || v.free < diskFloor/4)
		if !k.locked && (stuck || d.wrote && v.cramped(k.record())) && k.giveUpValuable(b, v) {
			return true
		}
	}
	return false
}

// choose returns the oldest snapshots and logs that are to go for the sake of a volume. lacks is the space that must be freed.
func (k *diskKeeper) choose(b *budget, v *volume, d demand, lacks int64) []purge.Spare {
	atEase, known := k.ownAtEase[v.device]
	if !known || v.free >= v.wantedFree() {
		atEase = v.own()
		k.ownAtEase[v.device] = atEase
	}
	n, freed := 0, int64(0)
	for i, s := range b.stock.Spares {
		frees := s.Frees[v.device]
		// History goes in exchange for what the server has written since, so another program that fills the disk costs none.
		exchange := d.wrote && v.free+freed < v.wantedFree() && v.own()-freed-atEase >= max(min(frees, v.logRoom()), 1)
		switch {
		case s.Loss == purge.LosesAside:
		case freed < lacks, s.Loss == purge.NoLoss && v.fills(), s.Loss == purge.LosesHistory && exchange:
			if freed += frees; frees > 0 {
				n = i + 1
			}
			continue
		}
		break
	}
	return b.stock.Spares[:n]
}

// giveUp removes spares, and reports whether that has changed anything.
func (k *diskKeeper) giveUp(spares []purge.Spare, urgent bool) bool {
	r, err := k.job.GiveUp(context.WithoutCancel(k.ctx), spares, urgent)
	if errors.Is(err, purge.ErrLocked) {
		k.locked = true
		return false
	}
	if bad, is := errors.AsType[purge.Rejected](err); is {
		k.s.log.Error("a snapshot is damaged, so the files before it stay", "err", err)
		k.broken[bad.Path] = true
		return true
	}
	loss := spares[len(spares)-1].Loss
	for _, a := range r.Replaced {
		if loss == purge.LosesAside {
			k.reportValuable(a.Dirs[0], a.Disk)
		} else {
			k.s.log.Info("removed a replaced history", "dirs", a.Dirs, "bytes", a.Disk, "why", a.Reason)
		}
	}
	if len(r.Removed) > 0 || err != nil {
		k.tallies.Lock()
		t := &k.removed[min(loss, purge.LosesSpare)]
		t.files, t.bytes, t.err, t.keepFor = t.files+len(r.Removed), t.bytes+r.Bytes(), err, k.job.KeepFor
		k.tallies.Unlock()
		k.report(false)
	}
	return len(r.Removed)+len(r.Replaced) > 0
}

// giveUpValuable removes one valuable file or replaced history from a volume, and reports whether it did.
func (k *diskKeeper) giveUpValuable(b *budget, v *volume) bool {
	remove := func(data bool) bool {
		return slices.ContainsFunc(b.files, func(f SpareFile) bool {
			if f.Data != data || f.frees[v.device] == 0 {
				return false
			}
			if f.Remove == nil {
				f.Remove = func() error { return os.Remove(f.Path) }
			}
			if f.Remove() != nil {
				return false
			}
			k.reportValuable(f.Path, f.frees[v.device])
			return true
		})
	}
	return remove(false) || slices.ContainsFunc(b.stock.Spares, func(s purge.Spare) bool {
		return s.Loss == purge.LosesAside && s.Frees[v.device] > 0 && k.giveUp([]purge.Spare{s}, true)
	}) || !k.locked && remove(true)
}

func (k *diskKeeper) reportValuable(path string, bytes int64) {
	k.s.log.Warn("the disk is too small; removed a file to keep serving", "path", path, "bytes", bytes)
	k.s.record.log.Add(events.Event{Kind: events.Purge, Count: 1, Bytes: bytes, Text: "the disk is too small: removed " + path})
}

// report logs and records the removals, each kind at most once a minute. last reports all.
func (k *diskKeeper) report(last bool) {
	k.tallies.Lock()
	defer k.tallies.Unlock()
	for loss := range k.removed {
		t := &k.removed[loss]
		if t.files == 0 && t.err == nil || !last && time.Since(t.reported) < groupTime {
			continue
		}
		e, log := events.OfPurge(t.files, t.bytes, t.err), k.s.log.With("files", t.files, "bytes", t.bytes)
		switch {
		case t.err != nil:
			log.Warn("purge", "err", t.err)
		case purge.Loss(loss) == purge.NoLoss:
			log.Info("the disk fills; purged ahead of the schedule")
		case purge.Loss(loss) == purge.LosesHistory:
			log.Warn("the disk is too small for purge.keepFor; keeping less history", "keepFor", t.keepFor)
			e.Text += "; the disk is too small for purge.keepFor"
		default:
			log.Warn("the disk is too small for purge.keep; keeping fewer snapshots and less history")
			e.Text += "; the disk is too small for purge.keep"
		}
		k.s.record.log.Add(e)
		*t = removals{reported: time.Now()}
	}
}

// noteRefusal sets the condition of a tree that is at most one long transaction away from its limit; b may be nil.
func (k *diskKeeper) noteRefusal(b *budget, limit int64) {
	k.refuses = b != nil && limit-b.tree < min(k.record(), b.data().leastHead(k.record())/2)+1
	if !k.refuses || k.s.peer != nil && k.s.peer.Status().Role != zab.Leading {
		k.s.conditions.Clear(condition.DiskTooSmall)
		return
	}
	k.s.conditions.Set(condition.DiskTooSmall,
		fmt.Sprintf("the disk of %s has no room for two snapshots of a larger tree, so writes that add to the tree are refused", b.data().dir),
		"free space on that disk or enlarge it, or delete znodes; zkctl znode du shows the largest subtrees")
}
