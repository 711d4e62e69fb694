// Package claim defines the request that records in the log that a session has a new connection.
//
// It is a delete of the root, which every leader turns into an error transaction after it has checked
// the session and its owner. So it changes no znode, and all versions of ZooKeeper read it.
package claim

import (
	"math"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// Op is the operation of the request, and Granted the error that it gets if its server owns the session.
const (
	Op      = proto.OpDelete
	Granted = proto.ErrBadArguments
)

// Body returns the body of the request.
func Body() []byte { return proto.PathVersion{Path: "/", Version: -1}.Append(nil) }

// Xid returns the xid for the nth claim of a server. Clients use no xids in that range.
func Xid(server int64, n uint32) int32 {
	return math.MinInt32 | int32(server&0x3ff)<<20 | int32(n&0xfffff)
}

// Is reports whether an xid is that of a claim.
func Is(xid int32) bool { return xid < math.MinInt32/2 }
