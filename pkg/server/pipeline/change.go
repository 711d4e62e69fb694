package pipeline

import (
	"bytes"

	"github.com/zkctl/zkctl/pkg/server/internal/backing"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// A change is a znode as it will be after the outstanding proposals have been applied.
type change struct {
	zxid     int64 // of the proposal with the change
	path     string
	deleted  bool
	outdated bool // changes.byPath has a later change of the znode
	stored   tree.Persisted
	data     []byte
	borrowed bool // data is in the memory of the batch
	acl      []proto.ACL
	children int32
	digest   uint64
	grown    int64 // changes.grown after this change
}

// changes is the tree as it will be after all outstanding proposals have been applied: the
// current tree, overlaid with the outstanding changes. Only the prepare goroutine uses it.
//
// Source: PrepRequestProcessor.java (getRecordForPath, ChangeRecord,
// rollbackPendingChanges).
type changes struct {
	treeReader
	byPath      map[string]*change
	order       []*change // oldest first
	orderMemory backing.Array[*change]
	replaced    []*change // for each change since the last mark, the value that it replaced in byPath
	unused      []*change // memory for newChange
	digest      uint64    // of the whole future tree
	digester    tree.Digester
	// grown is the sum of the growth of all changes, grownApplied that of the applied ones.
	grown, grownApplied int64
}

// keepChanges is the number of changes whose memory is used again.
const keepChanges = 10000

// dropApplied removes the changes that have been applied, and returns their number.
func (c *changes) dropApplied(applied int64) int {
	n := 0
	for n < len(c.order) && c.order[n].zxid <= applied {
		if o := c.order[n]; !o.outdated {
			delete(c.byPath, o.path)
		}
		c.grownApplied = c.order[n].grown
		if len(c.unused) < keepChanges {
			*c.order[n] = change{}
			c.unused = append(c.unused, c.order[n])
		}
		c.order[n] = nil
		n++
	}
	c.order = c.order[n:]
	if len(c.order) == 0 && n > keepChanges { // a map does not shrink
		c.byPath, c.replaced = make(map[string]*change), nil
		c.order, c.orderMemory = nil, nil
	}
	return n
}

// get returns the future znode at path, or [proto.ErrNoNode]. The result must not be
// modified (see edit), and is valid until the next batch.
func (c *changes) get(path string) (*change, error) {
	ch := c.byPath[path]
	if ch == nil {
		var ok bool
		if ch, ok = c.loaded[path]; !ok {
			c.hold()
			ch = c.load(path)
		}
	}
	if ch == nil || ch.deleted {
		return nil, proto.ErrNoNode
	}
	return ch, nil
}

// put records a change by the proposal zxid. was is the previous state of the znode, nil
// for a new one.
func (c *changes) put(zxid int64, was, now *change) {
	c.grown += growth(was, now)
	now.zxid, now.grown = zxid, c.grown
	if was != nil {
		c.digest -= was.digest
	}
	now.digest = 0
	if now.deleted {
		now.setData(nil)
	} else {
		if now.borrowed {
			now.setData(bytes.Clone(now.data))
		}
		now.digest = c.digester.Of(now.path, now.data, now.stored)
		c.digest += now.digest
	}
	replaced := c.byPath[now.path]
	if replaced != nil {
		replaced.outdated = true
	}
	c.replaced = append(c.replaced, replaced)
	c.byPath[now.path], now.outdated = now, false
	c.order = c.orderMemory.Append(c.order, now)
}

// newChange returns a zero change, in the memory of an applied one if possible.
func (c *changes) newChange() (ch *change) {
	n := len(c.unused) - 1
	if n < 0 {
		return new(change)
	}
	ch, c.unused[n], c.unused = c.unused[n], nil, c.unused[:n]
	return ch
}

// edit records a copy of was that f has modified.
func (c *changes) edit(zxid int64, was *change, f func(*change)) *change {
	now := c.newChange()
	*now = *was
	f(now)
	c.put(zxid, was, now)
	return now
}

// A mark is a state to which undo can return. Only the latest mark is valid.
type mark struct {
	n      int
	digest uint64
	grown  int64
}

// mark starts a group of changes that can be undone together.
func (c *changes) mark() mark {
	c.replaced = c.replaced[:0]
	return mark{n: len(c.order), digest: c.digest, grown: c.grown}
}

// undo reverts all changes since m.
func (c *changes) undo(m mark) {
	for i := len(c.order) - 1; i >= m.n; i-- {
		path := c.order[i].path
		if was := c.replaced[i-m.n]; was != nil {
			c.byPath[path], was.outdated = was, false
		} else {
			delete(c.byPath, path)
		}
	}
	clear(c.order[m.n:])
	c.order = c.order[:m.n]
	c.digest, c.grown = m.digest, m.grown
}

// setData replaces the data by bytes that nobody changes.
func (ch *change) setData(data []byte) { ch.data, ch.borrowed = data, false }

// owner returns the stored ephemeralOwner: a session, or the value that marks a container
// or TTL znode.
func (ch *change) owner() int64 { return ch.stored.Owner }

// nextVersion returns the version of a znode's data or ACL after a change. It overflows like an int in Java,
// and skips -1, which a client cannot compare (ZOOKEEPER-4743).
func nextVersion(v int32) int32 {
	if v == -2 {
		return 0
	}
	return v + 1
}

// checkVersion compares a version with the one that the client expects, -1 for any.
func checkVersion(have, want int32) error {
	if want != -1 && want != have {
		return proto.ErrBadVersion
	}
	return nil
}
