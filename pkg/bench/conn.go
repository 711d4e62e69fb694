package bench

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// kind tells what a request is for.
type kind uint8

const (
	read    kind = iota // measured
	write               // measured
	service             // not measured, such as a directory for new znodes
)

// request is a request without an answer.
type request struct {
	at    int64 // when it was sent, or with a rate, when it was to be sent
	kind  kind
	multi bool
}

// conn is a connection that is replaced when it ends. Its reader, the pacer and the watchdog send requests.
type conn struct {
	b  *Bench
	id int

	mu      sync.Mutex
	nc      net.Conn // nil while there is none
	server  string
	raw     syscall.RawConn // of nc; nil with TLS
	tryOnce func(fd uintptr) bool
	sent    int // what tryOnce has written, or -1
	busy    bool
	out     []byte // requests that are not written yet
	answers frames

	load *load // what to send; nil: nothing
	next int64 // with a rate: the number of the next request of this connection
	// The requests without an answer, the oldest first, are a ring.
	ring        []request
	first, open int
	xid         int32
	// quiet is when the server last answered, or when it got the first request after that; asked is when the last request was sent.
	quiet, asked int64

	session  int64
	password []byte
	zxid     int64
	timeout  time.Duration // of the session

	random  uint64
	dir     int // the number of the directory for new znodes, 0 before the first
	made    int // how many znodes it has
	watches watcher
}

// newConn returns connection number id, which is not connected yet.
func newConn(b *Bench, id int) *conn {
	c := &conn{b: b, id: id, ring: make([]request, 1), random: rand.Uint64() | 1, password: make([]byte, proto.PasswordSize)}
	c.tryOnce = func(fd uintptr) bool {
		c.sent, _ = syscall.Write(int(fd), c.out) // an error shows again when the rest is written
		return true
	}
	return c
}

// draw returns a number below n (xorshift64*).
func (c *conn) draw(n int) int {
	c.random ^= c.random >> 12
	c.random ^= c.random << 25
	c.random ^= c.random >> 27
	return int((c.random * 0x2545F4914F6CDD1D >> 33) % uint64(n))
}

// run keeps the connection open until ctx ends.
func (c *conn) run(ctx context.Context) {
	servers := c.b.cfg.Client.Servers
	pause, failed := time.Duration(0), 0
	for try := c.id; ctx.Err() == nil; try++ {
		server := servers[try%len(servers)]
		err := c.connect(ctx, server)
		if err == nil {
			began := time.Now()
			c.b.connected.Add(1)
			err = c.readAll()
			c.b.connected.Add(-1)
			c.lose(err)
			pause, failed = 0, 0
			if time.Since(began) < shortLife && ctx.Err() == nil {
				time.Sleep(shortLife) // the server may refuse the requests again and again
			}
			continue
		}
		if ctx.Err() != nil {
			return
		}
		c.refuse(fmt.Errorf("%s: %w", server, err))
		if failed++; failed%len(servers) == 0 { // all have failed
			pause = min(max(2*pause, 10*time.Millisecond), time.Second)
			select {
			case <-ctx.Done():
			case <-time.After(pause/2 + rand.N(pause)):
			}
		}
	}
}

// shortLife is how long a connection lasts if the server accepts its requests. Others are not replaced at once.
const shortLife = 20 * time.Millisecond

// refuse records that a server did not accept the connection.
func (c *conn) refuse(err error) {
	c.b.connErr.Store(&err)
	c.mu.Lock()
	l := c.load
	c.mu.Unlock()
	if now := c.b.now(); l != nil && now >= l.from.Load() && now < l.to.Load() {
		l.fail("not connected", 1, err.Error())
	}
}

// connect opens a connection, and continues the session or opens one.
func (c *conn) connect(ctx context.Context, server string) error {
	select { // a server has to accept all connections that are opened at once
	case c.b.dials <- struct{}{}:
		defer func() { <-c.b.dials }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, c.b.cfg.Timeout)
	defer cancel()
	nc, err := c.b.cfg.Client.Dial(ctx, "tcp", server)
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = nc.SetDeadline(time.Unix(1, 0)) })
	err = c.greet(ctx, nc, server)
	if !stop() {
		err = context.Cause(ctx)
	}
	if err != nil {
		_ = nc.Close()
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if ctx.Err() != nil { // leave has not seen this connection
		_ = nc.Close()
		return context.Cause(ctx)
	}
	c.nc, c.server, c.raw, c.busy, c.out, c.answers = nc, server, nil, false, c.out[:0], frames{}
	if tcp, ok := nc.(*net.TCPConn); ok {
		c.raw, _ = tcp.SyscallConn() // it never fails for an open connection
	}
	c.asked = c.b.now()
	c.fill(c.asked)
	c.flush()
	return nil
}

// greet opens or continues the session, and authenticates.
func (c *conn) greet(ctx context.Context, nc net.Conn, server string) error {
	session, err := hello(nc, proto.ConnectRequest{
		LastZxidSeen: c.zxid, Timeout: int32(sessionTimeout.Milliseconds()), SessionID: c.session, Password: c.password, HasReadOnly: true,
	})
	if errors.Is(err, errNoSession) {
		c.session, c.password = 0, make([]byte, proto.PasswordSize) // the next server opens another one
	}
	if err != nil {
		return err
	}
	c.session, c.password = session.SessionID, session.Password
	c.mu.Lock()
	c.timeout = time.Duration(session.Timeout) * time.Millisecond
	c.mu.Unlock()
	return c.b.authenticate(ctx, nc, server)
}

// errNoSession is the answer of a server that does not know the session any more.
var errNoSession = errors.New("the session has expired")

// hello sends the first request of a connection.
func hello(nc net.Conn, r proto.ConnectRequest) (proto.ConnectResponse, error) {
	var session proto.ConnectResponse
	answer, err := exchange(nc, r.Append(nil))
	if err != nil {
		return session, err
	}
	d := jute.NewDecoder(answer)
	session.Decode(d)
	if session.SessionID == 0 && d.Err() == nil {
		return session, errNoSession
	}
	return session, d.Err()
}

// exchange sends a request and waits for its answer. Events do not come in between.
func exchange(nc net.Conn, body []byte) ([]byte, error) {
	if _, err := nc.Write(append(jute.AppendInt(nil, int32(len(body))), body...)); err != nil {
		return nil, err
	}
	return readFrame(nc)
}

// readAll handles answers until the connection ends.
func (c *conn) readAll() error {
	c.mu.Lock()
	nc, raw := c.nc, c.raw
	c.mu.Unlock()
	if raw == nil {
		buf := make([]byte, 16<<10)
		for {
			n, err := nc.Read(buf)
			if err == nil {
				err = c.handle(buf[:n])
			}
			if err != nil {
				return err
			}
		}
	}
	// The function is called when data has arrived. A Read of nc would first try in vain to read, which costs a system call
	// for each answer.
	var end error
	err := raw.Read(func(fd uintptr) bool {
		buf := readBuffers.Get().(*[readSize]byte)
		defer readBuffers.Put(buf)
		for {
			n, err := syscall.Read(int(fd), buf[:])
			switch {
			case errors.Is(err, syscall.EINTR):
				continue
			case errors.Is(err, syscall.EAGAIN):
				return false
			case err != nil:
				end = err
			case n == 0:
				end = errClosed
			default:
				end = c.handle(buf[:n])
			}
			if end != nil {
				return true
			}
			// Usually, a short read means that nothing is left. But if the server has closed the connection before the read, there
			// is no further call.
			if n < len(buf) && !c.b.leaving.Load() {
				return false
			}
		}
	})
	return errors.Join(end, err)
}

// errClosed is the reason when a server closes the connection.
var errClosed = errors.New("the server closed the connection")

const readSize = 64 << 10

// readBuffers has buffers for connections whose answers are being read. The others need none.
var readBuffers = sync.Pool{New: func() any { return new([readSize]byte) }}

// handle takes answers, and sends the next requests.
func (c *conn) handle(b []byte) error {
	now := c.b.now()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.quiet = now
	for {
		head, rest, err := c.answers.next(b)
		if head == nil || err != nil {
			if err != nil {
				return err
			}
			break
		}
		if err := c.answer(head, now); err != nil {
			return err
		}
		b = rest
	}
	c.fill(now)
	c.flush()
	return nil
}

// answer handles the beginning of one answer.
func (c *conn) answer(head []byte, now int64) error {
	xid, code := int32(binary.BigEndian.Uint32(head[4:])), proto.Code(binary.BigEndian.Uint32(head[16:]))
	if zxid := int64(binary.BigEndian.Uint64(head[8:])); zxid > 0 {
		c.zxid = zxid
	}
	switch {
	case xid == proto.XidEvent:
		if c.load != nil && c.load.event != nil {
			c.load.event(c, now)
		}
		return nil
	case xid < 0:
		return nil
	case c.open == 0:
		return fmt.Errorf("an answer to request %d, which was not sent", xid)
	}
	if oldest := c.oldestXid(); xid != oldest {
		return fmt.Errorf("an answer to request %d instead of %d", xid, oldest)
	}
	r := c.ring[c.first]
	c.first = (c.first + 1) % len(c.ring)
	c.open--
	if r.multi && code == proto.OK && len(head) == headSize && int32(binary.BigEndian.Uint32(head[20:])) == int32(proto.OpError) {
		if code = proto.Code(binary.BigEndian.Uint32(head[25:])); code == proto.OK {
			code = proto.ErrRuntimeInconsistency // a later operation has failed
		}
	}
	c.load.answered(c, r, now, code)
	return nil
}

// oldestXid returns the xid of the oldest request without an answer.
func (c *conn) oldestXid() int32 {
	xid := c.xid - int32(c.open) + 1
	if xid <= 0 { // the numbers began again
		xid += math.MaxInt32
	}
	return xid
}

// begin appends the header of a request, which end completes. The caller holds c.mu.
func (c *conn) begin(op proto.Op) (start int) {
	if c.xid == math.MaxInt32 {
		c.xid = 0 // negative ones are reserved
	}
	c.xid++
	start = len(c.out)
	c.out = proto.RequestHeader{Xid: c.xid, Op: op}.Append(append(c.out, 0, 0, 0, 0))
	return start
}

// end completes a request.
func (c *conn) end(start int, r request) {
	binary.BigEndian.PutUint32(c.out[start:], uint32(len(c.out)-start-4))
	if c.open == 0 {
		c.quiet = c.b.now()
	}
	c.ring[(c.first+c.open)%len(c.ring)] = r
	c.open++
	c.asked = r.at
	if r.kind != service {
		c.next++
	}
}

// fill appends the requests that may be sent now. The caller holds c.mu.
func (c *conn) fill(now int64) {
	l := c.load
	if l == nil || c.nc == nil || l.send == nil {
		return
	}
	for c.open < len(c.ring) {
		at := now
		if l.interval > 0 {
			if at = l.planned(c); at > now {
				return
			}
		}
		if at >= l.to.Load() && !l.late || !l.send(c, at) {
			return
		}
	}
}

// flush writes the appended requests without waiting. If the connection does not take all of them, a goroutine writes the
// rest. The caller holds c.mu.
func (c *conn) flush() {
	if c.busy || c.nc == nil || len(c.out) == 0 {
		return
	}
	if c.raw != nil {
		c.sent = -1
		if c.raw.Write(c.tryOnce) == nil && c.sent == len(c.out) {
			c.out = c.out[:0]
			return
		}
	} else {
		c.sent = 0
	}
	rest := append([]byte(nil), c.out[max(c.sent, 0):]...)
	c.out, c.busy = c.out[:0], true
	nc := c.nc
	go func() {
		_, err := nc.Write(rest)
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.nc != nc {
			return // it has been replaced
		}
		if c.busy = false; err != nil {
			abort(nc)
			return
		}
		c.flush()
	}()
}

// watch sends a ping if the connection has been idle, and closes it if the server does not answer.
func (c *conn) watch(now int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.nc == nil:
	case c.open > 0 && now-c.quiet > int64(c.b.cfg.Timeout):
		abort(c.nc)
	case now-c.asked > int64(c.timeout/3):
		c.asked = now
		c.out = proto.RequestHeader{Xid: proto.XidPing, Op: proto.OpPing}.Append(jute.AppendInt(c.out, 8))
		c.flush()
	}
}

// lose counts the requests that got no answer on a connection that has ended.
func (c *conn) lose(err error) {
	now := c.b.now()
	c.mu.Lock()
	defer c.mu.Unlock()
	_ = c.nc.Close() // nobody reads any more
	if errors.Is(err, os.ErrDeadlineExceeded) && c.open > 0 && now-c.quiet > int64(c.b.cfg.Timeout) {
		err = fmt.Errorf("no answer for %v", c.b.cfg.Timeout)
	}
	c.nc, c.raw = nil, nil
	if c.load != nil {
		c.load.lost(c, now, fmt.Errorf("%s: %w", c.server, err))
	}
	c.first, c.open = 0, 0
	c.made = dirSize // the directory may not exist
}

// start gives the connection a load, with a number of requests that may be without an answer.
func (c *conn) start(l *load, window int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.load, c.next = l, 0
	if len(c.ring) != window {
		c.ring, c.first = make([]request, window), 0
	}
	c.fill(c.b.now())
	c.flush()
}

// kick sends what is due.
func (c *conn) kick() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fill(c.b.now())
	c.flush()
}

// idle reports whether the connection waits for no answer.
func (c *conn) idle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.open == 0
}

// leave asks the server to end the session, which also ends the connection.
func (c *conn) leave() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.nc == nil {
		return
	}
	c.load, c.ring, c.first, c.open = nil, make([]request, 1), 0, 0
	c.end(c.begin(proto.OpCloseSession), request{at: c.b.now(), kind: service})
	c.flush()
}

// drop closes the connection.
func (c *conn) drop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.nc != nil {
		abort(c.nc)
	}
}

// abort ends readAll, which closes the connection. Close would wait until readAll does not use it, and readAll may wait for
// c.mu.
func abort(nc net.Conn) { _ = nc.SetDeadline(time.Unix(1, 0)) }
