package pipeline

import (
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/server/metrics"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// errNoRoom refuses a write that adds to a full tree. QUOTAEXCEEDED would fit better, but clients
// from before 3.7 do not know it, and kazoo ends its connection on a code that it does not know.
var errNoRoom = fmt.Errorf("%w: the tree is at its memory limit", proto.ErrSystem)

// LimitTree sets the value of [tree.Usage.Live] from which this server, while it leads, refuses
// writes that add to the tree. It is [math.MaxInt64] at first. [tree.Usage.MaxPaged] always applies.
// Committed transactions are applied whatever the limit is.
func (p *Pipeline) LimitTree(bytes int64) { p.treeLimit.Store(bytes) }

// awaitRoomForTree waits for the snapshot that is being written, if memory is short. That one may hold a whole former
// tree, and there is no room for a third. The leader may give up meanwhile, and then sends its tree again.
func (p *Pipeline) awaitRoomForTree() {
	var size int64
	p.View(func(t *tree.Tree) { size = t.Usage().Live })
	for began := time.Now(); p.WritesSnapshot() && size > p.treeLimit.Load()/3*2 && time.Since(began) < time.Minute; {
		time.Sleep(10 * time.Millisecond)
	}
}

// room decides whether the tree may grow. It counts the outstanding proposals, too.
type room struct {
	limit   *atomic.Int64 // see LimitTree
	refused *metrics.Counter
	until   int64 // the value of changes.grown at which the tree is full

	beyondDisk int64 // the value above which the tree does not fit on the disk
}

// measure updates the room at the start of a batch; the tree is locked.
func (r *room) measure(u tree.Usage, grownApplied int64) {
	r.until = grownApplied + min(min(r.limit.Load(), math.MaxInt64/2)-u.Live, u.MaxPaged-u.Paged)
}

// checkRoom refuses the write that was just validated, if the tree is full and the write as a whole
// adds to it. A multi fails at its first operation that adds something.
func (p *preparer) checkRoom(w *write, body txn.Body) error {
	m := p.before
	why := errNoRoom
	switch {
	case p.changes.grown <= m.grown || w.Op == proto.OpReconfig || w.reserves():
		return nil
	case m.grown >= p.room.until:
		p.room.refused.Inc()
	case p.changes.grown > p.room.beyondDisk:
		why = errNoDiskRoom
	default:
		return nil
	}
	multi, ok := body.(*txn.Multi)
	if !ok {
		return why
	}
	failed := p.changes.firstGrowing(m, multi.Parts)
	p.changes.undo(m)
	code := codeOf(why)
	for i := failed; i < len(multi.Parts); i++ {
		multi.Parts[i] = txn.Part{Type: proto.OpError, Body: &txn.Error{Code: code}}
		code = proto.ErrRuntimeInconsistency
	}
	return nil
}

// reserves reports whether a write changes only the znode with the reservations. An ensemble at its limit still needs
// safe reboots.
func (w *write) reserves() bool {
	if len(w.ops) != 1 {
		return false
	}
	switch r := w.ops[0].Body.(type) {
	case *proto.CreateRequest:
		return r.Path == zpath.Reserved && r.Flags == 0
	case *proto.SetDataRequest:
		return r.Path == zpath.Reserved
	}
	return false
}

// firstGrowing returns the index of the first part that adds to the tree. The changes of the parts
// follow m.
func (c *changes) firstGrowing(m mark, parts []txn.Part) int {
	next, grown := m.n, m.grown
	for i, part := range parts {
		switch part.Body.(type) {
		case *txn.Check:
			continue
		case *txn.Create, *txn.Delete:
			next += 2 // the parent changes, too
		default:
			next++
		}
		if c.order[next-1].grown > grown {
			return i
		}
		grown = c.order[next-1].grown
	}
	return 0
}

// znodeBytes is about the memory of a znode without its name, data and ACL.
const znodeBytes = 96

// growth estimates the bytes that a change adds to the tree. was is nil for a new znode.
func growth(was, now *change) int64 {
	switch {
	case was == nil:
		return now.size()
	case now.deleted:
		return -was.size()
	case was.stored.Aversion != now.stored.Aversion:
		return int64(aclSize(now.acl) - aclSize(was.acl))
	}
	return int64(len(now.data) - len(was.data))
}

func (ch *change) size() int64 {
	name := len(ch.path) - strings.LastIndexByte(ch.path, '/')
	return int64(znodeBytes + name + len(ch.data) + aclSize(ch.acl))
}

// aclSize returns the encoded size of the entries of an ACL.
func aclSize(list []proto.ACL) (n int) {
	for i := range list {
		n += 12 + len(list[i].ID.Scheme) + len(list[i].ID.ID)
	}
	return n
}
