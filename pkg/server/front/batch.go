package front

import (
	"net"

	"github.com/zkctl/zkctl/pkg/server/pipeline"
)

// A batch holds frames that are written together.
type batch struct {
	buf    []byte // the frames without their shared parts
	parts  []part
	shared int // bytes in parts
	excess int // bytes of buf that were added to a full output: events, and answers to writes
}

// A part is sent before buf[at:].
type part struct {
	at int
	*pipeline.Shared
}

// size returns the number of bytes to send.
func (b *batch) size() int { return len(b.buf) + b.shared }

// pieces returns the bytes in the order in which they are sent.
func (b *batch) pieces() net.Buffers {
	pieces, from := make(net.Buffers, 0, 2*len(b.parts)+1), 0
	for _, p := range b.parts {
		pieces, from = append(pieces, b.buf[from:p.at], p.Bytes()), p.at
	}
	return append(pieces, b.buf[from:])
}

// release releases the parts, and returns an empty batch that reuses what is small enough.
func (b *batch) release() (empty batch) {
	for _, p := range b.parts {
		p.Release()
	}
	if cap(b.buf) <= keepBuffer && cap(b.parts) <= keepParts {
		clear(b.parts)
		empty.buf, empty.parts = b.buf[:0], b.parts[:0]
	}
	*b = batch{}
	return empty
}

// Share implements [pipeline.Sharer]. Frame has locked c.mu.
func (c *conn) Share(at int, s *pipeline.Shared) {
	c.queued.parts = append(c.queued.parts, part{at, s})
	c.queued.shared += len(s.Bytes())
}
