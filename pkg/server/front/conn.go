package front

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/internal/tuning"
	"github.com/zkctl/zkctl/internal/wire/apps"
	"github.com/zkctl/zkctl/pkg/server/internal/account"
	"github.com/zkctl/zkctl/pkg/server/internal/drops"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/nonblock"
	"github.com/zkctl/zkctl/pkg/server/pipeline"
)

// Limits for the queued output of one client, in bytes. Above softQueue its requests wait.
// Events cannot wait: if they add more than hardQueue to that, the connection is closed. The
// size of one answer is not limited.
const (
	softQueue = 1 << 20
	hardQueue = 128 << 20
)

const (
	largeBuffer = 2 << 20 // see readLarge
	readBuffer  = 4 << 10
	keepBuffer  = 16 << 10    // larger buffers are not reused
	keepParts   = 64          // nor are longer lists of parts
	maxDirect   = 256 << 10   // the most that Write sends itself
	wordLinger  = time.Second // how long to wait for further bytes after a four-letter word
)

// The stages of a connection.
const (
	stageSilent   int32 = iota // it has sent nothing
	stageAsking                // it has sent a four-letter word
	stageAnswered              // the word was answered
	stageClient                // it has begun a handshake
)

// A conn is a client's TCP connection. One goroutine reads from it, and writes the replies to
// these requests. Another one writes while there is more output.
type conn struct {
	s      *Server
	raw    net.Conn  // TCP
	nc     net.Conn  // used to read and write: raw, or secure
	secure *tls.Conn // nil without TLS
	ip     netip.Addr
	pc     *pipeline.Conn
	tally  *account.Conn // nil before the handshake

	// Only for the reader.
	input      input
	refusal    error     // why it may only ask a word; nil if it may have a session
	extra      bool      // it is beyond a limit of connections, and does not count for it
	deadline   time.Time // for reads
	source     lendable  // nil if the connection cannot be lent to a poller
	loneWrites int       // see lendAfter
	fullReads  int       // see widenAfter

	// For a restart in place; see pause.go.
	interrupted bool        // a pause has ended a read; only for the reader
	parked      atomic.Bool // the reader has stopped, and has left unread
	unread      []byte
	unsent      []byte // written with mu locked

	stage    atomic.Int32     // one of the stages
	direct   *nonblock.Writer // nil with TLS
	progress progress

	mu            sync.Mutex
	changed       sync.Cond // after a write, and when closing or failed is set
	queued        batch
	sending       batch // what is being written
	spare         batch // empty, to replace queued
	counted       int64 // this connection's part of outputLimit.bytes
	countedExcess int64 // and of outputLimit.excess
	turn          turn
	writeDeferred bool   // the reader will call flush
	writing       bool   // a goroutine is writing, or will
	shrinking     bool   // see shrinkLater
	closing       bool   // close the connection after the output was written
	failed        bool   // writes are impossible
	resume        func() // to be called when the output is not full any more; may be nil
}

func newConn(s *Server, nc net.Conn, ip netip.Addr) *conn {
	c := &conn{s: s, raw: nc, nc: nc, ip: ip}
	c.changed.L, c.input = &c.mu, input{Reader: nonblock.NewReader(nc), c: c}
	c.source, _ = c.input.Reader.(lendable)
	return c
}

// run serves the connection until it ends.
func (c *conn) run(ctx context.Context) {
	defer c.end()
	r, head, ok := c.begin(ctx)
	if c.park(ctx) {
		return
	}
	if ok && c.s.cfg.IsWord != nil && c.s.cfg.IsWord(string(head[:])) {
		c.stage.Store(stageAsking)
		more := c.afterWord(r)
		if c.answerLongWord(string(head[:]), more) {
			return
		}
		if answer := c.s.cfg.Word(string(head[:]), more); answer != nil {
			c.noteWord(string(head[:]), answer)
			c.answerWord(r, answer)
		}
		return
	}
	if c.extra || ok && c.refusal != nil {
		c.s.refuse(c.nc, c.refusal)
	}
	if !ok || c.refusal != nil {
		return
	}
	if n := binary.BigEndian.Uint32(head[:]); n <= uint32(min(readBuffer, c.s.cfg.MaxFrame)) { // the end of a term would close it from now on
		if _, err := r.Peek(int(n)); c.keepUnread(err, r, head[:]) != nil && c.park(ctx) {
			return
		}
	}
	c.beginClient()
	c.endClient(ctx, c.serve(ctx, r, head))
}

func (c *conn) end() {
	_ = c.nc.Close()
	c.s.unregister(c)
}

// beginClient makes the connection known to the pipeline.
func (c *conn) beginClient() {
	c.tally = c.s.account().Conn(c.ip)
	c.pc = c.s.p.NewConn(c, pipeline.Client{Remote: c.nc.RemoteAddr().String(), IP: c.ip.String(), Certificates: c.certificates(), Secure: c.secure != nil})
	c.stage.Store(stageClient)
}

// endClient handles the error with which the reader has stopped.
func (c *conn) endClient(ctx context.Context, err error) {
	parked := c.park(ctx)
	c.noteEnd(err)
	c.pc.Work()
	c.pc.Close()
	c.pc.Unreserve()
	c.waitWritten()
	if !parked {
		c.logEnd(err)
	}
}

// begin opens the connection, and reads a word or the length of a handshake.
func (c *conn) begin(ctx context.Context) (r *bufio.Reader, head [4]byte, ok bool) {
	if c.extra {
		defer time.AfterFunc(extraPatience, func() { _ = c.raw.Close() }).Stop()
	}
	r, err := c.open(ctx)
	if err != nil {
		if !c.interrupted {
			c.noteNotOpened(err)
			c.logOpen(err)
		}
		return nil, head, false
	}
	c.countWithoutTLS()
	c.setDeadline(c.s.cfg.SilentTimeout)
	n, err := io.ReadFull(r, head[:])
	if err != nil {
		c.countEnd(c.keepUnread(err, r, head[:n]))
	}
	return r, head, err == nil
}

// answerWord writes an answer. It then reads what the client may have sent after its word,
// such as a newline: if unread bytes remain when the connection is closed, TCP discards the
// answer.
func (c *conn) answerWord(r io.Reader, answer []byte) {
	err := c.send(answer)
	c.s.answered(c)
	if err != nil {
		return
	}
	if half, ok := c.nc.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		c.setDeadline(wordLinger)
		_, _ = io.Copy(io.Discard, io.LimitReader(r, readBuffer))
	}
}

// logEnd logs why the server closed a connection, or at debug level that the client closed
// it.
func (c *conn) logEnd(err error) {
	log := c.s.cfg.Logger
	switch ours, silent := c.countEnd(err); {
	case silent:
		log.Info("client was silent for longer than its session timeout", "client", c.nc.RemoteAddr().String(), "session", fmt.Sprintf("0x%x", uint64(c.pc.Session())))
	case ours:
		if c.pc.Session() != 0 || errors.As(err, new(drops.Ahead)) { // other protocols look like large handshakes
			c.s.cfg.Drops.Add(time.Now(), c.ip, err)
		}
		log.Info("connection closed", "client", c.nc.RemoteAddr().String(), "why", err)
	default:
		log.Debug("client gone", "client", c.nc.RemoteAddr().String())
	}
}

// countEnd counts a connection that ended with err. ours means that the server closed it,
// silent that it did so because the client was silent.
func (c *conn) countEnd(err error) (ours, silent bool) {
	guards := c.s.p.Stats().Guards
	var ne net.Error
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		guards.ConnectionsDropped.Add(1)
		return false, false
	case err == nil, errors.Is(err, net.ErrClosed), errors.Is(err, context.Canceled):
		return false, false
	case errors.As(err, &ne) && ne.Timeout():
		guards.ConnectionsExpired.Add(1)
		return true, true
	}
	return true, false
}

// setDeadline limits the time until the next bytes arrive. A client may be silent for a
// sixteenth longer than d, so that most requests need not change the deadline.
func (c *conn) setDeadline(d time.Duration) {
	if d <= 0 {
		return
	}
	now := time.Now()
	if end := now.Add(d); end.After(c.deadline) || c.deadline.Sub(end) > d/16 {
		c.deadline = end.Add(d / 16)
		_ = c.nc.SetReadDeadline(c.deadline)
	}
}

// serve reads the handshake and then all requests.
func (c *conn) serve(ctx context.Context, r *bufio.Reader, head [4]byte) error {
	frame, err := c.readBody(r, head, nil)
	if err != nil {
		return err
	}
	c.s.p.Metrics().BytesReceived.Add(int64(len(head) + len(frame)))
	if err := c.pc.Connect(ctx, frame); err != nil {
		return err
	}
	c.flush()
	if c.secure == nil {
		c.writeDirectly()
	}
	return c.serveRequests(r)
}

// serveRequests reads the requests of a client with a session.
func (c *conn) serveRequests(r *bufio.Reader) (err error) {
	c.pc.WillWork()
	var head [4]byte
	var buf []byte
	narrow := r
	for {
		first := !wholeFrame(r)
		if first {
			c.flush()
			c.pc.Work()
		}
		if err := c.pause(); err != nil {
			return err
		}
		if r.Buffered() == 0 && (r != narrow || cap(buf) > smallBuffer) {
			if idle, err := c.idles(r); err != nil {
				return c.keepUnread(err, r)
			} else if idle {
				r, buf = narrow, nil
			}
		}
		if first && !wholeFrame(r) { // otherwise nothing is read from the socket
			c.setDeadline(c.pc.SessionTimeout())
		}
		if n, err := io.ReadFull(r, head[:]); err != nil {
			return c.keepUnread(err, r, head[:n])
		}
		if buf, err = c.readBody(r, head, buf); err != nil {
			return c.keepUnread(err, r, head[:], buf)
		}
		if first && wholeFrame(r) {
			more, _ := r.Peek(r.Buffered()) // no error: these bytes are there
			c.pc.Expect(buf, more)
			r = c.widen(r, buf)
		}
		c.deferWrites()
		c.s.p.Metrics().BytesReceived.Add(int64(len(head) + len(buf)))
		if err := c.pc.Request(buf); err != nil {
			return err
		}
		if err := c.considerLending(r, buf, first && r.Buffered() == 0); err != nil {
			return err
		}
		if len(buf) > c.s.reserveAbove {
			buf = nil // the pipeline keeps it
		}
	}
}

// wholeFrame reports whether the next request is buffered completely. Its reply can then be
// sent together with the previous ones.
func wholeFrame(r *bufio.Reader) bool {
	if r.Buffered() < 4 {
		return false
	}
	head, err := r.Peek(4)
	return err == nil && uint64(r.Buffered()-4) >= uint64(binary.BigEndian.Uint32(head))
}

// readBody reads the rest of a frame, into buf if that is large enough. With an error, it returns what it has read.
func (c *conn) readBody(r *bufio.Reader, head [4]byte, buf []byte) ([]byte, error) {
	n := int32(binary.BigEndian.Uint32(head[:]))
	if n < 0 || int(n) > c.s.cfg.MaxFrame {
		c.noteTooLarge(r, head)
		return nil, fmt.Errorf("%w: %w", jute.ErrMalformed, drops.TooLarge{Size: int(n), Limit: c.s.cfg.MaxFrame})
	}
	if int(n) > c.s.reserveAbove {
		return c.readLarge(r, int(n))
	}
	if cap(buf) < int(n) {
		buf = make([]byte, max(int(n), 256))
	}
	got, err := io.ReadFull(r, buf[:n])
	return buf[:got], err
}

// readLarge reserves memory for a large frame and reads it. The buffer is allocated when the
// frame has begun to arrive. Beyond largeBuffer, it grows as the bytes arrive.
func (c *conn) readLarge(r *bufio.Reader, n int) ([]byte, error) {
	if err := c.pc.Reserve(n, func() { _ = c.nc.Close() }); err != nil {
		return nil, err
	}
	c.setDeadline(cmp.Or(c.pc.SessionTimeout(), c.s.cfg.SilentTimeout)) // Reserve may have waited
	if _, err := r.Peek(min(n, readBuffer)); err != nil {
		return nil, err
	}
	frame := c.s.p.FrameBuffer(min(n, largeBuffer))
	for have := 0; ; {
		if got, err := io.ReadFull(r, frame[have:]); err != nil {
			return frame[:have+got], err
		}
		if have = len(frame); have == n {
			return frame, nil
		}
		more := make([]byte, min(n, 4*have))
		copy(more, frame)
		frame = more
	}
}

// pause delays the next request while the server has too many outstanding requests, or
// while its answers wait for the client or for memory.
func (c *conn) pause() error {
	if limit := c.s.cfg.OutstandingLimit; limit > 0 && c.s.p.Crowded(limit) {
		c.s.cfg.Tuning.Reach(tuning.Outstanding)
		c.flush()
		c.pc.Work()
		c.pc.WaitAnswered(limit)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.mustPause() {
		c.writeDeferred = false
		c.startWriter()
		c.mu.Unlock()
		c.pc.Work()
		c.mu.Lock()
		if c.mustPause() {
			c.changed.Wait()
		}
	}
	if c.failed || c.closing {
		return net.ErrClosed
	}
	return nil
}

// Frame implements [pipeline.Output].
func (c *conn) Frame(f func([]byte) []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closing || c.failed {
		return
	}
	q := &c.queued
	if c.countedExcess > hardQueue {
		c.tally.Ends(apps.Note{Kind: apps.SlowReader})
		c.fail()
		go c.countSlowReader("the client is too far behind with its watch events") // the tree may be locked
		return
	}
	at, before, full := len(q.buf), q.size(), c.outputFull()
	q.buf = f(append(q.buf, 0, 0, 0, 0))
	binary.BigEndian.PutUint32(q.buf[at:], uint32(q.size()-before-4))
	if full {
		q.excess += len(q.buf) - at
	}
	if full || len(q.buf) > minCounted {
		c.updateCounted()
	}
	c.startWriter()
}

// Close implements [pipeline.Output].
func (c *conn) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closing, c.writeDeferred = true, false
	c.startWriter()
	c.changed.Broadcast()
}

// startWriter starts a writer if one is needed; c.mu is locked.
func (c *conn) startWriter() {
	if c.writing || c.writeDeferred || c.failed || len(c.queued.buf) == 0 && !c.closing {
		return
	}
	c.writing = true
	if c.direct != nil && !c.closing && c.s.p.WriteLater(c) {
		return
	}
	go c.writeAll()
}

// writeAll writes until no output is queued.
func (c *conn) writeAll() {
	for c.write() {
	}
}

// deferWrites leaves all writes to the reader, until it calls flush.
func (c *conn) deferWrites() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writeDeferred = true
}

// flush writes the queued output, unless another goroutine is writing. Output that is
// queued in the meantime is left to a writer, so that the reader can continue to read.
func (c *conn) flush() {
	c.mu.Lock()
	c.writeDeferred = false
	if c.writing || c.failed || len(c.queued.buf) == 0 {
		c.mu.Unlock()
		return
	}
	c.writing = true
	c.mu.Unlock()
	if c.pc.Working() { // the writes of all clients would wait for this one
		c.Write()
	} else if c.write() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.writing = false
		c.startWriter()
	}
}

// write writes the queued output. The caller has set writing. If there is more output,
// write returns true; otherwise it resets writing.
func (c *conn) write() (more bool) {
	c.mu.Lock()
	rest := c.take()
	if len(c.sending.parts) > 0 {
		pieces := c.sending.pieces()
		c.mu.Unlock()
		if c.direct != nil {
			if pieces = c.direct.WritePieces(pieces); len(pieces) == 0 {
				return c.written(nil)
			}
		}
		return c.written(c.send(pieces...))
	}
	c.mu.Unlock()
	var err error
	if c.direct != nil {
		var n int
		n, err = c.direct.Write(rest)
		rest = rest[n:]
	}
	if err == nil && len(rest) > 0 {
		err = c.send(rest)
	}
	return c.written(err)
}

// take starts a write of the queued output, and returns its buffer; c.mu is locked.
func (c *conn) take() []byte {
	c.sending, c.queued, c.spare = c.queued, c.spare, batch{}
	return c.sending.buf
}

// written handles the end of a write. If there is more output, written returns true;
// otherwise it resets writing.
func (c *conn) written(err error) (more bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	counted := c.counted > 0 || c.sending.shared > 0
	c.spare = c.sending.release()
	if counted {
		c.updateCounted()
	}
	if err != nil {
		c.fail()
	}
	c.changed.Broadcast()
	if c.resume != nil && !c.outputFull() {
		go c.resume()
		c.resume = nil
	}
	if len(c.queued.buf) > 0 && !c.failed {
		return true
	}
	if c.progress.busy.Load() != 0 {
		c.progress.busy.Store(0)
		c.progress.unread.Store(0)
	}
	c.writing = false
	c.shrinkLater()
	if c.closing || c.failed {
		c.closeWritten() // this also ends the reader
	}
	return false
}

// fail closes the connection without writing the queued output; c.mu is locked.
func (c *conn) fail() {
	c.dropOutput()
	_ = c.raw.Close()
	c.changed.Broadcast()
}

// dropOutput drops the output, and all that follows; c.mu is locked.
func (c *conn) dropOutput() {
	c.failed = true
	c.queued.release()
	c.sending.release()
	c.updateCounted()
}

// waitWritten returns when the output that was queued before Close has been written, or
// cannot be written. After that nothing is written, even if Close is called again: the end
// of the session may be applied later and close the connection once more.
func (c *conn) waitWritten() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.writing {
		c.changed.Wait()
	}
	c.dropOutput()
}
