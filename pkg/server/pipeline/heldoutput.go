package pipeline

import (
	"sync"
	"time"
)

// A heldOutput collects the frames for a connection during a hold. It is flushed or dropped once.
// All of them together may have as many bytes as Config.RequestMemory.
type heldOutput struct {
	p        *Pipeline
	deadline time.Duration // see holdLimit
	timer    *time.Timer   // closes the connection after Config.HoldTime, or at the deadline
	released func()        // is called before the frames are passed on; may be nil

	mu      sync.Mutex
	frames  [][]byte
	bytes   int64
	flushed bool
	dropped bool
}

// frameOverhead is about the memory that a held frame needs besides its bytes.
const frameOverhead = 32

// frame queues one frame for the client, like [Output.Frame]. It drops the frame once Close has begun: the end of a term does not
// wait for another goroutine's Close, and the tree may then get transactions that are never committed.
func (c *Conn) frame(f func([]byte) []byte) {
	if c.closed.Load() {
		return
	}
	h := c.held.Load()
	if h == nil {
		c.out.Frame(f)
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.flushed:
		c.out.Frame(f)
	case h.dropped:
	case h.p.heldBytes.Load() > h.p.memory.limit:
		h.forget()
		h.dropped = true
		go c.Close() // the watch tables may be locked
	default:
		b := f(nil)
		size := int64(cap(b) + frameOverhead)
		h.frames, h.bytes = append(h.frames, b), h.bytes+size
		h.p.heldBytes.Add(size)
	}
}

// shares reports whether the next frame may refer to the tree's memory; p.mu is locked.
func (c *Conn) shares() bool { return c.sharer != nil && c.held.Load() == nil }

// flush passes the frames to out. It reports false if they were dropped, or if it is too late.
func (h *heldOutput) flush(out Output) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.dropped || h.p.clock() > h.deadline {
		return false
	}
	if h.timer.Stop(); h.released != nil {
		h.released()
	}
	for _, frame := range h.frames {
		out.Frame(func(b []byte) []byte { return append(b, frame...) })
	}
	h.forget()
	h.flushed = true
	return true
}

// drop drops the frames and all later ones. It reports false if they were flushed before.
func (h *heldOutput) drop() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.forget()
	h.dropped = !h.flushed
	return h.dropped
}

// forget releases the memory of the frames; h.mu is locked.
func (h *heldOutput) forget() {
	h.p.heldBytes.Add(-h.bytes)
	h.frames, h.bytes = nil, 0
}
