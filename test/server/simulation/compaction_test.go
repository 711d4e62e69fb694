package simulation

import (
	"io/fs"
	"os"
	"strings"
	"sync/atomic"

	"github.com/zkctl/zkctl/pkg/server/pipeline"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// compact does a step of a compaction that moves everything, because the trees are too small to need one. It reports
// whether something has moved. It uses no random number, so known seeds keep their meaning.
func compact(p *pipeline.Pipeline) bool {
	moves := &p.Metrics().CompactionMoves
	before := moves.Load()
	p.Compact(tree.Forced)
	return moves.Load() > before
}

// A compactingDisk compacts the tree after a snapshot was taken, and before it is written.
type compactingDisk struct {
	disk.FS
	pipe  atomic.Pointer[pipeline.Pipeline] // nil: nothing is compacted
	moved atomic.Bool
}

func (d *compactingDisk) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	if p := d.pipe.Load(); p != nil && flag&os.O_CREATE != 0 && strings.Contains(name, "snapshot") && compact(p) {
		d.moved.Store(true)
	}
	return d.FS.OpenFile(name, flag, perm)
}
