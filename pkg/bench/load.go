package bench

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// load is one run of a load. All its times are those of Bench.now.
type load struct {
	began int64        // when the first request was sent
	from  atomic.Int64 // requests sent before this are not counted
	to    atomic.Int64
	// interval is the time between the requests of all connections; 0 sends one after each answer.
	interval float64
	among    int // the number of connections
	keys     int // how many of the znodes are read and written; 0 for all
	// send appends a request, and reports whether there was one to send. The caller holds c.mu, as for event.
	send  func(c *conn, at int64) bool
	late  bool // send is also called after the end
	event func(c *conn, now int64)
	// done is called for each answer if it is not nil, also for those that are not counted.
	done func(c *conn, r request, code proto.Code)
	// gone is called when a connection is lost, if it is not nil.
	gone func(c *conn)

	shards []shard
	pauses timeline

	mu         sync.Mutex
	errors     map[string]*ErrorCount
	reconnects int
}

// shard has the latencies of some of the connections, so that processors do not wait for each other.
type shard struct {
	kinds   [2]recorder
	answers atomic.Uint64 // that arrived within the measured time
}

// planned returns when the next request of a connection is to be sent.
func (l *load) planned(c *conn) int64 {
	return l.began + int64(float64(c.next*int64(l.among)+int64(c.id))*l.interval)
}

// counts reports whether a request belongs to the measurement.
func (l *load) counts(r request) bool {
	return r.kind != service && r.at >= l.from.Load() && r.at < l.to.Load()
}

// answered records the answer to a request.
func (l *load) answered(c *conn, r request, now int64, code proto.Code) {
	if l == nil { // the connection is being closed
		return
	}
	if l.done != nil {
		l.done(c, r, code)
	}
	if code != proto.OK {
		if r.kind == service || l.counts(r) {
			l.fail(code.Error(), 1, c.server+": "+code.Error())
		}
		return
	}
	if r.kind == service {
		return
	}
	s := &l.shards[c.id%len(l.shards)]
	if now >= l.from.Load() && now < l.to.Load() {
		s.answers.Add(1)
	}
	if l.counts(r) {
		s.kinds[r.kind].add(now - r.at)
		l.pauses.mark(now - l.from.Load())
	}
}

// lost records the end of a connection. The caller holds c.mu.
func (l *load) lost(c *conn, now int64, err error) {
	n := 0
	for i := range c.open {
		r := c.ring[(c.first+i)%len(c.ring)]
		if l.counts(r) {
			n++
		}
		if l.done != nil {
			l.done(c, r, proto.ErrConnectionLoss)
		}
	}
	if now >= l.from.Load() && now < l.to.Load() {
		l.mu.Lock()
		l.reconnects++
		l.mu.Unlock()
	}
	if l.gone != nil {
		l.gone(c)
	}
	if n > 0 {
		l.fail("connection lost", n, err.Error())
	}
}

// fail counts errors of a kind.
func (l *load) fail(kind string, n int, example string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.errors[kind]
	if e == nil {
		e = &ErrorCount{Kind: kind, First: example, order: len(l.errors)}
		l.errors[kind] = e
	}
	e.Count += uint64(n)
}

// failures returns the errors, the most frequent first.
func (l *load) failures() []ErrorCount {
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []ErrorCount
	for _, e := range l.errors {
		out = append(out, *e)
	}
	sortErrors(out)
	return out
}

func sortErrors(list []ErrorCount) {
	slices.SortFunc(list, func(a, b ErrorCount) int { return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.order, b.order)) })
}

// timeline records in which moments there were answers, to find the longest pause.
type timeline struct {
	step  int64 // ns
	seen  []atomic.Bool
	after atomic.Int64 // the first answer after the end
}

// maxSteps limits the memory of a timeline.
const maxSteps = 1 << 20

func newTimeline(d time.Duration) timeline {
	step := max(int64(time.Millisecond), int64(d)/maxSteps+1)
	return timeline{step: step, seen: make([]atomic.Bool, int64(d)/step+1)}
}

// mark records an answer at a time since the beginning.
func (t *timeline) mark(at int64) {
	i := at / t.step
	if i >= int64(len(t.seen)) {
		for old := t.after.Load(); (old == 0 || at < old) && !t.after.CompareAndSwap(old, at); old = t.after.Load() {
		}
		return
	}
	if !t.seen[i].Load() { // writing would slow down the other processors
		t.seen[i].Store(true)
	}
}

// longest returns the longest time without an answer until end, or until the first answer after it.
func (t *timeline) longest(end time.Duration) time.Duration {
	last, longest := int64(0), int64(0)
	for i := range t.seen {
		if t.seen[i].Load() {
			longest, last = max(longest, int64(i)*t.step-last), int64(i)*t.step
		}
	}
	return time.Duration(max(longest, max(int64(end), t.after.Load())-last))
}

// dirSize is how many znodes a directory of the run has at most. Their list must fit into an answer.
const dirSize = 10000

// keyPath appends the path of a znode that is read and written, as a string in jute.
func (b *Bench) keyPath(out []byte, key int) []byte {
	out = append(jute.AppendInt(out, int32(len(b.root)+len("/k0000/0000"))), b.root...)
	return appendDigits(append(appendDigits(append(out, "/k"...), key/dirSize), '/'), key%dirSize)
}

// appendDigits appends the last four digits of n.
func appendDigits(out []byte, n int) []byte {
	return append(out, byte('0'+n/1000%10), byte('0'+n/100%10), byte('0'+n/10%10), byte('0'+n%10))
}

// createDir returns the path of a directory for the new znodes of a connection.
func (b *Bench) createDir(conn, dir int) string { return fmt.Sprintf("%s/c%d-%d", b.root, conn, dir) }

// value appends data for a znode.
func (c *conn) value(out []byte) []byte {
	size := c.b.cfg.Size
	n := size.Min
	if size.Max > size.Min {
		n += c.draw(size.Max - size.Min + 1)
	}
	at := c.draw(len(c.b.noise) - n + 1)
	return append(jute.AppendInt(out, int32(n)), c.b.noise[at:at+n]...)
}

// drawKey returns one of the znodes that the load reads and writes.
func (c *conn) drawKey() int {
	if c.load != nil && c.load.keys > 0 {
		return c.draw(min(c.load.keys, c.b.cfg.Keys))
	}
	return c.draw(c.b.cfg.Keys)
}

// sendGet reads one of the znodes.
func sendGet(c *conn, at int64) bool {
	start := c.begin(proto.OpGetData)
	c.out = jute.AppendBool(c.b.keyPath(c.out, c.drawKey()), false)
	c.end(start, request{at: at, kind: read})
	return true
}

// sendSet writes one of the znodes.
func sendSet(c *conn, at int64) bool {
	start := c.begin(proto.OpSetData)
	c.out = jute.AppendInt(c.value(c.b.keyPath(c.out, c.drawKey())), -1)
	c.end(start, request{at: at, kind: write})
	return true
}

// sendCreate creates a znode in the directory of the connection, or the next directory.
func sendCreate(c *conn, at int64) bool {
	if c.made == dirSize || c.dir == 0 {
		c.dir, c.made = c.dir+1, 0
		start := c.begin(proto.OpCreate)
		c.out = proto.CreateRequest{Path: c.b.createDir(c.id, c.dir), ACL: c.b.acl}.Append(c.out, proto.OpCreate)
		c.end(start, request{at: at, kind: service})
		return true
	}
	start := c.begin(proto.OpCreate)
	c.createNode(c.made)
	c.made++
	c.end(start, request{at: at, kind: write})
	return true
}

// createNode appends the body of a request that creates znode n in the directory of the connection.
func (c *conn) createNode(n int) {
	length := len(c.out)
	c.out = append(append(append(c.out, 0, 0, 0, 0), c.b.root...), "/c"...)
	c.out = append(strconv.AppendInt(c.out, int64(c.id), 10), '-')
	c.out = append(strconv.AppendInt(c.out, int64(c.dir), 10), '/')
	c.out = appendDigits(c.out, n)
	binary.BigEndian.PutUint32(c.out[length:], uint32(len(c.out)-length-4))
	c.endCreate()
}

// endCreate appends what follows the path.
func (c *conn) endCreate() {
	c.out = jute.AppendInt(proto.AppendACLs(c.value(c.out), c.b.acl), proto.ModePersistent)
}

// sendMix reads a znode with a probability of reads percent, or writes one.
func sendMix(reads int) func(*conn, int64) bool {
	return func(c *conn, at int64) bool {
		if c.draw(100) < reads {
			return sendGet(c, at)
		}
		return sendSet(c, at)
	}
}

// sendMulti sends a transaction that writes or creates several znodes.
func sendMulti(ops int, create bool) func(*conn, int64) bool {
	return func(c *conn, at int64) bool {
		if create && (c.dir == 0 || c.made+ops > dirSize) {
			c.made = dirSize
			return sendCreate(c, at)
		}
		start := c.begin(proto.OpMulti)
		for range ops {
			if create {
				c.out = proto.AppendMultiHeader(c.out, proto.OpCreate, false, -1)
				c.createNode(c.made)
				c.made++
			} else {
				c.out = proto.AppendMultiHeader(c.out, proto.OpSetData, false, -1)
				c.out = jute.AppendInt(c.value(c.b.keyPath(c.out, c.drawKey())), -1)
			}
		}
		c.out = proto.AppendMultiHeader(c.out, -1, true, -1)
		c.end(start, request{at: at, kind: write, multi: true})
		return true
	}
}
