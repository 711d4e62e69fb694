package pipeline

import (
	"fmt"
	"math"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// errNoDiskRoom is like errNoRoom.
var errNoDiskRoom = fmt.Errorf("%w: a larger tree does not fit on the disk", proto.ErrSystem)

// DiskLimits are what the free disk space allows a leader, in bytes.
type DiskLimits struct {
	Tree   int64 // writes are refused if they take [tree.Tree.SnapshotSize] beyond it
	Window int64 // for the proposals that are not applied; no snapshot can replace their log
}

// LimitForDisk sets the limits; nil, as at first, means none.
func (p *Pipeline) LimitForDisk(l *DiskLimits) { p.diskLimits.Store(l) }

// measureDisk is [room.measure] for the disk.
func (r *room) measureDisk(l *DiskLimits, t *tree.Tree, grownApplied int64) {
	r.beyondDisk = math.MaxInt64
	if l != nil {
		r.beyondDisk = grownApplied + l.Tree - t.SnapshotSize()
	}
}

// SnapshotSizeOf returns [tree.Tree.SnapshotSize] for a result of [Pipeline.Receive]; 0 for nil.
func SnapshotSizeOf(s quorum.Staged) int64 {
	if t := treeIn(s); t != nil {
		return t.SnapshotSize()
	}
	return 0
}

// StartSnapshot starts a snapshot ahead of the schedule, unless one is being written. Truncate and Install must not run
// meanwhile.
func (p *Pipeline) StartSnapshot() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.checkConsistent() == nil {
		p.startSnapshot()
	}
}
