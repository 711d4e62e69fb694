package pipeline

import (
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/watch"
)

// setWatches restores the watches of a client's previous connection, and sends the events
// that it has missed.
//
// Source: DataTree.java (setWatches).
func (c *Conn) setWatches(op proto.Op, d *jute.Decoder) error {
	var r proto.SetWatches
	r.Decode(d, op)
	if d.Err() != nil {
		return d.Err()
	}
	for _, l := range []struct {
		list  watch.SetWatchesList
		paths []string
	}{{watch.DataList, r.Data}, {watch.ExistList, r.Exist}, {watch.ChildList, r.Child}} {
		if l.paths == nil { // a NullPointerException in Apache, after the earlier ones were handled
			return proto.ErrMarshalling
		}
		c.catchUp(r.RelativeZxid, l.list, l.paths)
	}
	if op == proto.OpSetWatches2 && (r.Persistent == nil || r.PersistentRecursive == nil) {
		return proto.ErrMarshalling
	}
	for _, path := range r.Persistent {
		c.p.watches.AddPersistent(path, c, false)
	}
	for _, path := range r.PersistentRecursive {
		c.p.watches.AddPersistent(path, c, true)
	}
	return nil
}

// catchUp sends, for each path, the event that the client has missed since a zxid, or sets
// the watch if there is none.
func (c *Conn) catchUp(since int64, list watch.SetWatchesList, paths []string) {
	for _, path := range paths {
		n, exists := c.p.tree.Find(path)
		var mzxid, pzxid int64
		var acl []proto.ACL
		if exists {
			mzxid, pzxid, acl = n.Mzxid(), n.Pzxid(), n.ACL()
		}
		if typ, missed := list.Missed(since, exists, mzxid, pzxid); missed {
			c.event(typ, path, -1, acl)
		} else {
			c.p.watches.Add(path, c, list.Table())
		}
	}
}

func (c *Conn) addWatch(d *jute.Decoder) (body, error) {
	var r proto.PathMode
	r.Decode(d)
	if d.Err() != nil {
		return nil, d.Err()
	}
	switch r.Mode {
	case proto.WatchPersistent, proto.WatchPersistentRecursive:
		c.p.watches.AddPersistent(r.Path, c, r.Mode == proto.WatchPersistentRecursive)
	default:
		return nil, proto.ErrMarshalling // Apache's answer to any exception
	}
	return func(b []byte) []byte { return jute.AppendInt(b, 0) }, nil
}

// removeWatches handles checkWatches and removeWatches.
func (c *Conn) removeWatches(op proto.Op, d *jute.Decoder) error {
	var r proto.PathMode
	r.Decode(d)
	if d.Err() != nil {
		return d.Err()
	}
	kind := watch.Kind(r.Mode)
	if !kind.Valid() {
		return proto.ErrMarshalling
	}
	found := false
	if op == proto.OpCheckWatches {
		found = c.p.watchesAt(r.Path).Contains(r.Path, c, kind)
	} else {
		found = c.p.watchesAt(r.Path).Remove(r.Path, c, kind)
	}
	if !found {
		return proto.ErrNoWatcher
	}
	return nil
}
