package front

import (
	"bufio"
	"errors"
	"os"
	"time"

	"github.com/zkctl/zkctl/internal/tuning"
)

// smallBuffer is the most that an idle connection keeps for a request, and for its answers.
const smallBuffer = 1 << 10

// idles waits briefly for the next request, and reports whether nothing has arrived. If something has, this
// was the read that the request needs anyway.
func (c *conn) idles(r *bufio.Reader) (bool, error) {
	c.setDeadline(min(tuning.KeepFor, c.pc.SessionTimeout()/16))
	_, err := r.Peek(1)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return true, nil
	}
	return false, err
}

// shrinkLater makes sure that large buffers for output are given back; c.mu is locked.
func (c *conn) shrinkLater() {
	if c.shrinking || cap(c.queued.buf)+cap(c.spare.buf) <= smallBuffer && cap(c.queued.parts)+cap(c.spare.parts) == 0 {
		return
	}
	c.shrinking = true
	time.AfterFunc(tuning.KeepFor, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.shrinking, c.spare = false, (batch{}); len(c.queued.buf) == 0 {
			c.queued = batch{}
		}
	})
}
