package tree

import (
	"bufio"
	"cmp"
	"io"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// Snapshot is a tree at one zxid. It is safe for concurrent use without a lock, even while
// the tree changes. It keeps the znodes that it contains in memory.
type Snapshot struct {
	m        *memory
	zxid     int64
	digest   uint64
	nodes    int
	size     int64
	sessions *pmap[longKey, session]
	acls     *pmap[longKey, *aclEntry]
}

// Snapshot returns the current state of the tree, in constant time. Readers may also call
// it.
func (t *Tree) Snapshot() *Snapshot {
	t.current.Add(1)
	return &Snapshot{
		m: t.memory, zxid: t.lastZxid, digest: t.digest.sum, nodes: t.nodes, size: t.SnapshotSize(),
		sessions: t.sessions, acls: t.acls.byID,
	}
}

// SnapshotSize returns about how many bytes [Snapshot.WriteTo] would write, in constant time.
func (t *Tree) SnapshotSize() int64 {
	const lengths, session = 2 * 4, 8 + 4
	return t.dataSize + int64(t.nodes+1)*(lengths+storedSize) + int64(t.sessions.len())*session + t.acls.bytes
}

// Size is [Tree.SnapshotSize] at that point.
func (s *Snapshot) Size() int64 { return s.size }

// Zxid is the last transaction in the snapshot.
func (s *Snapshot) Zxid() int64 { return s.zxid }

// Digest is [Tree.Digest] at that point.
func (s *Snapshot) Digest() uint64 { return s.digest }

// NodeCount is [Tree.NodeCount] at that point.
func (s *Snapshot) NodeCount() int { return s.nodes + 1 }

// Walk calls visit for the root (path "/") and every other znode, parents
// before their children, until it returns false.
func (s *Snapshot) Walk(visit func(path string, n *Node) bool) {
	s.m.node(s.m.root).walk(nil, func(path []byte, n Node) bool { return visit(cmp.Or(string(path), "/"), &n) })
}

// WriteTo writes the stream that a leader sends to a learner and that is the
// larger part of a snapshot file (SerializeUtils.serializeSnapshot):
//
//	int count | count x {long session, int timeout}
//	int count | count x {long id, vector<ACL>}
//	ustring path | znode, for each, parents first; the root's path is ""
//	ustring "/"
//
// where a znode is buffer data, long ACL id, and StatPersisted. It gathers
// small writes.
func (s *Snapshot) WriteTo(w io.Writer) (int64, error) {
	e := encoder{w: bufio.NewWriterSize(w, 1<<16)}
	e.int(s.sessions.len())
	s.sessions.each(func(x session) bool {
		e.buf = jute.AppendInt(jute.AppendLong(e.buf, x.id), x.timeout)
		return e.flush()
	})
	e.int(s.acls.len())
	s.acls.each(func(a *aclEntry) bool {
		e.buf = proto.AppendACLs(jute.AppendLong(e.buf, a.id), a.list)
		return e.flush()
	})
	s.m.node(s.m.root).walk(nil, func(path []byte, n Node) bool {
		e.buf = append(jute.AppendInt(e.buf, int32(len(path))), path...)
		e.buf = jute.AppendBuffer(e.buf, n.SharedData())
		e.buf = appendStored(e.buf, n)
		return e.flush()
	})
	e.buf = jute.AppendString(e.buf, "/")
	if e.flush() {
		e.err = e.w.Flush()
	}
	return e.n, e.err
}

// appendStored writes the fixed-size part of a znode: ACL id, StatPersisted.
func appendStored(b []byte, n Node) []byte {
	p := n.Persisted()
	b = jute.AppendLong(b, n.acl().id)
	b = jute.AppendLong(b, p.Czxid)
	b = jute.AppendLong(b, p.Mzxid)
	b = jute.AppendLong(b, p.Ctime)
	b = jute.AppendLong(b, p.Mtime)
	b = jute.AppendInt(b, p.Version)
	b = jute.AppendInt(b, p.Cversion)
	b = jute.AppendInt(b, p.Aversion)
	b = jute.AppendLong(b, p.Owner)
	return jute.AppendLong(b, p.Pzxid)
}

const storedSize = 8 + 60

// encoder writes record by record; n counts bytes, err is the first error.
type encoder struct {
	w   *bufio.Writer
	buf []byte
	n   int64
	err error
}

func (e *encoder) int(v int) {
	e.buf = jute.AppendInt(e.buf, int32(v))
	e.flush()
}

// flush writes the buffer and reports whether no error has occurred.
func (e *encoder) flush() bool {
	if e.err != nil {
		return false
	}
	n, err := e.w.Write(e.buf)
	e.n += int64(n)
	e.err, e.buf = err, e.buf[:0]
	return err == nil
}
