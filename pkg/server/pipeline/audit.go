package pipeline

import (
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/pkg/server/audit"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// audited logs a client's write that has become a transaction. Each server logs the writes
// of its own clients (AuditHelper.java, addAuditLog).
func (c *Conn) audited(req *request, t *txn.Txn, res *treeResult) {
	if c.p.cfg.Audit == nil || operationOf(req.Op).audit == "" {
		return
	}
	e := c.auditEvent(req.Op)
	failed := t.Type == proto.OpError
	if failed || res.Code != proto.OK {
		e.Result = audit.Failure
	}
	switch req.Op {
	case proto.OpMulti:
		c.auditedMulti(e, req, res, failed)
		return
	case proto.OpReconfig:
		e.Znode = res.Path
	default:
		if !fillEvent(&e, req, res, failed) {
			return
		}
	}
	c.p.cfg.Audit.Write(e)
}

// auditRefused logs a request for a path that no client may send.
func (c *Conn) auditRefused(req *request) {
	if c.p.cfg.Audit != nil {
		e := c.auditEvent(req.Op)
		e.Znode, e.Result = jute.NewDecoder(req.body).String(), audit.Failure
		c.p.cfg.Audit.Write(e)
	}
}

func (c *Conn) auditEvent(op proto.Op) audit.Event {
	return audit.Event{
		Session: audit.SessionText(c.session.Load()), User: c.users(), IP: hostOnly(c.remote),
		Operation: operationOf(op).audit, Result: audit.Success,
	}
}

// fillEvent sets the znode and the details of a single write. It reports false for writes
// that are not logged. For a failed write, the znode is the path in the request.
func fillEvent(e *audit.Event, req *request, res *treeResult, failed bool) bool {
	op, err := decodeWrite(req.Op, jute.NewDecoder(req.body))
	if err != nil {
		return false
	}
	switch r := op.Body.(type) {
	case *proto.CreateRequest:
		if e.ZnodeType = modeName(r.Flags); e.ZnodeType == "" {
			return false // no valid CreateMode: Apache throws an exception here
		}
	case *proto.SetACLRequest:
		e.ACL = aclText(r.ACL)
	}
	if e.Znode = res.Path; failed {
		e.Znode = pathOf(op)
	}
	return true
}

// auditedMulti logs each change of a successful multi, and a failed multi once.
func (c *Conn) auditedMulti(e audit.Event, req *request, res *treeResult, failed bool) {
	if failed || slices.ContainsFunc(res.Parts, func(r treeResult) bool { return r.Type == proto.OpError }) {
		e.Result = audit.Failure
		c.p.cfg.Audit.Write(e)
		return
	}
	modes := map[string]string{}
	for _, op := range proto.DecodeMulti(jute.NewDecoder(req.body)) {
		if r, ok := op.Body.(*proto.CreateRequest); ok && op.Op != proto.OpCreateTTL {
			modes[r.Path] = modeName(r.Flags) // not found for a sequential znode, whose final name differs
		}
	}
	for i := range res.Parts {
		part := e
		part.Operation, part.Znode = operationOf(res.Parts[i].Type).audit, res.Parts[i].Path
		if part.Operation == audit.Create {
			part.ZnodeType = modes[part.Znode]
		}
		if part.Operation != "" {
			c.p.cfg.Audit.Write(part)
		}
	}
}

// auditClosed logs the deletion of a session's ephemerals, on every server (DataTree.java,
// deleteNodes).
func (p *Pipeline) auditClosed(t *txn.Txn, res *treeResult) {
	if p.cfg.Audit == nil || t.Type != proto.OpCloseSession {
		return
	}
	e := audit.Event{
		Session: audit.SessionText(t.ClientID), User: p.cfg.AuditUser, Operation: audit.EphemeralDeleted, Result: audit.Success,
	}
	last := ""
	for _, ev := range res.Events {
		if ev.Type == proto.EventDeleted && ev.Path != last { // there is one event for each kind of watch
			e.Znode, last = ev.Path, ev.Path
			p.cfg.Audit.Write(e)
		}
	}
}

// users returns the names of the connection's identities, as in the answer to whoAmI.
func (c *Conn) users() string {
	var names []string
	for _, id := range c.ids() {
		if name := c.p.cfg.Auth.User(id); strings.TrimSpace(name) != "" {
			names = append(names, name)
		}
	}
	return strings.Join(names, ",")
}

func hostOnly(remote string) string {
	host, _, err := net.SplitHostPort(remote)
	if err != nil {
		return remote
	}
	return host
}

// modeName returns the CreateMode for the flags of a create, in lower case; "" if they are
// invalid.
func modeName(flags int32) string {
	switch flags {
	case proto.ModePersistent:
		return "persistent"
	case proto.ModeEphemeral:
		return "ephemeral"
	case proto.ModePersistentSequential:
		return "persistent_sequential"
	case proto.ModeEphemeralSequential:
		return "ephemeral_sequential"
	case proto.ModeContainer:
		return "container"
	case proto.ModePersistentTTL:
		return "persistent_with_ttl"
	case proto.ModePersistentSequentialTTL:
		return "persistent_sequential_with_ttl"
	}
	return ""
}

// aclText formats the ACL of a request like ZKUtil.java: entries without a separator.
func aclText(acl []proto.ACL) string {
	var b strings.Builder
	for _, e := range acl {
		fmt.Fprintf(&b, "%s:%s:", e.ID.Scheme, e.ID.ID)
		for _, p := range []struct {
			bit    int32
			letter byte
		}{{proto.PermCreate, 'c'}, {proto.PermDelete, 'd'}, {proto.PermRead, 'r'}, {proto.PermWrite, 'w'}, {proto.PermAdmin, 'a'}} {
			if e.Perms&p.bit != 0 {
				b.WriteByte(p.letter)
			}
		}
	}
	return b.String()
}
