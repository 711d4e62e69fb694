package server

import (
	"os"

	"github.com/zkctl/zkctl/internal/memlimit"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// buffers has the limits of the memory for writes on their way, in bytes. They are smaller on a system with less than
// 2 GiB, because they must fit beside the tree.
type buffers struct {
	requests int64 // large requests. The outstanding proposals may have half as many bytes, and the queue of a learner twice as many
	window   int   // the committed transactions that are kept for slow learners: 500 of the largest would need half a gigabyte
}

func buffersFor(c *config.Config) buffers {
	root := os.DirFS("/")
	cgroup, _ := memlimit.Cgroup(root)
	size, least := lowest(64<<20, lowest(cgroup, memlimit.Total(root))/32), 4*c.JuteMaxBuffer
	return buffers{requests: max(size, int64(least)), window: max(int(size/2), least)}
}

// maxForwarded returns the length of the longest request that a learner may pass on.
func maxForwarded(c *config.Config) int { return max(64<<20, 4*c.JuteMaxBuffer) }
