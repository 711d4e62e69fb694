package server

import (
	"math"
	"path/filepath"
	"slices"
	"sort"
	"sync/atomic"

	"github.com/zkctl/zkctl/internal/logwalk"
	"github.com/zkctl/zkctl/pkg/server/pipeline"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// A diskLog implements [quorum.Log] with the store.
type diskLog struct {
	store    *storage.Store
	pipeline *pipeline.Pipeline
	maxSize  int64                                       // of a log file in bytes, 0 for any (txnLogSizeLimitInKb)
	joins    func(epoch int64, write func() error) error // see Server.joins; may be nil
	rebased  func()                                      // is called when the tree was replaced; may be nil
	keeper   *diskKeeper                                 // nil if the server deletes nothing
	// recent are the records of the last Append, and those before it that may not be applied yet.
	// If the log is deleted, they are not anywhere else.
	recent   []storage.Record
	replaced int64 // see pipeline.Pipeline.Applied

	size   atomic.Int64 // see storage.Store.LogSize; as of the last Append
	rollAt atomic.Int64 // set it to nextZxid to get a new file; it is then set to the zxid that begins that
}

// nextZxid stands for the next transaction that is logged.
const nextZxid = math.MaxInt64

// Append implements [quorum.Log].
func (l *diskLog) Append(ps []zab.Proposal) error {
	asked := len(ps) > 0 && l.rollAt.Load() == nextZxid
	if asked {
		l.rollAt.Store(int64(ps[0].Zxid))
	}
	if l.pipeline.RollWanted() || asked || l.full() {
		if err := l.store.Roll(); err != nil {
			return err
		}
	}
	l.forgetApplied()
	before := len(l.recent)
	for _, p := range ps {
		l.recent = append(l.recent, storage.Record{Zxid: int64(p.Zxid), Data: p.Data})
	}
	err := l.append(l.recent[before:])
	if err != nil {
		l.recent = l.recent[:before]
	}
	l.size.Store(l.store.LogSize())
	return err
}

// full reports whether the log must continue in a new file because of its size.
func (l *diskLog) full() bool {
	size := l.store.LogSize()
	return l.maxSize > 0 && size > l.maxSize || l.keeper != nil && size > l.keeper.fileSize.Load()
}

// append appends records, each when the disk has room for it.
func (l *diskLog) append(records []storage.Record) error {
	if l.keeper == nil || l.keeper.take(records) {
		return l.store.Append(records)
	}
	for i := range records {
		if err := l.keeper.await(records[i : i+1]); err != nil {
			return err
		}
		if err := l.store.Append(records[i : i+1]); err != nil {
			return err
		}
	}
	return nil
}

// Batch returns how many bytes package quorum should append before it reports them as durable; 0 means any number.
func (l *diskLog) Batch() int64 {
	if l.keeper == nil {
		return 0
	}
	return l.keeper.batch.Load()
}

// Rebase calls change, which truncates the log or installs staged, when the disk has room for that.
func (l *diskLog) Rebase(staged quorum.Staged, change func() error) error {
	if l.rebased != nil {
		defer l.rebased()
	}
	if l.keeper == nil {
		return change()
	}
	return l.keeper.rebase(pipeline.SnapshotSizeOf(staged), change)
}

// toRead returns how many bytes of the logs a start would read now. It may be called from any goroutine.
func (l *diskLog) toRead(dataLogDir string) (size int64, err error) {
	_, logs, err := storage.List(disk.OS{}, filepath.Join(dataLogDir, storage.VersionDir))
	if written := l.size.Load(); written > 0 && len(logs) > 0 {
		logs[len(logs)-1].Size = written // without its padding
	}
	first := logwalk.FirstLog(len(logs), func(i int) int64 { return logs[i].Zxid }, l.store.Stats().LastSnapshot.Zxid)
	for _, f := range logs[first:] {
		size += f.Size
	}
	return size, err
}

// forgetApplied removes the records that the tree has from l.recent.
func (l *diskLog) forgetApplied() {
	n := len(l.recent)
	applied, replaced := l.pipeline.Applied()
	if replaced == l.replaced { // a new tree has all that is left of the log
		n = sort.Search(n, func(i int) bool { return l.recent[i].Zxid > applied })
	}
	l.recent, l.replaced = slices.Delete(l.recent, 0, n), replaced
}

// unapplied returns the proposals that are in the log and not in the tree. The consensus must have
// ended.
func (l *diskLog) unapplied() []zab.Proposal {
	l.forgetApplied()
	var ps []zab.Proposal
	for _, r := range l.recent {
		ps = append(ps, zab.Proposal{Zxid: zab.Zxid(r.Zxid), Data: r.Data})
	}
	return ps
}

// Sync implements [quorum.Log].
func (l *diskLog) Sync() error {
	err := l.store.Sync()
	if k := l.keeper; k != nil {
		k.flushed()
		k.reported = l.store.LastZxid()
	}
	return err
}

// WriteEpochs implements [quorum.Log].
func (l *diskLog) WriteEpochs(e zab.Epochs) error {
	if l.keeper != nil {
		l.keeper.roomForSmallFiles()
	}
	write := func() error { return l.store.WriteEpochs(storage.Epochs(e)) }
	if l.joins == nil {
		return write()
	}
	return l.joins(e.Accepted, write)
}
