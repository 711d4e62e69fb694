package pipeline

// Backpressure is implemented by an [Output] that can be full, because the client does not
// read its answers.
type Backpressure interface {
	// Full reports whether answers must wait. If so, it calls resume once, on a goroutine
	// of its own, when they can be sent.
	Full(resume func()) bool
}

// full reports whether queued reads must wait for the output, which will then call
// c.resume. c.mu is locked.
func (c *Conn) full() bool {
	if c.stalled {
		return true
	}
	if c.backpressure == nil || !c.backpressure.Full(c.resume) {
		return false
	}
	c.stall()
	return true
}

// stall stops counting the queue as outstanding: it waits for the output, and must not delay
// other clients. c.mu is locked.
func (c *Conn) stall() {
	c.stalled = true
	c.p.requestsDone(int64(len(c.queue)))
}

// unstall counts the queue as outstanding again; c.mu is locked.
func (c *Conn) unstall() {
	if c.stalled {
		c.stalled = false
		c.p.stats.outstanding.Add(int64(len(c.queue)))
	}
}

// resume answers the requests that waited for the output. It locks p.mu like the apply
// goroutine, which excludes the connection's reader: answers keep their order.
func (c *Conn) resume() {
	c.p.mu.Lock()
	defer c.p.mu.Unlock()
	c.mu.Lock()
	c.unstall()
	c.mu.Unlock()
	c.advance()
}
