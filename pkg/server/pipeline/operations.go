package pipeline

import (
	"github.com/zkctl/zkctl/pkg/server/audit"
	"github.com/zkctl/zkctl/pkg/server/auth"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// An operation says who may send a request, and what it needs. The zero value allows nothing.
type operation struct {
	kind  opKind
	from  senders
	perm  int32  // the ACL must grant one of these permissions
	on    target // the znode that has this ACL
	audit string // the name in the audit log; "" if it is not logged
}

type opKind uint8

const (
	unknownOp opKind = iota // no request of a client
	loginOp                 // is answered at once, also before the client has authenticated
	readOp                  // is answered by the client's server
	writeOp                 // goes to the leader
)

// senders is a set of the ways in which a request can arrive.
type senders uint8

const (
	fromClient  senders = 1 << iota // on the client port
	inMulti                         // as a part of a multi or multiRead
	fromLearner                     // forwarded by a follower or observer, which may be of any release
	fromLeader                      // the leader has made it
)

// A target is the znode whose ACL decides about a request.
type target uint8

const (
	noZnode target = iota
	onZnode        // the one that the request names
	onParent
	onConfig
)

// firstOp is the lowest operation code.
const firstOp = proto.OpCloseSession

// operations has a row for each operation that the server knows. The parts of a multi or multiRead are
// checked by their own rows.
//
// Source: PrepRequestProcessor.java, FinalRequestProcessor.java, AuditHelper.java.
var operations = indexed(map[proto.Op]operation{
	proto.OpAuth: {loginOp, fromClient, 0, noZnode, ""},
	proto.OpSasl: {loginOp, fromClient, 0, noZnode, ""},

	proto.OpExists:               {readOp, fromClient, proto.PermRead, onZnode, ""},
	proto.OpGetData:              {readOp, fromClient | inMulti, proto.PermRead, onZnode, ""},
	proto.OpGetChildren:          {readOp, fromClient | inMulti, proto.PermRead, onZnode, ""},
	proto.OpGetChildren2:         {readOp, fromClient, proto.PermRead, onZnode, ""},
	proto.OpGetAllChildrenNumber: {readOp, fromClient, proto.PermRead, onZnode, ""},
	proto.OpGetACL:               {readOp, fromClient, proto.PermRead | proto.PermAdmin, onZnode, ""},
	proto.OpMultiRead:            {readOp, fromClient, 0, noZnode, ""},
	proto.OpGetEphemerals:        {readOp, fromClient, 0, noZnode, ""}, // lists only the session's own znodes
	proto.OpWhoAmI:               {readOp, fromClient, 0, noZnode, ""},
	proto.OpPing:                 {readOp, fromClient, 0, noZnode, ""},

	// Anybody may watch a path. The permission is checked for each event.
	proto.OpAddWatch:      {readOp, fromClient, 0, noZnode, ""},
	proto.OpSetWatches:    {readOp, fromClient, 0, noZnode, ""},
	proto.OpSetWatches2:   {readOp, fromClient, 0, noZnode, ""},
	proto.OpCheckWatches:  {readOp, fromClient, 0, noZnode, ""},
	proto.OpRemoveWatches: {readOp, fromClient, 0, noZnode, ""},
	proto.OpNotification:  {unknownOp, 0, proto.PermRead, onZnode, ""},

	proto.OpCreate:          {writeOp, fromClient | fromLearner | inMulti, proto.PermCreate, onParent, audit.Create},
	proto.OpCreate2:         {writeOp, fromClient | fromLearner | inMulti, proto.PermCreate, onParent, audit.Create},
	proto.OpCreateContainer: {writeOp, fromClient | fromLearner | inMulti, proto.PermCreate, onParent, audit.Create},
	proto.OpCreateTTL:       {writeOp, fromClient | fromLearner | inMulti, proto.PermCreate, onParent, audit.Create},
	proto.OpDelete:          {writeOp, fromClient | fromLearner | inMulti, proto.PermDelete, onParent, audit.Delete},
	proto.OpSetData:         {writeOp, fromClient | fromLearner | inMulti, proto.PermWrite, onZnode, audit.SetData},
	proto.OpSetACL:          {writeOp, fromClient | fromLearner, proto.PermAdmin, onZnode, audit.SetACL},
	proto.OpReconfig:        {writeOp, fromClient | fromLearner, proto.PermWrite, onConfig, audit.Reconfig},
	proto.OpMulti:           {writeOp, fromClient | fromLearner, 0, noZnode, audit.Multi},
	proto.OpSync:            {writeOp, fromClient | fromLearner, 0, noZnode, ""},
	proto.OpCloseSession:    {writeOp, fromClient | fromLearner | fromLeader, 0, noZnode, ""},

	// Apache's followers forward a check that is not in a multi. No Apache server could read its transaction (ZOOKEEPER-2623).
	proto.OpCheck:           {unknownOp, inMulti, proto.PermRead, onZnode, ""},
	proto.OpCreateSession:   {unknownOp, fromLearner | fromLeader, 0, noZnode, ""},
	proto.OpDeleteContainer: {unknownOp, fromLeader, 0, noZnode, audit.Delete},
})

func indexed(rows map[proto.Op]operation) (table [128]operation) {
	for op, row := range rows {
		table[op-firstOp] = row
	}
	return table
}

// operationOf returns the row of op, which is the zero value for an unknown code.
func operationOf(op proto.Op) operation {
	if op < firstOp || op >= firstOp+proto.Op(len(operations)) {
		return operation{}
	}
	return operations[op-firstOp]
}

func kindOf(op proto.Op) opKind { return operationOf(op).kind }

// accepts reports whether op may arrive in that way.
func accepts(op proto.Op, from senders) bool { return operationOf(op).from&from != 0 }

// aclPath returns the path in the tree of the znode whose ACL decides about op on path.
func aclPath(op proto.Op, path string) string {
	switch operationOf(op).on {
	case onParent:
		parent, _ := parentOf(path)
		return parent
	case onConfig:
		return tree.ConfigPath
	}
	return treePath(path)
}

// authorize returns [proto.ErrNoAuth] unless acl, which is that of [aclPath], allows op to a client with these identities.
func authorize(policy *auth.Policy, op proto.Op, acl []proto.ACL, ids []proto.ID) error {
	return policy.Check(acl, operationOf(op).perm, ids)
}
