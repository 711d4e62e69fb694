package quorum

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/pkg/server/internal/tcploss"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/nonblock"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// link is a connection of the quorum port, to a learner or to the leader. The loop
// registers it by sid. Packets from a link that is no longer registered are dropped, so
// that an older term or connection cannot affect a newer one.
type link struct {
	sid  zab.Sid
	conn *timedConn
	in   *bufio.Reader
	out  *outbound
	old  bool // see learnerInfo

	direct  *nonblock.Writer // nil with TLS; only for whoever has set out.state
	scratch []byte           // likewise
	blocks  *blockWriter     // likewise; nil without checksums

	checksumsSent, readsBlocks bool // only for the reader, once it runs

	since                    time.Time
	received, sent, requests atomic.Int64 // packets; requests are of clients

	// queued observes how many packets the writer takes at once, and how long the first of
	// them waited. It is set before the goroutines start, or nil.
	queued func(n int, waited time.Duration)

	// Used by the loop only.
	syncing zab.Kind // how the learner is being brought up to date: Diff, Snap, or 0
	synced  bool     // NEWLEADER has been queued: the queue is limited from now on
	pace    pace
	loss    tcploss.Meter
	sampled time.Time // when loss took its last sample
	heard   time.Time // when bytes were last seen to arrive

	ownLeader  bool // it leads to a leader that is known to run zkctl; likewise
	ownLearner bool // the same for a learner

	questions questions // likewise
	treeLimit int64     // from the last probe of a learner; likewise

	sending atomic.Bool // a snapshot has been queued and is not written yet

	once sync.Once
}

const linkBuffer = 64 << 10

// newLink wraps a connection. In holds what was already read from it, or is nil.
func newLink(sid zab.Sid, conn *timedConn, in *bufio.Reader) *link {
	if in == nil {
		in = bufio.NewReaderSize(conn, linkBuffer)
	}
	return &link{sid: sid, conn: conn, in: in, out: newOutbound(), direct: nonblock.New(conn.Conn), since: time.Now()}
}

// close ends the link and its goroutines.
func (l *link) close() {
	l.once.Do(func() {
		l.out.close()
		_ = l.conn.Close()
	})
}

// timedConn limits the time of every read and write, and reports progress during the
// transfer of a snapshot, which may take long.
type timedConn struct {
	net.Conn
	timeout  atomic.Int64 // a time.Duration
	moved    func()       // reports progress; set before the link's goroutines start
	bulk     atomic.Bool  // a snapshot is being transferred
	arrived  atomic.Bool  // bytes were read since the loop last looked
	born     time.Time
	last     atomic.Int64 // age when bytes of one last moved; 0 is never
	reported atomic.Int64 // age when moved was last called; 0 is never

	// Only for the goroutine that reads.
	reader io.Reader
	readBy time.Time // the deadline that is set
}

func newTimedConn(conn net.Conn, timeout time.Duration) *timedConn {
	c := &timedConn{Conn: conn, reader: nonblock.NewReader(conn), born: time.Now()}
	c.timeout.Store(int64(timeout))
	return c
}

// age returns the age of the connection, in ns and never 0. It uses the monotonic clock, so
// changes of the system time do not matter.
func (c *timedConn) age() int64 { return int64(time.Since(c.born)) + 1 }

func (c *timedConn) deadline() time.Time {
	return time.Now().Add(time.Duration(c.timeout.Load()))
}

// Read reads within the timeout. While a snapshot is being sent, the other side need not
// send anything.
func (c *timedConn) Read(b []byte) (int, error) {
	for {
		c.extendRead()
		n, err := c.reader.Read(b)
		if last := c.last.Load(); errors.Is(err, os.ErrDeadlineExceeded) && last != 0 && c.age()-last < c.timeout.Load() {
			continue
		}
		c.arrived.Store(n > 0)
		c.noteProgress(n)
		return n, err
	}
}

// extendRead sets the deadline for a read. It may be a little later than the timeout requires, so
// that most reads need not change a timer.
func (c *timedConn) extendRead() {
	timeout := time.Duration(c.timeout.Load())
	spare := min(timeout/64, 20*time.Millisecond)
	if end := time.Now().Add(timeout); end.After(c.readBy) || c.readBy.Sub(end) > spare {
		c.readBy = end.Add(spare)
		_ = c.SetReadDeadline(c.readBy)
	}
}

// Write writes b in pieces, each within the timeout.
func (c *timedConn) Write(b []byte) (int, error) {
	written, size := 0, 4*linkBuffer
	if c.bulk.Load() {
		size = linkBuffer // its progress must be reported often
	}
	for {
		piece := b[written:min(len(b), written+size)]
		_ = c.SetWriteDeadline(c.deadline())
		n, err := c.Conn.Write(piece)
		c.noteProgress(n)
		if written += n; err != nil || written == len(b) {
			return written, err
		}
	}
}

// noteProgress records that n bytes were transferred, and reports it at most once every 50
// ms.
func (c *timedConn) noteProgress(n int) {
	const often = 50 * time.Millisecond
	if n <= 0 || !c.bulk.Load() {
		return
	}
	now, reported := c.age(), c.reported.Load()
	c.last.Store(now)
	if (reported == 0 || now-reported >= int64(often)) && c.reported.CompareAndSwap(reported, now) {
		c.moved()
	}
}

// outbound is the queue of packets to be written to a link.
type outbound struct {
	wake chan struct{} // has a value when the writer must look at the queue
	done chan struct{} // closed with the link

	mu     sync.Mutex
	state  writeState
	rest   []byte // what flush could not write; it comes before the items
	items  []outItem
	spare  []outItem // an empty slice to replace items
	first  time.Time // when the first item was queued
	bytes  int       // size of the items that count against the limit
	closed bool
}

// writeState is who writes to a link.
type writeState int

const (
	nobodyWrites writeState = iota
	flushWrites             // link.flush, on any goroutine
	writerWrites            // link.write, on the writer's goroutine
)

// outItem is a packet. A SNAP packet is followed by its snapshot.
type outItem struct {
	packet   packet
	counted  int                   // bytes that count against the limit
	snapshot <-chan snapshotResult // follows a SNAP packet
	catchUp  *catchUp              // how the log can replace the snapshot, or nil
	ends     epochEnder            // for the data of a SNAP packet, or nil
}

type snapshotResult struct {
	snapshot Snapshot
	err      error
}

func newOutbound() *outbound {
	return &outbound{wake: make(chan struct{}, 1), done: make(chan struct{})}
}

// put queues an item; it returns false if the item exceeds a limit. Call link.flush
// afterwards.
func (o *outbound) put(item outItem, bound int) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return true
	}
	if bound > 0 {
		item.counted = packetOverhead + item.packet.dataSize()
		if o.bytes > 0 && o.bytes+item.counted > bound {
			return false
		}
	}
	if len(o.items) == 0 {
		o.first = time.Now()
	}
	o.bytes += item.counted
	o.items = append(o.items, item)
	return true
}

// signal makes the writer look at the queue.
func (o *outbound) signal() {
	select {
	case o.wake <- struct{}{}:
	default:
	}
}

// outBatch is what a writer has taken from the queue.
type outBatch struct {
	rest  []byte
	items []outItem
	since time.Time // when the first item was queued
}

func (b *outBatch) empty() bool { return len(b.rest) == 0 && len(b.items) == 0 }

// take removes and returns what is queued, for the writer, unless flush is writing. Then it
// returns nothing, as after an empty batch; flush wakes the writer if that is necessary. open
// is false after the link was closed.
func (o *outbound) take() (b outBatch, open bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed || o.state == flushWrites {
		return b, !o.closed
	}
	b = outBatch{o.rest, o.items, o.first}
	o.rest, o.items = nil, nil
	if o.state = nobodyWrites; !b.empty() {
		o.state = writerWrites
	}
	return b, true
}

// begin removes and returns what flush writes; false if there is nothing, or somebody else
// writes it.
func (o *outbound) begin() (b outBatch, ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed || o.state != nobodyWrites || len(o.rest) > 0 || len(o.items) == 0 {
		return b, false
	}
	size := 0
	for i := range o.items {
		size += packetOverhead + o.items[i].packet.dataSize()
		if o.items[i].snapshot != nil || o.items[i].catchUp != nil || o.items[i].packet.kind == typeChecksums || size > linkBuffer {
			o.signal()
			return b, false
		}
	}
	b = outBatch{nil, o.items, o.first}
	o.items, o.spare, o.state = o.spare, nil, flushWrites
	return b, true
}

// end ends a write of flush, which has left rest.
func (o *outbound) end(b outBatch, rest []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i := range b.items {
		o.bytes -= b.items[i].counted
	}
	clear(b.items)
	o.spare, o.state, o.rest = b.items[:0], nobodyWrites, rest
	if len(rest) > 0 {
		o.signal()
	}
}

// written frees the room of an item.
func (o *outbound) written(item outItem) {
	if item.counted > 0 {
		o.mu.Lock()
		o.bytes -= item.counted
		o.mu.Unlock()
	}
}

func (o *outbound) isClosed() bool {
	select {
	case <-o.done:
		return true
	default:
		return false
	}
}

func (o *outbound) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.closed {
		o.closed, o.items = true, nil
		close(o.done)
	}
}

// flush writes the queued items if that needs no waiting, and otherwise leaves them to the
// writer.
func (l *link) flush() {
	if l.direct == nil {
		l.out.signal()
		return
	}
	for {
		batch, ok := l.out.begin()
		if !ok {
			return
		}
		l.observe(&batch)
		b := l.scratch[:0]
		for i := range batch.items {
			b = batch.items[i].packet.append(b)
		}
		if l.scratch = b; l.blocks != nil {
			b = l.blocks.encode(b)
		}
		l.sent.Add(int64(len(batch.items)))
		n, err := l.direct.Write(b)
		if err != nil || n < len(b) { // the writer gets the same error
			l.out.end(batch, bytes.Clone(b[n:]))
			return
		}
		l.out.end(batch, nil)
	}
}

func (l *link) observe(b *outBatch) {
	if l.queued != nil && len(b.items) > 0 {
		l.queued(len(b.items), time.Since(b.since))
	}
}

// write is the writer of the link. It writes what flush leaves to it.
func (l *link) write(ctx context.Context) error {
	w := bufio.NewWriterSize(l.conn, linkBuffer)
	var scratch []byte
	for {
		batch, open := l.out.take()
		if !open {
			return net.ErrClosed
		}
		if batch.empty() {
			select {
			case <-l.out.wake:
			case <-l.out.done:
				return net.ErrClosed
			}
			continue
		}
		l.observe(&batch)
		var err error
		if len(batch.rest) > 0 { // it has its checksums already
			_, err = l.conn.Write(batch.rest)
		}
		for _, item := range batch.items {
			if err == nil {
				scratch, err = l.writeItem(ctx, w, item, scratch[:0])
			}
			if err != nil {
				return err
			}
			l.out.written(item)
			l.sent.Add(1)
		}
		if err == nil {
			err = w.Flush()
		}
		if err != nil {
			return err
		}
		if cap(scratch) > 1<<20 {
			scratch = nil
		}
	}
}

// writeItem writes a packet and the data that follows it. It returns the scratch buffer.
func (l *link) writeItem(ctx context.Context, w *bufio.Writer, item outItem, scratch []byte) ([]byte, error) {
	if written, err := l.writeLog(w, item); written || err != nil {
		return scratch, err
	}
	// w keeps its first error, and passes large data on without a copy.
	p := &item.packet
	if item.ends != nil {
		p.data = appendEpochEnds(nil, item.ends.EpochEnds())
	}
	scratch = p.appendHead(scratch)
	_, _ = w.Write(scratch)
	_, _ = w.Write(p.data)
	_, _ = w.Write(p.more)
	scratch = proto.AppendIDs(scratch[:0], p.auth)
	if _, err := w.Write(scratch); err != nil {
		return scratch, err
	}
	if p.kind == typeChecksums {
		return scratch, l.writeBlocks(w)
	}
	if item.snapshot == nil {
		return scratch, nil
	}
	return scratch, l.writeSnapshot(ctx, w, item)
}

// snapshotEnd follows a snapshot on the wire (LearnerHandler.java).
const snapshotEnd = "BenWasHere"

// writeSnapshot streams a snapshot after its SNAP packet.
func (l *link) writeSnapshot(ctx context.Context, w *bufio.Writer, item outItem) error {
	var result snapshotResult
	select {
	case result = <-item.snapshot:
	case <-l.out.done:
		return net.ErrClosed
	case <-ctx.Done():
		return ctx.Err()
	}
	if result.err != nil {
		return fmt.Errorf("take a snapshot for learner %d: %w", l.sid, result.err)
	}
	if z := result.snapshot.Zxid(); z != item.packet.zxid {
		return fmt.Errorf("the snapshot for learner %d is of zxid %#x, not %#x", l.sid, z, item.packet.zxid)
	}
	l.conn.bulk.Store(true)
	defer l.conn.bulk.Store(false)
	if _, err := result.snapshot.WriteTo(w); err != nil {
		return fmt.Errorf("send a snapshot to learner %d: %w", l.sid, err)
	}
	_, err := w.Write(jute.AppendString(nil, snapshotEnd))
	l.sending.Store(false)
	return err
}

// readSnapshot receives the snapshot that follows a SNAP packet.
func (l *link) readSnapshot(m Machine) (Staged, error) {
	l.conn.bulk.Store(true)
	defer l.conn.bulk.Store(false)
	staged, err := m.Receive(l.in)
	if err != nil {
		return nil, fmt.Errorf("receive a snapshot from server %d: %w", l.sid, err)
	}
	end, err := readString(l.in, len(snapshotEnd))
	if err == nil && end != snapshotEnd {
		err = fmt.Errorf("%w: %q", errWire, end)
	}
	if err != nil {
		discard(staged)
		return nil, fmt.Errorf("receive a snapshot from server %d: what follows it: %w", l.sid, err)
	}
	return staged, nil
}

// discard closes a snapshot that will not be installed.
func discard(s Staged) {
	if c, ok := s.(io.Closer); ok {
		_ = c.Close()
	}
}

// benign reports whether an error only means that the connection has ended.
func benign(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || errors.Is(err, context.Canceled)
}
