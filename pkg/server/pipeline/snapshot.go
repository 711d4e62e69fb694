package pipeline

import (
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// A snapshotState decides when the next snapshot is due. The limits are random, so that
// the servers of an ensemble take their snapshots at different times
// (SyncRequestProcessor.java).
type snapshotState struct {
	logged  atomic.Int64 // transactions since the last snapshot
	bytes   atomic.Int64 // and their size
	limit   atomic.Int64 // for logged
	maxSize atomic.Int64 // for bytes; 0 means no limit
	replay  atomic.Int64 // about how many transactions a start would replay
	running atomic.Bool
	rest    atomic.Int64 // no snapshot is due before this time (ns on the pipeline's clock)
	roll    atomic.Bool  // the log must continue in a new file
}

// schedule starts to count for the next snapshot, with new limits.
func (s *snapshotState) schedule(cfg Config) {
	s.logged.Store(0)
	s.bytes.Store(0)
	jitter := cfg.Jitter
	if jitter == nil {
		jitter = rand.Int64N
	}
	half := int64(max(cfg.SnapCount, 2) / 2)
	s.limit.Store(half + jitter(max(half, 1)))
	if half := cfg.SnapSize / 2; half > 0 {
		s.maxSize.Store(half + jitter(half))
	}
}

func (s *snapshotState) due(now time.Duration) bool {
	size := s.maxSize.Load()
	return (s.logged.Load() > s.limit.Load() || size > 0 && s.bytes.Load() > size) && int64(now) >= s.rest.Load()
}

// A snapshot that took longer than restAfter is followed by a rest of restFactor times as long, but at
// most maxRest, so that the log does not grow too long after one that a hanging disk delayed.
// Otherwise a busy server with a large tree would write snapshots all the time.
const (
	restAfter  = time.Second
	restFactor = 4
	maxRest    = 10 * time.Minute
)

// written notes how long a snapshot took.
func (s *snapshotState) written(now, took time.Duration) {
	if took > restAfter {
		s.rest.Store(int64(now + min(restFactor*took, maxRest)))
	}
}

// countForSnapshot counts applied transactions, and starts a snapshot when one is due. It
// runs in the apply goroutine with p.mu locked. Taking a snapshot of the tree is quick;
// another goroutine writes it.
func (p *Pipeline) countForSnapshot(n, bytes int) {
	s := &p.snapshot
	s.logged.Add(int64(n))
	s.replay.Add(int64(n))
	s.bytes.Add(int64(bytes))
	if s.due(p.clock()) {
		p.startSnapshot()
	}
}

// startSnapshot starts a snapshot unless one is being written; p.mu is locked.
func (p *Pipeline) startSnapshot() {
	s := &p.snapshot
	if !s.running.CompareAndSwap(false, true) {
		return
	}
	s.schedule(p.cfg)
	s.roll.Store(true)
	snap := p.tree.Snapshot()
	p.wg.Go(func() {
		defer s.running.Store(false)
		p.writeSnapshot(snap)
	})
}

func (p *Pipeline) writeSnapshot(snap *tree.Snapshot) {
	var digest *uint64
	if p.cfg.Digests {
		d := snap.Digest()
		digest = &d
	}
	info, err := p.store.WriteSnapshot(snap, digest)
	if errors.Is(err, storage.ErrStopping) {
		p.log.Info("snapshot not finished, because the server stops; the log has everything")
		return
	}
	if err != nil {
		p.m.SnapshotErrors.Inc()
		msg := "snapshot not written; the log is kept, and the server will try again"
		if errors.Is(err, storage.ErrFailed) {
			msg = "snapshot not written; the disk failed, and the server stops at the next write"
		}
		p.log.Error(msg, "err", err)
		return
	}
	p.snapshot.written(p.clock(), info.Took)
	p.snapshot.replay.Store(p.snapshot.logged.Load())
	p.m.SnapshotTime.Observe(info.Took.Milliseconds())
	p.log.Info("snapshot written", "file", info.Path, "took", info.Took)
}

// RollWanted reports, once after the start of each snapshot, that the log must continue in
// a new file.
func (p *Pipeline) RollWanted() bool { return p.snapshot.roll.CompareAndSwap(true, false) }

// TakeSnapshot writes a snapshot of the current tree. Its digest and last zxid match the
// tree exactly.
func (p *Pipeline) TakeSnapshot() (storage.SnapshotInfo, error) {
	if err := p.checkConsistent(); err != nil {
		return storage.SnapshotInfo{}, err
	}
	p.mu.Lock()
	snap := p.tree.Snapshot()
	p.mu.Unlock()
	digest := snap.Digest()
	info, err := p.store.WriteSnapshot(snap, &digest)
	if err != nil {
		p.m.SnapshotErrors.Inc()
		return info, err
	}
	p.m.SnapshotTime.Observe(info.Took.Milliseconds())
	return info, nil
}

// Applied returns the zxid up to which transactions were applied since the start, and how often Truncate
// and Install have replaced the tree. It takes no lock.
func (p *Pipeline) Applied() (zxid, replaced int64) { return p.applied.Load(), p.replaced.Load() }

// Frozen returns the tree after everything that was passed to Commit. The digest is nil if
// it cannot be compared with those of later transactions.
func (p *Pipeline) Frozen() (snap *tree.Snapshot, digest *uint64, err error) {
	p.drain()
	if err := p.checkConsistent(); err != nil {
		return nil, nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	snap = p.tree.Snapshot()
	if p.cfg.Digests && !p.fuzzy {
		digest = new(snap.Digest())
	}
	return snap, digest, nil
}
