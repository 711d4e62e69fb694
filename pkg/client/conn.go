package client

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// A conn is one connection of a client. A goroutine writes, and another one reads.
type conn struct {
	c        *Client
	nc       net.Conn
	r        *bufio.Reader
	signal   chan struct{} // wakes the writer
	ended    chan struct{}
	once     sync.Once
	readOnly bool  // the server has no quorum
	err      error // why the connection ended; valid after ended is closed

	// Guarded by Client.mu:
	pending []*call // sent and not answered, in the order of their xids
	auths   []*call // the same for credentials, which the server answers out of order
	pings   []*call // the same for pings; nobody waits for those that keep the session
	xid     int32
	// ending is set after the server has refused an unknown operation. Servers of version 3.4 close the connection then, and
	// a write that is sent meanwhile would be lost without a word. So nothing is sent, and the client connects again.
	ending bool
	known  map[proto.Op]bool // the operations that are newer than version 3.4, and that this server has answered
}

func newConn(c *Client, nc net.Conn) *conn {
	return &conn{
		c: c, nc: nc, r: bufio.NewReaderSize(nc, 32<<10), signal: make(chan struct{}, 1), ended: make(chan struct{}),
		known: make(map[proto.Op]bool),
	}
}

func (k *conn) wake() {
	select {
	case k.signal <- struct{}{}:
	default:
	}
}

// fail ends the connection.
func (k *conn) fail(err error) {
	k.once.Do(func() {
		k.err = err
		close(k.ended)
		_ = k.nc.Close()
	})
}

// writeAll sends the queued requests until the connection ends, and a ping when there was no request for a while.
func (k *conn) writeAll(interval time.Duration) {
	w := bufio.NewWriterSize(k.nc, 32<<10)
	idle := time.NewTimer(interval)
	defer idle.Stop()
	var batch []*call
	for {
		quiet := false
		select {
		case <-k.ended:
			return
		case <-k.signal:
		case <-idle.C:
			quiet = true
		}
		var ping bool
		batch, ping = k.take(batch[:0], quiet)
		for _, r := range batch {
			_, _ = w.Write(r.frame) // Flush returns the same error
		}
		if ping {
			_, _ = w.Write(pingFrame)
		}
		if err := w.Flush(); err != nil {
			k.fail(err)
			return
		}
		clear(batch)
		if ping || len(batch) > 0 {
			idle.Reset(interval)
		}
	}
}

var pingFrame = proto.RequestHeader{Xid: proto.XidPing, Op: proto.OpPing}.Append([]byte{0, 0, 0, 8})

// goesAlone reports whether the server may not know the operation of r. An Apache server refuses such a request before it
// answers earlier ones, and then closes the connection. So no other request may be pending at the same time. The caller holds
// Client.mu.
func (k *conn) goesAlone(r *call) bool {
	return r.op > proto.OpMulti && r.op != proto.OpAuth && !k.known[r.op]
}

// take moves the queued requests that can be sent to the pending ones, and appends them to batch. It reports whether to send a
// ping, which is if quiet is set and there are none.
func (k *conn) take(batch []*call, quiet bool) ([]*call, bool) {
	k.c.mu.Lock()
	defer k.c.mu.Unlock()
	now := time.Now()
	if k.ending {
		return batch, false
	}
	taken := 0
	for _, r := range k.c.queue {
		if len(k.pending) > 0 && (k.goesAlone(r) || k.goesAlone(k.pending[0])) {
			break
		}
		taken++
		r.sent, r.at = true, now
		switch r.op {
		case proto.OpAuth:
			r.xid = proto.XidAuth
			k.auths = append(k.auths, r)
		case proto.OpPing:
			r.xid = proto.XidPing
			k.pings = append(k.pings, r)
		default:
			if k.xid++; k.xid <= 0 {
				k.xid = 1
			}
			r.xid = k.xid
			k.pending = append(k.pending, r)
		}
		binary.BigEndian.PutUint32(r.frame, uint32(len(r.frame)-4))
		binary.BigEndian.PutUint32(r.frame[4:], uint32(r.xid))
		binary.BigEndian.PutUint32(r.frame[8:], uint32(r.op))
		batch = append(batch, r)
	}
	k.c.queue = slices.Delete(k.c.queue, 0, taken)
	if quiet = quiet && len(batch) == 0; quiet {
		k.pings = append(k.pings, &call{at: now, abandoned: true, done: make(chan struct{})})
	}
	return batch, quiet
}

// readAll handles answers and events until the connection ends.
func (k *conn) readAll(patience time.Duration) {
	for {
		// The server answers pings, so it never is silent for longer.
		if err := k.nc.SetReadDeadline(time.Now().Add(patience)); err != nil {
			k.fail(err)
			return
		}
		frame, tooLarge, err := k.readAnswer(patience)
		if err == nil {
			err = k.handle(frame, tooLarge)
		}
		if err != nil {
			k.fail(err)
			return
		}
	}
}

// handle processes one frame from the server. If tooLarge is set, the frame has only its header.
func (k *conn) handle(frame []byte, tooLarge error) error {
	var h proto.ReplyHeader
	d := jute.NewDecoder(frame)
	if h.Decode(d); d.Err() != nil {
		return d.Err()
	}
	switch h.Xid {
	case proto.XidEvent:
		var e proto.WatcherEvent
		if e.Decode(d); d.Err() != nil {
			return cmp.Or(tooLarge, d.Err())
		}
		k.c.event(h.Zxid, e)
		return nil
	case proto.XidPing:
		k.pong()
		return nil
	case proto.XidSetWatches:
		return h.Err.Err()
	}
	r, last, err := k.answered(h, tooLarge)
	if err != nil {
		return err
	}
	if r.op == proto.OpCloseSession {
		k.c.cancel(ErrClosed)
	}
	r.reply = frame[proto.ReplyHeaderSize:]
	r.finish(cmp.Or(tooLarge, h.Err.Err()))
	if last {
		return errUnknownRequest
	}
	return nil
}

// pong notes the answer to the oldest ping.
func (k *conn) pong() {
	k.c.mu.Lock()
	defer k.c.mu.Unlock()
	if len(k.pings) > 0 {
		k.c.heard(k.pings[0].at)
		close(k.pings[0].done)
		k.pings = slices.Delete(k.pings, 0, 1)
	}
}

// heard notes that the request sent at t was answered. The caller holds c.mu.
func (c *Client) heard(t time.Time) {
	if t.After(c.answered) {
		c.answered = t
	}
}

var errUnknownRequest = errors.New("the server has refused an unknown request")

// answered removes the call that h answers from those pending, and registers its watch. It reports whether the connection
// ends with this answer.
func (k *conn) answered(h proto.ReplyHeader, tooLarge error) (r *call, last bool, err error) {
	k.c.mu.Lock()
	defer k.c.mu.Unlock()
	list := &k.pending
	if h.Xid == proto.XidAuth {
		list = &k.auths
	}
	if len(*list) == 0 || (*list)[0].xid != h.Xid {
		return nil, false, fmt.Errorf("the server answered request %d, which is not the next one", h.Xid)
	}
	r = (*list)[0]
	(*list)[0] = nil
	if *list = (*list)[1:]; len(*list) == 0 {
		*list = nil
	}
	if k.goesAlone(r) {
		k.known[r.op] = true // after a refusal, the connection is not used again
	}
	if len(k.pending) == 0 && len(k.c.queue) > 0 {
		k.wake()
	}
	k.c.heard(r.at)
	if h.Zxid > 0 && h.Xid != proto.XidAuth { // that answer may overtake events
		k.c.lastZxid = h.Zxid
	}
	k.ending = k.ending || h.Err == proto.ErrUnimplemented
	k.c.watches.stay = k.c.watches.stay || r.op == proto.OpRemoveWatches && h.Err == proto.ErrUnimplemented
	if r.auth != nil && h.Err == proto.OK {
		k.c.auth = append(k.c.auth, *r.auth)
	}
	if r.watch != nil {
		k.c.watches.arrived(r, cmp.Or(tooLarge, h.Err.Err()))
	}
	return r, k.ending && len(k.pending)+len(k.auths) == 0, nil
}
