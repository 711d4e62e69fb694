// Package raise names the operations with which a client asks a leader of zkctl to raise the version of a znode, or its
// counter of sequential children.
//
// They are ordinary operations of a multi, on paths below a child that does not exist. So every server forwards them,
// and any other leader fails the multi with NoNode. A leader of zkctl logs ordinary transactions, which carry the
// resulting numbers. The client must have created the znode in the same multi, or have the permission to change its ACL.
package raise

import (
	"strconv"
	"strings"
)

// Step is the child that is created and deleted to change the counter of its parent.
const Step = ".zkctl-counter"

const marker = "/.zkctl-raise/"

// Version returns the path for a setData that writes a znode, and gives it at least the version in the request.
// A negative version is refused with BadArguments, which shows that the leader knows the operation.
func Version(node string) string { return strings.TrimSuffix(node, "/") + marker + "version" }

// Counter returns the path for a create of [Step], after which the counter of a znode is at least n. The next operation
// must delete Step. The children that the rest of the multi creates by name are taken to be counted in n.
func Counter(node string, n int64) string {
	return strings.TrimSuffix(node, "/") + marker + strconv.FormatInt(n, 10)
}

// ParseVersion is the reverse of [Version]. The root is "".
func ParseVersion(path string) (node string, ok bool) {
	return strings.CutSuffix(path, marker+"version")
}

// ParseCounter is the reverse of [Counter]. The root is "".
func ParseCounter(path string) (node string, n int32, ok bool) {
	node, number, ok := strings.Cut(path, marker)
	if !ok {
		return "", 0, false
	}
	v, err := strconv.ParseUint(number, 10, 31)
	return node, int32(v), err == nil
}
