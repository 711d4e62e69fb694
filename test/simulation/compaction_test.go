package simulation

import "github.com/zkctl/zkctl/pkg/server/tree"

// compact does a step of a compaction that moves everything, because the trees are too small to need one. It uses
// no random number, so known seeds keep their meaning. The step is only recorded if it has moved something.
func (s *server) compact(what string) {
	moves := &s.pipe.Metrics().CompactionMoves
	before, writing := moves.Load(), s.pipe.WritesSnapshot()
	s.pipe.Compact(tree.Forced)
	moved := moves.Load() > before
	s.sawIf(moved, what)
	s.sawIf(moved && writing && s.pipe.WritesSnapshot(), "compaction: during a snapshot to the disk")
}
