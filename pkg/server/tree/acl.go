package tree

import (
	"iter"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// openACL is the id of world:anyone with all permissions, which snapshots do
// not list (ReferenceCountedACLCache.OPEN_UNSAFE_ACL_ID).
const openACL int64 = -1

// aclEntry is one distinct ACL. Only the tree's writer uses refs; the other fields never
// change, so snapshots may read them.
type aclEntry struct {
	id    int64
	index uint32 // with which znodes refer to it
	list  []proto.ACL
	refs  int
}

func (e *aclEntry) key() longKey { return longKey(e.id) }

// longKey is a numeric key: an ACL id or a session id.
type longKey int64

func (k longKey) hash() uint64 {
	return mix(mix(uint64(k)^0x9e3779b97f4a7c15, 0xd6e8feb86659fd93), 0xa0761d6478bd642f)
}

// aclTable stores each distinct ACL once, with its id in snapshots and the number of znodes
// that use it. Changes also need the store, which has the entries by index.
type aclTable struct {
	open  *aclEntry
	byID  *pmap[longKey, *aclEntry] // all but open; shared with snapshots
	byACL map[string]*aclEntry      // by encoding; without open and closed
	last  int64                     // highest id assigned
	// closed is the ACL of znodes whose ACL id the snapshot did not list. It denies
	// everything except to the super user, until a create transaction repairs the znode. It
	// is nil if there was no such znode.
	closed *aclEntry
	key    []byte // reused for the encoding of an ACL
	bytes  int64  // memory of all entries but open
}

func newACLTable(s *store) aclTable {
	open := &aclEntry{id: openACL, list: proto.WorldAnyone()}
	s.access.set(s.epoch, open.index, open)
	return aclTable{open: open, byACL: make(map[string]*aclEntry)}
}

// use returns the entry for list, creating it if necessary, and counts one more user. A nil
// list is the open ACL. The table keeps list.
func (t *aclTable) use(s *store, list []proto.ACL) *aclEntry {
	if isOpen(list) {
		t.open.refs++
		return t.open
	}
	t.key = proto.AppendACLs(t.key[:0], list)
	e := t.byACL[string(t.key)]
	if e == nil {
		t.last++
		e = &aclEntry{id: t.last, list: list}
		t.insert(s, e)
		t.byACL[string(t.key)] = e
	}
	e.refs++
	return e
}

func (t *aclTable) insert(s *store, e *aclEntry) {
	t.bytes += aclBytes(e.list)
	e.index = s.aclNumbers.take()
	s.access.set(s.epoch, e.index, e)
	t.byID = t.byID.own(s.epoch)
	t.byID.add(s.epoch, e)
}

// useClosed is use for a znode whose ACL is unknown.
func (t *aclTable) useClosed(s *store) *aclEntry {
	if t.closed == nil || t.closed.refs == 0 {
		t.last++
		t.closed = &aclEntry{id: t.last, list: []proto.ACL{{ID: proto.ID{Scheme: "world", ID: "anyone"}}}}
		t.insert(s, t.closed)
	}
	t.closed.refs++
	return t.closed
}

// drop counts one user less and removes an ACL without users.
func (t *aclTable) drop(s *store, e *aclEntry) {
	if e.refs--; e.refs == 0 {
		t.forget(s, e)
	}
}

func (t *aclTable) forget(s *store, e *aclEntry) {
	if e == t.open {
		return
	}
	s.access.set(s.epoch, e.index, nil)
	s.aclNumbers.put(e.index)
	t.bytes -= aclBytes(e.list)
	t.byID = t.byID.own(s.epoch)
	t.byID.remove(s.epoch, e.key())
	if e != t.closed {
		delete(t.byACL, string(proto.AppendACLs(nil, e.list)))
	}
}

// purge removes the ACLs of a snapshot's table that no znode uses.
func (t *aclTable) purge(s *store) {
	var unused []*aclEntry
	t.byID.each(func(e *aclEntry) bool {
		if e.refs == 0 {
			unused = append(unused, e)
		}
		return true
	})
	for _, e := range unused {
		t.forget(s, e)
	}
}

// load adds an entry of a snapshot's table and returns the entry to use for its id: the
// same ACL may be listed twice.
func (t *aclTable) load(s *store, id int64, list []proto.ACL) *aclEntry {
	t.last = max(t.last, id)
	if isOpen(list) {
		return t.open
	}
	k := string(proto.AppendACLs(nil, list))
	e := t.byACL[k]
	if e == nil {
		e = &aclEntry{id: id, list: list}
		t.insert(s, e)
		t.byACL[k] = e
	}
	return e
}

// aclBytes estimates the memory of an entry with its list, and its keys in the tables.
func aclBytes(list []proto.ACL) int64 {
	n := 128
	for _, a := range list {
		n += 52 + 2*(len(a.ID.Scheme)+len(a.ID.ID))
	}
	return int64(n)
}

func isOpen(list []proto.ACL) bool {
	return list == nil || len(list) == 1 &&
		list[0] == proto.ACL{Perms: proto.PermAll, ID: proto.ID{Scheme: "world", ID: "anyone"}}
}

// ACLs yields each distinct ACL with the number of znodes that have it, except the one that gives all permissions to anyone.
func (t *Tree) ACLs() iter.Seq2[[]proto.ACL, int] {
	return func(yield func([]proto.ACL, int) bool) {
		t.acls.byID.each(func(e *aclEntry) bool { return e.refs == 0 || yield(e.list, e.refs) })
	}
}
