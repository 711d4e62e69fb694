package pipeline

import (
	"encoding/binary"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// Expect announces frames that will be passed to Request: first, and those in more, where each has its
// length before it and the last one may be incomplete. The znodes that they read are fetched from memory
// together, which is faster in a large tree. Call it from the goroutine that calls Request.
func (c *Conn) Expect(first, more []byte) {
	memory, ok := c.p.paths.Get().(*[][]byte)
	if !ok {
		memory = new([][]byte)
	}
	paths := appendReadPaths(appendReadPath(*memory, first), more)
	if len(paths) > 1 && c.p.mu.TryRLock() {
		tree.Prefetch(c.p.tree, paths)
		c.p.mu.RUnlock()
	}
	clear(paths) // not to keep the frames in memory
	*memory = paths[:0]
	c.p.paths.Put(memory)
}

// appendReadPaths appends the paths that the requests in frames read.
func appendReadPaths(paths [][]byte, frames []byte) [][]byte {
	for len(frames) >= 4 {
		n := uint64(binary.BigEndian.Uint32(frames))
		if frames = frames[4:]; n > uint64(len(frames)) {
			break
		}
		paths = appendReadPath(paths, frames[:n])
		frames = frames[n:]
	}
	return paths
}

// appendReadPath appends the path that a request reads, if there is one.
func appendReadPath(paths [][]byte, frame []byte) [][]byte {
	const start = 12 // after xid, type and the length of the path
	if len(frame) <= start {
		return paths
	}
	switch proto.Op(binary.BigEndian.Uint32(frame[4:])) {
	case proto.OpExists, proto.OpGetData, proto.OpGetACL, proto.OpGetChildren, proto.OpGetChildren2:
		if n := uint64(binary.BigEndian.Uint32(frame[8:])); n <= uint64(len(frame)-start) {
			return append(paths, frame[start:start+n])
		}
	}
	return paths
}
