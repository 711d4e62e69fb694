package pipeline

import (
	"errors"
	"fmt"

	"github.com/zkctl/zkctl/pkg/server/auth"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// A write is a request for the leader to prepare.
type write struct {
	quorum.Request
	from         zab.Sid       // the server to which the client is connected
	ownClient    bool          // it is this server, so the client can be answered without a transaction
	noEphemerals bool          // the write must not create ephemeral znodes
	plan         *reconfigPlan // of a reconfig, else nil
	frame        *reusedFrame  // holds Body, if it is large; may be nil

	// The decoded body of the writes that change znodes by path; see decode.
	ops     []proto.MultiOp
	op      [1]proto.MultiOp     // memory for ops
	set     proto.SetDataRequest // memory for the body of op
	invalid error                // why there are no ops
}

// A preparer validates writes against the future tree and turns each of them into a
// transaction. An invalid write becomes an error transaction, which has a zxid, too.
//
// Source: PrepRequestProcessor.java.
type preparer struct {
	changes   changes
	auth      *auth.Policy
	quotas    quotas
	room      room
	sessions  *tracker
	local     *localTracker // of this server; nil if local sessions are disabled
	self      zab.Sid
	kinds     tree.Options // determines which owners mark containers and TTL znodes
	monotonic func() int64 // ms on the clock of sessions
	now       func() int64 // wall clock, ms since the Unix epoch
	batchTime int64        // now at the start of the batch
	next      int64        // zxid of the next transaction
	digests   bool         // add the tree's digest to transactions
	noPaths   bool         // omit the paths from closeSession transactions
	maxTxn    int          // see Config.MaxTxn
	oldest    oldestReader
	before    mark  // the changes before the last transaction
	tooLong   int64 // the session of a write that was too long, until that is logged

	// The memory for the result of prepare.
	last       txn.Txn
	lastDigest txn.Digest
	lastSet    txn.SetData
	lastCreate txn.Create
}

// errUnreadable means that a request's body cannot be decoded for its operation.
var errUnreadable = errors.New("malformed request")

// prepare returns the next transaction for w. It is valid until the next call.
//
// It returns nil, and uses no zxid, if the request is malformed and came from a client of
// this server: an Apache server answers [proto.ErrMarshalling] in this case before it
// creates a transaction. In an ensemble, an Apache leader creates no transaction for a
// learner's malformed request either, and the learner waits for it for ever. Here such
// clients get an error transaction.
func (p *preparer) prepare(w *write) *txn.Txn {
	t := &p.last
	*t = txn.Txn{Header: txn.Header{ClientID: w.Session, Cxid: w.Cxid, Zxid: p.next, Time: p.batchTime, Type: w.Op}}
	p.next++
	p.before = p.changes.mark()
	body, err := p.body(w, t)
	if err == nil {
		err = p.checkRoom(w, body)
	}
	if err != nil {
		p.fail(t, err)
		if w.ownClient && errors.Is(err, errUnreadable) {
			p.next--
			return nil
		}
		return t
	}
	t.Body = body
	if p.digests {
		p.lastDigest = txn.Digest{Version: txn.DigestVersion, Tree: p.changes.digest}
		t.Digest = &p.lastDigest
	}
	return t
}

// fail reverts the changes of the last transaction, and turns it into an error.
func (p *preparer) fail(t *txn.Txn, err error) {
	p.changes.undo(p.before)
	t.Type, t.Body, t.Digest = proto.OpError, &txn.Error{Code: codeOf(err)}, nil
	if errors.Is(err, errTooLong) {
		p.tooLong = t.ClientID
	}
}

// codeOf returns the code that a client receives for err.
func codeOf(err error) proto.Code {
	switch code, isCode := errors.AsType[proto.Code](err); {
	case err == nil:
		return proto.OK
	case isCode:
		return code
	case errors.Is(err, jute.ErrMalformed), errors.Is(err, errUnreadable):
		return proto.ErrMarshalling
	}
	return proto.ErrSystem
}

// senderOf returns the way in which a write has reached the leader.
func (p *preparer) senderOf(w *write) senders {
	switch {
	case w.ownClient:
		return fromClient
	case w.from != p.self:
		return fromLearner
	}
	return fromLeader
}

func (p *preparer) body(w *write, t *txn.Txn) (txn.Body, error) {
	if p.moved(w) {
		return nil, proto.ErrSessionMoved
	}
	if !accepts(w.Op, p.senderOf(w)) {
		return nil, proto.ErrUnimplemented
	}
	if err := p.oldest.check(w); err != nil {
		return nil, err
	}
	d := jute.NewDecoder(w.Body)
	switch w.Op {
	case proto.OpCreateSession:
		timeout := d.Int()
		if d.Err() != nil {
			return nil, d.Err()
		}
		p.sessions.Add(w.Session, timeout, p.monotonic())
		if err := p.sessions.SetOwner(w.Session, w.from); err != nil {
			return nil, err
		}
		return &txn.CreateSession{Timeout: timeout}, nil
	case proto.OpCloseSession:
		return p.closeSession(w, t)
	case proto.OpMulti:
		return p.multi(w, t)
	case proto.OpReconfig:
		return p.reconfig(w, t)
	case proto.OpDeleteContainer:
		return p.deleteContainer(d, t)
	}
	if w.invalid != nil {
		return nil, w.invalid
	}
	switch w.Op {
	case proto.OpSetData, proto.OpSetACL: // their own checks handle a null path
	default:
		if nullPath(w.Body) {
			return nil, proto.ErrMarshalling // a NullPointerException in Apache
		}
	}
	return p.operation(w.ops[0], w, t)
}

// decode decodes the operations of the request. Other kinds of writes have none.
func (w *write) decode() {
	switch w.Op {
	case proto.OpCreateSession, proto.OpCloseSession, proto.OpReconfig, proto.OpDeleteContainer, proto.OpSync:
	case proto.OpMulti:
		w.ops, w.invalid = decodeMulti(jute.NewDecoder(w.Body))
	default:
		if w.op[0], w.invalid = decodeWriteInto(w.Op, jute.NewDecoder(w.Body), &w.set); w.invalid == nil {
			w.ops = w.op[:]
		}
	}
}

// decodeWrite decodes a single write.
func decodeWrite(op proto.Op, d *jute.Decoder) (proto.MultiOp, error) {
	return decodeWriteInto(op, d, new(proto.SetDataRequest))
}

// decodeWriteInto is decodeWrite with memory for a setData, the most frequent write.
func decodeWriteInto(op proto.Op, d *jute.Decoder, set *proto.SetDataRequest) (proto.MultiOp, error) {
	var body any
	switch op {
	case proto.OpCreate, proto.OpCreate2, proto.OpCreateContainer, proto.OpCreateTTL:
		r := new(proto.CreateRequest)
		r.Decode(d, op)
		body = r
	case proto.OpDelete, proto.OpCheck:
		r := new(proto.PathVersion)
		r.Decode(d)
		body = r
	case proto.OpSetData:
		set.Decode(d)
		body = set
	case proto.OpSetACL:
		r := new(proto.SetACLRequest)
		r.Decode(d)
		body = r
	default:
		return proto.MultiOp{}, proto.ErrUnimplemented
	}
	if d.Err() != nil {
		return proto.MultiOp{}, fmt.Errorf("%w: %w", errUnreadable, d.Err())
	}
	return proto.MultiOp{Op: op, Body: body}, nil
}

// operation validates one write and records its changes. It sets t.Type if the
// transaction's type differs from the request's.
func (p *preparer) operation(op proto.MultiOp, w *write, t *txn.Txn) (txn.Body, error) {
	path, acl, err := p.validate(op, w)
	if err != nil {
		return nil, err
	}
	n, err := p.authorized(op.Op, path, w)
	if err != nil {
		return nil, err
	}
	switch r := op.Body.(type) {
	case *proto.CreateRequest:
		return p.create(n, op.Op, r, acl, w, t)
	case *proto.SetDataRequest:
		return p.setData(n, r, t)
	case *proto.SetACLRequest:
		return p.setACL(n, r, acl, t)
	case *proto.PathVersion:
		if op.Op == proto.OpCheck {
			return p.check(n, r)
		}
		return p.delete(r, t)
	}
	return nil, proto.ErrUnimplemented
}

// validate makes the checks of a write that come before that of the permission, in Apache's order. It returns
// the path in the request, and the ACL that the write sets.
func (p *preparer) validate(op proto.MultiOp, w *write) (path string, acl []proto.ACL, err error) {
	if r, ok := op.Body.(*proto.CreateRequest); ok { // it has other checks before that of the session
		acl, err = p.validateCreate(op.Op, r, w)
		return r.Path, acl, err
	}
	if err := p.checkSession(w); err != nil {
		return "", nil, err
	}
	path = pathOf(op)
	if op.Op == proto.OpDelete {
		return path, nil, checkDeletable(path)
	}
	if err := checkPath(path); err != nil {
		return "", nil, err
	}
	if r, ok := op.Body.(*proto.SetACLRequest); ok {
		acl, err = p.auth.Fix(r.ACL, w.Auth)
	}
	return path, acl, err
}

// pathOf returns the path in a decoded write.
func pathOf(op proto.MultiOp) string {
	switch r := op.Body.(type) {
	case *proto.CreateRequest:
		return r.Path
	case *proto.SetDataRequest:
		return r.Path
	case *proto.SetACLRequest:
		return r.Path
	case *proto.PathVersion:
		return r.Path
	}
	return ""
}

// authorized returns the znode whose ACL decides about op on path, or an error if that does not allow it.
func (p *preparer) authorized(op proto.Op, path string, w *write) (*change, error) {
	n, err := p.changes.get(aclPath(op, path))
	if err != nil {
		return nil, err
	}
	return n, authorize(p.auth, op, n.acl, w.Auth)
}

func (p *preparer) setData(n *change, r *proto.SetDataRequest, t *txn.Txn) (txn.Body, error) {
	if err := p.checkData(r.Path, r.Data, len(n.data), 0); err != nil {
		return nil, err
	}
	if err := checkVersion(n.stored.Version, r.Version); err != nil {
		return nil, err
	}
	return p.replaceData(n, r.Path, r.Data, nextVersion(n.stored.Version), t), nil
}

// replaceData records the new data and version of n, and returns their transaction.
func (p *preparer) replaceData(n *change, path string, data []byte, version int32, t *txn.Txn) txn.Body {
	p.changes.edit(t.Zxid, n, func(c *change) {
		c.setData(data)
		c.stored.Version = version
		c.stored.Mzxid, c.stored.Mtime = t.Zxid, t.Time
	})
	body := &p.lastSet
	if t != &p.last { // a part of a multi
		body = new(txn.SetData)
	}
	*body = txn.SetData{Path: path, Data: data, Version: version}
	return body
}

func (p *preparer) setACL(n *change, r *proto.SetACLRequest, acl []proto.ACL, t *txn.Txn) (txn.Body, error) {
	if err := checkVersion(n.stored.Aversion, r.Version); err != nil {
		return nil, err
	}
	now := p.changes.edit(t.Zxid, n, func(c *change) {
		c.acl = acl
		c.stored.Aversion = nextVersion(c.stored.Aversion)
	})
	return &txn.SetACL{Path: r.Path, ACL: acl, Version: now.stored.Aversion}, nil
}

func (p *preparer) check(n *change, r *proto.PathVersion) (txn.Body, error) {
	if err := checkVersion(n.stored.Version, r.Version); err != nil {
		return nil, err
	}
	return &txn.Check{Path: r.Path, Version: nextVersion(n.stored.Version)}, nil
}

// multi prepares all operations or none. If one fails, the operations before it keep their
// records, the failed one and those after it become errors, and the tree is not changed.
func (p *preparer) multi(w *write, t *txn.Txn) (txn.Body, error) {
	if w.invalid != nil {
		return nil, w.invalid
	}
	m := p.changes.mark()
	var failed bool
	acls := 0 // bytes; they are counted here because they could exceed the memory before the end
	body := &txn.Multi{Parts: make([]txn.Part, 0, len(w.ops))}
	parts := raiser{preparer: p, w: w}
	for i, op := range w.ops {
		part := txn.Part{Type: proto.OpError, Body: &txn.Error{Code: proto.ErrRuntimeInconsistency}}
		if !failed {
			sub := &txn.Txn{Header: t.Header}
			sub.Type = op.Op
			b, err := parts.part(i, sub)
			if err != nil {
				failed = true
				part.Body = &txn.Error{Code: codeOf(err)}
			} else {
				part = txn.Part{Type: sub.Type, Body: b}
			}
			if c, ok := b.(*txn.Create); ok {
				acls += aclSize(c.ACL)
			}
			if acls > p.maxTxn {
				return nil, errTooLong
			}
		}
		body.Parts = append(body.Parts, part)
	}
	if failed {
		p.changes.undo(m)
	}
	return body, nil
}

// decodeMulti decodes the operations of a multi. A read or invalid create flags make the
// whole request malformed (MultiOperationRecord.java).
func decodeMulti(d *jute.Decoder) ([]proto.MultiOp, error) {
	ops := proto.DecodeMulti(d)
	if d.Err() != nil {
		return nil, d.Err()
	}
	for i := range ops {
		if !accepts(ops[i].Op, inMulti) || kindOf(ops[i].Op) == readOp {
			return nil, fmt.Errorf("%w: %v inside a multi", proto.ErrMarshalling, ops[i].Op)
		}
		if r, ok := ops[i].Body.(*proto.CreateRequest); ok {
			op, err := createInMulti(ops[i].Op, r)
			if err != nil {
				return nil, err
			}
			ops[i].Op = op
		}
	}
	return ops, nil
}

// createInMulti returns the operation for a create inside a multi, where the flags
// determine it and not the operation code (Op.java).
func createInMulti(op proto.Op, r *proto.CreateRequest) (proto.Op, error) {
	m, err := parseMode(r.Flags)
	switch {
	case r.ACL == nil:
		return op, fmt.Errorf("%w: no ACL inside a multi", errUnreadable)
	case err != nil:
		return op, fmt.Errorf("%w: create flags %d inside a multi", proto.ErrMarshalling, r.Flags)
	case m.ttl && op != proto.OpCreateTTL:
		return op, fmt.Errorf("%w: create flags %d without a TTL inside a multi", proto.ErrMarshalling, r.Flags)
	case m.container:
		return proto.OpCreateContainer, nil
	case !m.ttl && op == proto.OpCreateTTL:
		r.TTL = 0
		return proto.OpCreate, nil
	}
	return op, nil
}

// remove records the deletion of n, and the change of its parent.
func (p *preparer) remove(n *change, t *txn.Txn) {
	parent, _ := parentOf(n.path)
	p.removeChildren(parent, 1, t)
	p.changes.edit(t.Zxid, n, func(c *change) { c.deleted = true })
}

// removeChildren records that a znode has n children less.
func (p *preparer) removeChildren(path string, n int32, t *txn.Txn) {
	if up, err := p.changes.get(path); err == nil {
		p.changes.edit(t.Zxid, up, func(c *change) {
			c.children -= n
			c.stored.Pzxid = max(c.stored.Pzxid, t.Zxid)
		})
	}
}

func (p *preparer) delete(r *proto.PathVersion, t *txn.Txn) (txn.Body, error) {
	n, err := p.changes.get(treePath(r.Path))
	if err != nil {
		return nil, err
	}
	if err := checkVersion(n.stored.Version, r.Version); err != nil {
		return nil, err
	}
	if n.children > 0 {
		return nil, proto.ErrNotEmpty
	}
	p.remove(n, t)
	return &txn.Delete{Path: r.Path}, nil
}
