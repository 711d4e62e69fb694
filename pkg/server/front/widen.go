package front

import "bufio"

// A client that sends many writes at once gets a larger read buffer. What one read brings is prepared,
// proposed and answered together, so a small buffer multiplies the system calls of all servers.
const (
	wideBuffer = 16 << 10
	widenAfter = 8 // reads that have filled the small buffer; most clients never need the memory
)

// widen returns the reader for the next requests. frame is the first one that the last read has completed.
func (c *conn) widen(r *bufio.Reader, frame []byte) *bufio.Reader {
	if r.Size() >= wideBuffer || 4+len(frame)+r.Buffered() < r.Size() || !c.pc.CanBatch(frame) {
		return r
	}
	if c.fullReads++; c.fullReads < widenAfter {
		return r
	}
	wide := bufio.NewReaderSize(r, wideBuffer) // its reads are so large that they bypass r's buffer
	_, _ = wide.Peek(r.Buffered())             // no error: these bytes are there
	return wide
}
