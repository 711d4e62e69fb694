package tree

import (
	"cmp"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// Result is the result of a transaction.
type Result struct {
	Zxid int64
	Type proto.Op   // of a part of a failed multi: OpError
	Code proto.Code // OK, the code of an error transaction, or why it could not be applied
	Path string
	Stat proto.Stat // of the znode after create*, setData, reconfig and setACL
	// Parts are the results of the parts of a multi. If the multi failed they are the codes
	// for the client: OK before the failing part, its code there, and RUNTIMEINCONSISTENCY
	// after it.
	Parts []Result
	// Events are for watchers, in the order of delivery.
	Events []Event
}

// Event is an event for the watchers of a path. The deletion of a znode concerns both the
// watchers of its data and those of its children.
type Event struct {
	Type proto.EventType
	Path string
	ACL  []proto.ACL // of the znode at Path: clients that may not read it do not get the event
}

// Apply applies a transaction. Like a Java server it accepts every transaction: if a change
// is impossible, as happens when a log is replayed over a newer snapshot, the tree does not
// change and the Result has the error. Transactions come in zxid order. Apply does not keep
// x, but it keeps its ACLs.
func (t *Tree) Apply(x *txn.Txn) (r Result) {
	t.applyTxn(x, &r)
	return r
}

func (t *Tree) applyTxn(x *txn.Txn, r *Result) {
	t.renew(t.current.Load())
	if t.crowded() {
		t.makeRoom()
	}
	t.apply(&x.Header, x.Body, r)
	if !t.replaying || digestKept(x.Zxid) {
		t.rehashParent()
	}
	t.lastZxid = max(t.lastZxid, x.Zxid)
	t.noteDigest(x.Zxid)
}

// Replay applies a transaction like Apply, but faster, because nobody needs its Result.
func (t *Tree) Replay(x *txn.Txn) { t.ReplayAll([]*txn.Txn{x}) }

// ReplayAll applies transactions like Replay. It is faster for many of them.
func (t *Tree) ReplayAll(ts []*txn.Txn) {
	t.PrefetchWritten(ts)
	t.replaying = true
	for _, x := range ts {
		t.Apply(x)
	}
	t.replaying = false
	t.rehashParent()
}

func (t *Tree) apply(h *txn.Header, body txn.Body, r *Result) {
	*r = Result{Zxid: h.Zxid, Type: h.Type, Events: r.Events[:0]}
	switch b := body.(type) {
	case *txn.Create:
		t.applyCreate(h, b, r)
	case *txn.Delete:
		r.Path = b.Path
		r.Events, r.Code = t.deleteNode(b.Path, h.Zxid)
	case *txn.SetData:
		r.Path = b.Path
		if n, ok := t.setNode(b.Path, b.Data, b.Version, h.Zxid, h.Time); ok && !t.replaying {
			r.Stat = n.Stat()
			r.Events = append(r.Events, Event{proto.EventDataChanged, b.Path, n.ACL()})
		} else if !ok {
			r.Code = proto.ErrNoNode
		}
	case *txn.SetACL:
		t.applySetACL(b, r)
	case *txn.Check:
		r.Path = b.Path
	case *txn.Multi:
		t.applyMulti(h, b, r)
	case *txn.CreateSession:
		t.addSession(session{h.ClientID, b.Timeout})
	case *txn.CloseSession:
		t.applyCloseSession(h, b, r)
	case *txn.Error:
		r.Code = b.Code
	default:
		r.Code = proto.ErrUnimplemented
	}
}

func (t *Tree) applyCreate(h *txn.Header, c *txn.Create, r *Result) {
	r.Path = c.Path
	owner, ok := int64(0), true
	switch {
	case h.Type == proto.OpCreateContainer:
		owner = ContainerOwner
	case h.Type == proto.OpCreateTTL:
		owner, ok = TTLOwner(c.TTL)
	case c.Ephemeral:
		owner = h.ClientID
	}
	parentPath, name, valid := split(c.Path)
	switch {
	case c.Path == "" || c.Path == "/":
		r.Code = proto.ErrNodeExists
		return
	case !ok || !valid:
		r.Code = proto.ErrBadArguments
		return
	}
	parent, ok := t.findParent(parentPath)
	if !ok {
		r.Code = proto.ErrNoNode
		return
	}
	if n, ok := t.find(c.Path); ok {
		r.Code = proto.ErrNodeExists
		t.repairACL(n, c.ACL)
		if h.Type == proto.OpCreate {
			t.raise(parent, c.ParentCVersion, h.Zxid)
		}
		return
	}
	t.raise(parent, c.ParentCVersion, h.Zxid)
	i := t.create(parent.ref, c.Path, name, c.Data, &Persisted{
		Czxid: h.Zxid, Mzxid: h.Zxid, Pzxid: h.Zxid, Ctime: h.Time, Mtime: h.Time, Owner: owner,
	}, t.acls.use(&t.store, c.ACL))
	t.quotaCreated(c.Path, parentPath, name, len(c.Data))
	if t.replaying {
		return
	}
	n := t.node(i)
	r.Stat = n.Stat()
	r.Events = append(r.Events,
		Event{proto.EventCreated, c.Path, n.ACL()},
		Event{proto.EventChildrenChanged, cmp.Or(parentPath, "/"), t.node(parent.ref).ACL()})
}

// raise counts a creation in the last parent, unless the parent already has a higher cversion
// (DataTree.setCversionPzxid). -1 means one more than the current value.
func (t *Tree) raise(parent Node, cversion int32, zxid int64) {
	have := parent.StoredCVersion()
	if cversion == -1 {
		cversion = have + 1
	}
	if cversion > have {
		x := t.editExtra(parent.ref)
		x.cversion, x.pzxid = cversion, zxid
		if isHigh(cversion) && !isHigh(have) {
			t.noteCounter(t.parent.path)
		}
		t.parent.outdated = true
	}
}

// repairACL sets the ACL of a znode that came from a snapshot without one to that of its
// create transaction (ZOOKEEPER-4846).
func (t *Tree) repairACL(n Node, acl []proto.ACL) {
	if n.acl() == t.acls.closed {
		t.changeACL(n, acl)
	}
}

func (t *Tree) changeACL(n Node, acl []proto.ACL) {
	old := n.acl()
	t.edit(n.ref).acl = t.acls.use(&t.store, acl).index
	t.acls.drop(&t.store, old)
}

// deleteNode removes a znode. The parent is updated even if the znode is already gone: a
// fuzzy snapshot may combine an older parent with newer children.
func (t *Tree) deleteNode(path string, zxid int64) ([]Event, proto.Code) {
	parentPath, name, ok := split(path)
	if !ok {
		return nil, proto.ErrNoNode
	}
	parent, ok := t.findParent(parentPath)
	if !ok {
		return nil, proto.ErrNoNode
	}
	if zxid > parent.Pzxid() {
		t.editExtra(parent.ref).pzxid = zxid
		t.parent.outdated = true
	}
	n, ok := t.find(path)
	if !ok {
		return nil, proto.ErrNoNode
	}
	acl, count, size := n.ACL(), int64(0), int64(0)
	if len(t.quotas) > 0 {
		count, size = usage(n)
	}
	t.detach(path, n)
	t.quotaDeleted(path, parentPath, name, count, size)
	return []Event{
		{proto.EventDeleted, path, acl},
		{proto.EventChildrenChanged, cmp.Or(parentPath, "/"), t.node(parent.ref).ACL()},
	}, proto.OK
}

// setNode sets the data of a znode and returns the znode; false if it does not exist.
func (t *Tree) setNode(path string, data []byte, version int32, zxid, now int64) (Node, bool) {
	n, ok := t.find(path)
	if !ok {
		return Node{}, false
	}
	grown := int64(len(data) - len(n.SharedData()))
	t.setData(n.ref, data)
	r := t.edit(n.ref)
	r.version, r.mzxid, r.mtime = version, zxid, now
	t.dataSize += grown
	t.rehash(path, n.ref)
	t.quotaChanged(path, grown, 0)
	return t.node(n.ref), true
}

func (t *Tree) applySetACL(b *txn.SetACL, r *Result) {
	r.Path = b.Path
	n, ok := t.find(b.Path)
	if !ok {
		r.Code = proto.ErrNoNode
		return
	}
	t.changeACL(n, b.ACL)
	t.editExtra(n.ref).aversion = b.Version
	t.rehash(b.Path, n.ref)
	r.Stat = t.node(n.ref).Stat()
}

func (t *Tree) applyMulti(h *txn.Header, m *txn.Multi, r *Result) {
	failed := -1
	for i, p := range m.Parts {
		if p.Type == proto.OpError {
			failed = i
			break
		}
	}
	if t.replaying {
		if failed < 0 {
			t.replayParts(h, m.Parts)
		}
		return
	}
	r.Parts = make([]Result, len(m.Parts))
	for i, p := range m.Parts {
		t.prefetchParts(m.Parts, i)
		sub := *h
		sub.Type = p.Type
		part := &r.Parts[i]
		switch e, isError := p.Body.(*txn.Error); {
		case failed < 0:
			t.apply(&sub, p.Body, part)
		case isError:
			*part = Result{Zxid: h.Zxid, Type: proto.OpError, Code: e.Code}
		case i < failed:
			*part = Result{Zxid: h.Zxid, Type: proto.OpError}
		default:
			*part = Result{Zxid: h.Zxid, Type: proto.OpError, Code: proto.ErrRuntimeInconsistency}
		}
		if r.Code == proto.OK {
			r.Code = part.Code
		}
		r.Events = append(r.Events, part.Events...)
		part.Events = nil
	}
}

func (t *Tree) replayParts(h *txn.Header, parts []txn.Part) {
	for i, p := range parts {
		t.prefetchParts(parts, i)
		sub := *h
		sub.Type = p.Type
		t.apply(&sub, p.Body, new(Result))
	}
}

// applyCloseSession deletes the znodes that the transaction lists, then all others that the
// session owns here.
func (t *Tree) applyCloseSession(h *txn.Header, c *txn.CloseSession, r *Result) {
	for _, path := range c.Paths {
		events, _ := t.deleteNode(path, h.Zxid)
		r.Events = append(r.Events, events...)
	}
	for _, path := range t.Ephemerals(h.ClientID) {
		events, _ := t.deleteNode(path, h.Zxid)
		r.Events = append(r.Events, events...)
	}
	t.removeSession(h.ClientID)
}
