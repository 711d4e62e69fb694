package tree

import (
	"bytes"
	"slices"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// Node is one znode. Its methods only read. The package comment describes how long it can be
// used.
type Node struct {
	m   *memory
	r   *record
	ref uint32 // number of the record
}

// Persisted holds the stored values of a znode except data, ACL and name (StatPersisted).
// Times are milliseconds since the Unix epoch.
type Persisted struct {
	Czxid, Mzxid, Pzxid         int64
	Ctime, Mtime                int64
	Version, Cversion, Aversion int32 // Cversion counts creations of children only
	Owner                       int64 // raw: a session, a TTL, a container or 0
}

// noExtra has the values of a znode without an extra, except pzxid.
var noExtra extra //nolint:gochecknoglobals // constant

// extra returns the extra, or noExtra.
func (n Node) extra() *extra {
	if n.r.extra == 0 {
		return &noExtra
	}
	return n.m.extra(n.r.extra)
}

// Persisted returns the znode's stored values.
func (n Node) Persisted() Persisted {
	r, x := n.r, n.extra()
	return Persisted{
		Czxid: r.czxid, Mzxid: r.mzxid, Pzxid: n.Pzxid(), Ctime: r.ctime, Mtime: r.mtime,
		Version: r.version, Cversion: x.cversion, Aversion: x.aversion, Owner: x.owner,
	}
}

// Name is the last component of the znode's path, "" for the root.
func (n Node) Name() string { return string(n.m.name(n.r)) }

// Data returns the znode's content, to be read only; nil when it was created with a null
// buffer. The caller may keep it.
func (n Node) Data() []byte {
	data := n.SharedData()
	if len(data) > textMax { // not in a page, so it never changes
		return data
	}
	return bytes.Clone(data)
}

// AppendData is Data, but appends a copy to buf if one is necessary. It returns buf with the copy.
func (n Node) AppendData(buf []byte) (data, after []byte) {
	data = n.SharedData()
	if len(data) == 0 || len(data) > textMax {
		return data, buf
	}
	after = append(buf, data...)
	return after[len(buf):len(after):len(after)], after
}

// SharedData is Data without a copy. The bytes may change with the znode, so they may be used
// only as long as the Node.
func (n Node) SharedData() []byte { return n.m.data(n.r) }

// ACL is the znode's access control list, to be read only. The caller may keep it.
func (n Node) ACL() []proto.ACL { return n.acl().list }

func (n Node) acl() *aclEntry { return n.m.access.at(n.r.acl) }

// Version counts changes of the data.
func (n Node) Version() int32 { return n.r.version }

// StoredCVersion counts creations of children; sequence numbers come from it.
func (n Node) StoredCVersion() int32 { return n.extra().cversion }

// AVersion counts changes of the ACL.
func (n Node) AVersion() int32 { return n.extra().aversion }

// Czxid is the zxid of the znode's creation.
func (n Node) Czxid() int64 { return n.r.czxid }

// Mzxid is the zxid of the last change of the data.
func (n Node) Mzxid() int64 { return n.r.mzxid }

// Pzxid is the zxid of the last creation or deletion of a child.
func (n Node) Pzxid() int64 {
	if n.r.extra == 0 {
		return n.r.czxid
	}
	return n.m.extra(n.r.extra).pzxid
}

// Ctime is when the znode was created, in ms since the Unix epoch.
func (n Node) Ctime() int64 { return n.r.ctime }

// Mtime is when the data last changed, in ms since the Unix epoch.
func (n Node) Mtime() int64 { return n.r.mtime }

// Owner is the stored ephemeralOwner. [Options.KindOf] interprets it.
func (n Node) Owner() int64 { return n.extra().owner }

// Kind returns the znode's kind, which depends on Owner.
func (n Node) Kind() Kind { return n.m.opts.KindOf(n.Owner()) }

// NumChildren returns the number of children.
func (n Node) NumChildren() int { return int(n.extra().children) }

// Digest is the znode's part of the tree's digest; 0 for znodes below
// /zookeeper, which differ from server to server.
func (n Node) Digest() uint64 { return uint64(n.r.digest) }

// Stat returns the values for clients: cversion also counts deletions of children, and only
// sessions appear as owners (DataNode.copyStat).
func (n Node) Stat() proto.Stat {
	p, kids := n.Persisted(), int32(n.NumChildren())
	s := proto.Stat{
		Czxid: p.Czxid, Mzxid: p.Mzxid, Pzxid: p.Pzxid, Ctime: p.Ctime, Mtime: p.Mtime,
		Version: p.Version, Cversion: 2*p.Cversion - kids, Aversion: p.Aversion,
		DataLength: int32(len(n.SharedData())), NumChildren: kids,
	}
	if p.Owner != 0 && n.m.opts.KindOf(p.Owner) == Ephemeral {
		s.EphemeralOwner = p.Owner
	}
	return s
}

// each calls yield for the children, in the order of their creation, until it returns false.
func (n Node) each(yield func(Node) bool) {
	for i := n.extra().oldest; i != 0; {
		c := n.m.node(i)
		if !yield(c) {
			return
		}
		i = c.r.newer
	}
}

// descendants returns the number of children, their children and so on.
func (n Node) descendants() int {
	count := n.NumChildren()
	n.each(func(c Node) bool {
		if c.NumChildren() > 0 {
			count += c.descendants()
		}
		return true
	})
	return count
}

// walk calls visit for a znode and its descendants, parents before their children, until it
// returns false. path is that of the znode; visit must not keep it.
func (n Node) walk(path []byte, visit func(path []byte, n Node) bool) {
	top := n.ref
	for visit(path, n) {
		next := n.extra().oldest
		if next != 0 {
			path = append(path, '/')
		}
		for next == 0 {
			if n.ref == top {
				return
			}
			path = path[:len(path)-len(n.m.name(n.r))]
			if next = n.r.newer; next == 0 {
				path = path[:len(path)-1]
				n = n.m.node(n.r.parent)
			}
		}
		n = n.m.node(next)
		path = append(path, n.m.name(n.r)...)
	}
}

// path returns the path of a znode, "" for the root.
func (m *memory) path(i uint32) string { return view(m.appendPath(nil, i)) }

// appendPath appends the path of a znode to b.
func (m *memory) appendPath(b []byte, i uint32) []byte {
	size := len(b)
	for r := m.record(i); r.parent != 0; r = m.record(r.parent) {
		size += 1 + len(m.name(r))
	}
	b = slices.Grow(b, size-len(b))[:size]
	for r := m.record(i); r.parent != 0; r = m.record(r.parent) {
		name := m.name(r)
		size -= len(name)
		copy(b[size:], name)
		size--
		b[size] = '/'
	}
	return b
}
