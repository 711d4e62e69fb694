package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// frameHead is the size of what precedes the body of a request: its length, the xid and the operation.
const frameHead = 12

// A call is one request.
type call struct {
	op    proto.Op
	frame []byte // with space for the head; nil means no body
	write bool   // must not be repeated
	xid   int32

	// watch is registered when the server has answered. The server is asked to set it in the request.
	watch *Watch
	on    string // the full path of watch
	auth  *Auth  // credentials to keep if the server accepts them

	sent      bool // guarded by Client.mu, as abandoned
	abandoned bool // the caller does not wait any more
	losses    int  // connections that ended before the answer
	at        time.Time
	reply     []byte // without the header
	err       error
	done      chan struct{}
}

// newCall returns a call whose frame has space for its head. The caller appends the body to it.
func newCall(op proto.Op, size int) *call {
	return &call{op: op, frame: make([]byte, frameHead, frameHead+size)}
}

// do sends a request and waits for the answer.
func (c *Client) do(ctx context.Context, r *call) (*jute.Decoder, error) {
	if err := ctx.Err(); err != nil {
		return nil, context.Cause(ctx)
	}
	r.done = make(chan struct{})
	if err := c.enqueue(r); err != nil {
		return nil, err
	}
	return c.await(ctx, r)
}

// start sends a read without waiting for the answer.
func (c *Client) start(r *call) {
	r.done = make(chan struct{})
	if err := c.enqueue(r); err != nil {
		r.finish(err)
	}
}

// await waits for the answer to a request.
func (c *Client) await(ctx context.Context, r *call) (*jute.Decoder, error) {
	select {
	case <-r.done:
		if r.write && errors.Is(r.err, ErrReplyTooLarge) {
			return nil, &unanswered{err: r.err, write: true}
		}
		if r.err != nil {
			return nil, r.err
		}
		return jute.NewDecoder(r.reply), nil
	case <-ctx.Done():
		err := c.abandon(ctx, r)
		if r.watch != nil { // the answer may have come at the same moment
			r.watch.Close()
		}
		return nil, err
	}
}

// enqueue passes a request to the writer.
func (c *Client) enqueue(r *call) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return c.err
	}
	c.enqueueLocked(r)
	return nil
}

func (c *Client) enqueueLocked(r *call) {
	if r.frame == nil {
		r.frame = make([]byte, frameHead)
	}
	if r.watch != nil {
		c.watches.at(r.on).arriving++
	}
	c.queue = append(c.queue, r)
	if c.conn != nil {
		c.conn.wake()
	}
}

// abandon returns the error for a request whose context has ended.
func (c *Client) abandon(ctx context.Context, r *call) error {
	c.mu.Lock()
	r.abandoned = true
	sent := r.sent
	if i := slices.Index(c.queue, r); i >= 0 {
		c.queue = slices.Delete(c.queue, i, i+1)
		c.watches.arrived(r, nil)
	}
	c.mu.Unlock()
	if !sent {
		return c.notConnected(ctx)
	}
	return &unanswered{err: context.Cause(ctx), write: r.write}
}

// unanswered is the error of a request that was sent and got no answer.
type unanswered struct {
	err   error
	write bool
}

func (e *unanswered) Error() string { return "no answer: " + e.err.Error() }
func (e *unanswered) Unwrap() error { return e.err }

// finish ends a call. The caller must not hold c.mu.
func (r *call) finish(err error) {
	r.err = err
	close(r.done)
}

// wrap returns err with the operation and the path, which are as the caller of the package knows them.
func wrap(op, path string, err error) error {
	if err == nil {
		return nil
	}
	e := &Error{Op: op, Path: path, Err: err}
	var u *unanswered
	if errors.As(err, &u) {
		e.Maybe = u.write
	}
	return e
}
