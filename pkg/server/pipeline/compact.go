package pipeline

import "github.com/zkctl/zkctl/pkg/server/tree"

// Compact does one step of [tree.Tree.Compact]. Requests wait during a step, so the caller should
// rest between two of them. Without work to do, it does not delay reads.
func (p *Pipeline) Compact(u tree.Urgency) (more bool) {
	p.mu.RLock()
	needed := p.tree.NeedsCompaction(u)
	p.mu.RUnlock()
	if !needed {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	moved, more := p.tree.Compact(u)
	p.m.CompactionMoves.Add(int64(moved))
	return more
}

// WritesSnapshot reports whether a periodic snapshot is being written. It keeps the pages that the
// tree has replaced since its start.
func (p *Pipeline) WritesSnapshot() bool { return p.snapshot.running.Load() }
