package pipeline

import (
	"encoding/binary"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// Batch calls submit, which passes writes of several connections to [Conn.RequestInBatch], and then helps
// to execute them. It does not wait for the disk, and leaves what others bring meanwhile to them.
func (p *Pipeline) Batch(submit func()) {
	p.helpers.Enter(false)
	submit()
	const enough = 8 // each stage about twice
	steps := 0
	p.helpers.Leave(false, func() bool { steps++; return steps > enough })
}

// CanBatch reports whether a frame is a write that the connection can submit without waiting.
func (c *Conn) CanBatch(frame []byte) bool {
	return c.willWork && len(frame) >= 8 && kindOf(proto.Op(binary.BigEndian.Uint32(frame[4:]))) == writeOp && //nolint:gosec // an int32 on the wire
		!c.lacksProof(c.p.clock())
}

// RequestInBatch is Request for a frame that CanBatch has accepted, within [Pipeline.Batch]. The connection's
// own goroutine must wait meanwhile.
func (c *Conn) RequestInBatch(frame []byte) error {
	c.willWork, c.inBatch = false, true
	err := c.Request(frame)
	c.willWork, c.inBatch = true, false
	return err
}
