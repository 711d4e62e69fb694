package pipeline

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// Snapshot implements [quorum.Machine].
func (p *Pipeline) Snapshot() (quorum.Snapshot, error) {
	if err := p.checkConsistent(); err != nil {
		return nil, err
	}
	s := &comingSnapshot{taken: make(chan struct{})}
	take := func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		s.snap, s.err = p.tree.Snapshot(), p.checkConsistent()
		close(s.taken)
	}
	if !p.applying.Put(applyItem{run: take}) {
		take()
	}
	return s, nil
}

// A comingSnapshot is taken by the apply goroutine, after the transactions before it. The leader
// sends its heartbeats meanwhile.
type comingSnapshot struct {
	taken chan struct{}
	snap  *tree.Snapshot
	err   error
}

func (s *comingSnapshot) Zxid() int64 {
	<-s.taken
	return s.snap.Zxid()
}

func (s *comingSnapshot) WriteTo(w io.Writer) (int64, error) {
	if <-s.taken; s.err != nil {
		return 0, s.err
	}
	return s.snap.WriteTo(w)
}

// CanTruncate implements [quorum.Machine].
func (p *Pipeline) CanTruncate(zxid zab.Zxid) bool {
	err := p.store.CanTruncate(int64(zxid))
	if err != nil {
		p.log.Warn("the log cannot be truncated as the leader requests; asking for a snapshot instead", "to", zxid.String(), "err", err)
	}
	return err == nil
}

// Truncate implements [quorum.Machine].
func (p *Pipeline) Truncate(zxid zab.Zxid) error {
	p.closeHeld("this server has transactions that the new leader does not have")
	p.drain()
	if err := p.store.Truncate(int64(zxid)); err != nil {
		return fmt.Errorf("truncate the log to %v for the leader: %w", zxid, err)
	}
	start := time.Now()
	r, err := p.store.Recover(context.Background())
	if err != nil {
		return fmt.Errorf("reload after truncating to %v: %w", zxid, err)
	}
	// A zxid with counter 0 is no transaction: the log may end earlier.
	if r.LastZxid > int64(zxid) || r.LastZxid < int64(zxid) && zxid.Counter() != 0 {
		return fmt.Errorf("the log was truncated to %v for the leader, but the history now ends at 0x%x: run zkctl server rejoin to copy the state again", zxid, r.LastZxid)
	}
	p.replaceTree(r.Tree)
	p.log.Info("truncated and reloaded", "zxid", zxid.String(), "took", time.Since(start))
	return nil
}

// Install implements [quorum.Machine].
func (p *Pipeline) Install(s quorum.Staged, zxid zab.Zxid) error {
	t := treeIn(s)
	if t == nil {
		return fmt.Errorf("no snapshot was received for %v", zxid)
	}
	p.closeHeld("the new leader has sent a snapshot")
	p.drain()
	t.SetLastZxid(int64(zxid))
	// Without a digest: the tree is fuzzy, and a server that starts from this file would
	// compare its digest with the log that follows.
	var snap storage.Snapshotter = t.Snapshot()
	if r, ok := s.(*received); ok {
		p.View(func(own *tree.Tree) { snap = leadersSnapshot{snap, r.epochEnds, own.HistoryID(), t.HistoryID()} })
	}
	if err := p.store.Install(snap, nil); err != nil {
		return fmt.Errorf("save the leader's snapshot of %v: %w", zxid, err)
	}
	p.replaceTree(t)
	p.setFuzzy(true)
	p.source = source{installed: zab.Sid(p.leader.Load()), installedAt: time.Now(), matched: zab.None}
	p.log.Info("installed the leader's snapshot", "zxid", zxid.String(), "znodes", t.NodeCount())
	return nil
}

func (p *Pipeline) setFuzzy(fuzzy bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fuzzy = fuzzy
}

func (p *Pipeline) replaceTree(t *tree.Tree) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.tree = t
	p.applied.Store(t.LastZxid())
	p.replaced.Add(1)
	p.writeMembership()
	p.snapshot.schedule(p.cfg)
}

// Receive implements [quorum.Machine].
func (p *Pipeline) Receive(r io.Reader) (quorum.Staged, error) {
	p.awaitRoomForTree()
	t, err := tree.Read(r, p.kinds())
	if err != nil {
		return nil, fmt.Errorf("snapshot from the leader: %w", err)
	}
	return &received{tree: t}, nil
}

// received is the snapshot of a leader until it is installed. That of a restore is a plain tree.
type received struct {
	tree      *tree.Tree
	epochEnds []int64
}

// TakeEpochEnds is called by package quorum with what the leader has told.
func (r *received) TakeEpochEnds(ends []int64) { r.epochEnds = ends }

func treeIn(s quorum.Staged) *tree.Tree {
	if r, ok := s.(*received); ok {
		return r.tree
	}
	t, _ := s.(*tree.Tree)
	return t
}

// leadersSnapshot is a logwalk.FromLeader.
type leadersSnapshot struct {
	storage.Snapshotter
	epochEnds     []int64
	ownID, sentID uint64
}

func (s leadersSnapshot) EpochEnds() []int64 { return s.epochEnds }

func (s leadersSnapshot) HistoryIDs() (own, sent uint64) { return s.ownID, s.sentID }

// MembersIn implements [quorum.Machine].
func (p *Pipeline) MembersIn(s quorum.Staged) string {
	if t := treeIn(s); t != nil {
		if n, ok := t.Get(tree.ConfigPath); ok {
			return string(n.SharedData())
		}
	}
	return ""
}
